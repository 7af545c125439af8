package deeplink

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"

	"outrider/mesh/lazyregexp"
	"outrider/offline/typed"
)

// A Found is the link that Find extracted from a text.
type Found struct {
	Frame []byte // the link's binary content, decoded from its text
	// Password is the generated password that accompanies the link. It is empty if the text has
	// none, or several.
	Password string
}

// ErrTwoLinks means that a text holds two different links.
var ErrTwoLinks = fmt.Errorf("there are two different links in it: keep the one that is meant and delete the other: %w", ErrDamaged)

var (
	// quoted matches the prefix that mail programs put before a quoted line.
	quoted = lazyregexp.New(`(?m)^[ \t]*(?:[>|][ \t]?)+`)
	// softBreak matches a line break that mail inserted into a long line (RFC 2045, 6.7).
	softBreak = lazyregexp.New(`=[ \t]*\r?\n`)
	// linkPrefix matches a link up to its frame, in a text without white space.
	linkPrefix = lazyregexp.New(`(?i)(?:outrider://c/?|https?://[a-z0-9.:%\[\]-]+/c/?)(?:#|%23)`)
	// sixWords matches the form of a generated password.
	sixWords = lazyregexp.New(`(?i)\b[a-z]{4,7}(?:-[a-z]{4,7}){5}\b`)
)

// Find extracts a link and its password from a text as people forward it: in quotes or
// brackets, in a quoted mail, broken into lines anywhere, or among other words. Its error wraps
// ErrDamaged (as ErrNoLink and ErrTwoLinks do), ErrVersion or ErrTooLarge.
func Find(text string) (Found, error) {
	if strings.HasPrefix(text, magic) { // a file
		frame, err := checked([]byte(text), nil)
		return Found{Frame: frame}, err
	}
	if len(text) > maxLink {
		return Found{}, fmt.Errorf("deeplink: read link: %d bytes: %w", len(text), ErrTooLarge)
	}
	text = quoted().ReplaceAllString(softBreak().ReplaceAllString(text, ""), "")
	frame, err := squeeze(text).frame()
	if err != nil {
		return Found{}, err
	}
	return Found{Frame: frame, Password: passwordIn(text)}, nil
}

// squeezed is a text with its white space and invisible characters removed.
type squeezed struct {
	text   string
	breaks []int // offsets in text at which white space was removed, ascending
}

func squeeze(text string) squeezed {
	var s squeezed
	var b strings.Builder
	for _, r := range text {
		switch {
		case unicode.IsSpace(r):
			if n := len(s.breaks); n == 0 || s.breaks[n-1] != b.Len() {
				s.breaks = append(s.breaks, b.Len())
			}
		case !typed.Invisible(r):
			b.WriteRune(r)
		}
	}
	s.text = b.String()
	return s
}

// frame returns the frame that the text's links hold. It fails if they hold different frames.
func (s squeezed) frame() ([]byte, error) {
	heads := linkPrefix().FindAllStringIndex(s.text, -1)
	if len(heads) == 0 {
		return s.bare()
	}
	var found []byte
	var whole string
	var broken []string
	var bestErr error
	for i, at := range heads {
		limit := len(s.text)
		if i+1 < len(heads) {
			limit = heads[i+1][0]
		}
		frame, payload, err := s.payload(at[1], limit)
		switch {
		case err != nil:
			broken = append(broken, payload)
			if bestErr == nil || errors.Is(err, ErrVersion) {
				bestErr = err
			}
		case found != nil && string(found) != string(frame):
			return nil, fmt.Errorf("deeplink: read link: %w", ErrTwoLinks)
		default:
			found, whole = frame, payload
		}
	}
	if found == nil {
		return nil, bestErr
	}
	for _, b := range broken { // a mail may show a truncated copy of the link beside the whole one
		if len(b) > len(whole) || !strings.EqualFold(whole[:len(b)], b) {
			return nil, fmt.Errorf("deeplink: read link: %w", ErrTwoLinks)
		}
	}
	return found, nil
}

// bare decodes a text that is only a frame, without a link's prefix.
func (s squeezed) bare() ([]byte, error) {
	text := strings.Trim(s.text, "\"'<>()[]“”„‘’«»")
	if upper := strings.ToUpper(text); strings.ContainsAny(text, ":/?#") ||
		!strings.HasPrefix(upper, "J5J") && !strings.HasPrefix(text, "T1I") { // the frame's leading "OR", in base32 or base64
		return nil, fmt.Errorf("deeplink: read link: %w", ErrNoLink)
	}
	return decodePayload(text)
}

// maxEnds bounds how many end positions of a frame are tried.
const maxEnds = 64

// payload decodes the frame that begins at start and ends before limit. Words that follow a
// frame can look like part of it, so it tries several ends until the checksum matches.
func (s squeezed) payload(start, limit int) (frame []byte, payload string, err error) {
	rest := s.text[start:limit]
	if n := strings.IndexFunc(rest, func(r rune) bool {
		return r >= unicode.MaxASCII || !unicode.IsLetter(r) && !unicode.IsDigit(r) && r != '-' && r != '_'
	}); n >= 0 {
		rest = rest[:n]
	}
	ends := []int{len(rest)}
	if n := strings.IndexFunc(rest, unicode.IsLower); n > 0 { // a printed link is all capitals
		ends = []int{n, len(rest)}
	}
	for _, b := range slices.Backward(s.breaks) {
		if b > start && b < start+len(rest) && len(ends) < maxEnds {
			ends = append(ends, b-start)
		}
	}
	for _, end := range ends {
		frame, e := decodePayload(rest[:end])
		if e == nil {
			return frame, rest[:end], nil
		}
		if err == nil || errors.Is(e, ErrVersion) {
			err = e
		}
	}
	return nil, rest, err
}

// decodePayload decodes a frame from base64 or base32.
func decodePayload(payload string) ([]byte, error) {
	if strings.HasPrefix(payload, "T1I") { // "OR" and a digit, in base64
		return checked(url64.DecodeString(payload))
	}
	payload = strings.ToUpper(payload)
	frame, err := upper32.DecodeString(payload)
	if err == nil && upper32.EncodeToString(frame) != payload {
		err = errors.New("bits are left at the end")
	}
	return checked(frame, err)
}

// passwordIn returns the generated password in a text, or "" unless there is exactly one.
func passwordIn(text string) string {
	found := map[string]bool{}
	for _, words := range sixWords().FindAllString(text, -1) {
		if p, ok := generated(bytes.Split([]byte(words), []byte("-"))); ok {
			found[p] = true
		}
	}
	for line := range strings.Lines(text) {
		if len(line) <= 200 {
			if p, ok := labelled([]byte(line)); ok {
				found[p] = true
			}
		}
	}
	if len(found) != 1 {
		return ""
	}
	for p := range found {
		return p
	}
	return ""
}
