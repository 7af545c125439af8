package policy

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"image/png"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"outrider/mesh/identity"
)

const (
	// MaxLogo is the size limit of the login logo in bytes. It travels with every version of its policy.
	MaxLogo = 8 << 10

	maxLogoSide  = 512  // pixels
	maxLoginText = 2000 // bytes
	maxProvider  = 400  // characters
	maxGrace     = 30 * 24 * time.Hour
)

// Network returns the options of the group "default", which also apply before anybody has logged in.
func (s State) Network() Switches {
	if rest := s.defaultGroup(); rest != nil {
		return rest.Switches
	}
	return Allowed
}

// Hardened reports whether the stricter rules for credentials apply: they expire, a new
// password ends them all, and tokens have fewer powers.
func (s State) Hardened() bool { return s.Network().Hardened }

// PlainPhones reports whether phones may store messages without a passphrase.
func (s State) PlainPhones(root *identity.RootRecord) bool {
	if option := s.Network().OfflinePlain; option != "" {
		return option == On && root.Preset() == identity.PresetStandard
	}
	return root.PlainPhones() && !s.Lost
}

// SecureURL reports whether an address is HTTPS, or HTTP that stays on this machine.
func SecureURL(u *url.URL) bool {
	ip, _ := netip.ParseAddr(u.Hostname())
	return u.User == nil && (u.Scheme == "https" && u.Hostname() != "" || u.Scheme == "http" && ip.IsLoopback())
}

func larger(a, b uint16) uint16 { return max(a, b) }

// count is the field for a number in a range, where 0 means no rule.
func count(least, most uint16, stricter func(a, b uint16) uint16, at func(*Config) *uint16) field {
	parse := func(text string) (uint16, error) {
		n, err := strconv.ParseUint(text, 10, 16)
		if err != nil || n != 0 && (uint16(n) < least || uint16(n) > most) {
			return 0, fmt.Errorf("give %d to %d, or 0 for no rule", least, most)
		}
		return uint16(n), nil
	}
	return inUnits(fieldOf(Number, at, func(n uint16) string { return strconv.Itoa(int(n)) }, parse, stricter), at, 1, most)
}

func grace(at func(*Config) *time.Duration) field {
	parse := span(time.Minute, maxGrace, "give whole minutes, hours or days from 1m to 30d, or off")
	return inUnits(fieldOf(Text, at, SpanText, parse, lower), at, time.Minute, maxGrace)
}

// provider is the field for an OpenID Connect issuer and a client id, separated by a space.
func provider(at func(*Config) *string) field {
	parse := func(text string) (string, error) {
		if text == None {
			return "", nil
		}
		if parts := strings.Fields(text); len(parts) == 2 && oneLine(text, maxProvider) {
			if u, err := url.Parse(parts[0]); err == nil && SecureURL(u) && !strings.ContainsAny(parts[0], "?#") {
				return strings.Join(parts, " "), nil
			}
		}
		return "", errors.New(`give the issuer's https address and the client id, such as "https://id.example.org outrider", or none`)
	}
	return fieldOf(Text, at, orNone, parse, lower)
}

func paragraphs(at func(*Config) *string) field {
	parse := func(text string) (string, error) {
		var lines []string
		for _, line := range SplitLines(text) {
			line = strings.TrimSpace(line)
			if line != "" && line != None {
				lines = append(lines, line)
			}
		}
		if len(text) > maxLoginText || slices.ContainsFunc(lines, func(l string) bool { return !oneLine(l, maxLoginText) }) {
			return "", fmt.Errorf("give plain text of up to %d bytes, or none", maxLoginText)
		}
		return strings.Join(lines, "\n"), nil
	}
	return fieldOf(Lines, at, orNone, parse, lower)
}

// logo is the field for a PNG file. It is stored as bytes, and only its text form is base64.
func logo(at func(*Config) *string) field {
	parse := func(text string) (string, error) {
		if text == None {
			return "", nil
		}
		if raw, err := base64.StdEncoding.DecodeString(text); err == nil && len(raw) <= MaxLogo {
			if c, err := png.DecodeConfig(bytes.NewReader(raw)); err == nil && max(c.Width, c.Height) <= maxLogoSide {
				return string(raw), nil
			}
		}
		return "", fmt.Errorf("give a PNG image of up to %s and %d pixels a side, or none", SizeText(MaxLogo), maxLogoSide)
	}
	f := fieldOf(Image, at, func(raw string) string { return orNone(base64.StdEncoding.EncodeToString([]byte(raw))) }, parse, lower)
	f.toWire = func(c *Config) any { return []byte(*at(c)) }
	f.fromWire = func(c *Config, v any) bool {
		raw, ok := v.([]byte)
		*at(c) = string(raw)
		return ok
	}
	return f
}
