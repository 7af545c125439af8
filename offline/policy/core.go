package policy

import (
	"cmp"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"slices"
	"strings"

	"outrider/mesh/identity"
	"outrider/offline/coresync/way"
)

const (
	maxCorePins  = 4
	maxCoreRoute = 100 // bytes
)

// Core returns the certificate pins and the routes to the core for a node with these users. The
// pins of the group "default" apply on every node, and its routes apply if no user has others.
func (s State) Core(users []identity.UserID) (pins []string, routes []way.Way) {
	var via string
	for _, user := range users {
		p := s.Policy(user)
		pins = append(pins, splitList(p.CorePins)...)
		via = lower(via, p.CoreVia)
	}
	if rest := s.defaultGroup(); rest != nil {
		pins = append(pins, splitList(rest.Switches.CorePins)...)
		via = cmp.Or(via, rest.Switches.CoreVia)
	}
	for _, entry := range splitList(via) {
		if w, err := way.Parse(entry); err == nil {
			routes = append(routes, w)
		}
	}
	return pins, routes
}

func splitList(text string) []string {
	return strings.FieldsFunc(text, func(r rune) bool { return r == ',' || r == ' ' })
}

// corePins is the field for a sorted, comma-separated list of pins. Pins only add trust, so two
// groups' lists are joined.
func corePins(at func(*Config) *string) field {
	join := func(list []string) string {
		slices.Sort(list)
		list = slices.Compact(list)
		return strings.Join(list[:min(len(list), maxCorePins)], ",")
	}
	parse := func(text string) (string, error) {
		list := splitList(text)
		ok := len(list) > 0 && len(list) <= maxCorePins
		for i, pin := range list {
			raw, err := base64.StdEncoding.DecodeString(strings.TrimPrefix(pin, "sha256/"))
			list[i] = base64.StdEncoding.EncodeToString(raw)
			ok = ok && err == nil && len(raw) == sha256.Size
		}
		switch {
		case text == None:
			return "", nil
		case !ok:
			return "", fmt.Errorf("give up to %d pins, each the SHA-256 of a public key in base64, or none", maxCorePins)
		}
		return join(list), nil
	}
	return fieldOf(Text, at, orNone, parse, func(a, b string) string { return join(splitList(a + "," + b)) })
}

// coreRoutes is the field for an ordered, comma-separated list of routes. Of two lists, the one
// that sorts first wins.
func coreRoutes(at func(*Config) *string) field {
	parse := func(text string) (string, error) {
		list := splitList(text)
		ok := len(list) > 0 && len(list) <= way.Most
		for i, entry := range list {
			w, err := way.Parse(entry)
			reparsed, _ := way.Parse(w.String())
			list[i] = w.String()
			ok = ok && err == nil && reparsed == w && oneLine(w.String(), maxCoreRoute) && len(entry) <= maxCoreRoute
		}
		switch {
		case text == None:
			return "", nil
		case !ok:
			return "", fmt.Errorf("give up to %d of direct, socks5://HOST:PORT and http://HOST:PORT, without logins, or none", way.Most)
		}
		return strings.Join(list, ","), nil
	}
	return fieldOf(Text, at, orNone, parse, lower)
}
