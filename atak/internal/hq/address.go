package hq

import (
	"strings"
	"unicode"
)

const maxCallsign = 48 // bytes

// Address puts a contact's callsign before a text or a file name. In a message to a gateway it
// names the recipient, and in one from a gateway the sender.
func Address(callsign, text string) string { return "[" + callsign + "] " + text }

// SplitAddress is the inverse of Address.
func SplitAddress(addressed string) (callsign, text string, ok bool) {
	rest, opens := strings.CutPrefix(addressed, "[")
	callsign, text, _ = strings.Cut(rest, "]")
	text = strings.TrimPrefix(text, " ")
	if !opens || callsign == "" || callsign != Label(callsign) || text == "" {
		return "", "", false
	}
	return callsign, text, true
}

// Label returns a callsign in the form that members see, which fits in an address and a file name.
func Label(callsign string) string {
	clean := strings.Map(func(r rune) rune {
		if !unicode.IsPrint(r) || strings.ContainsRune(`[]/\`, r) {
			return ' '
		}
		return r
	}, callsign)
	return strings.TrimSpace(clip(strings.Join(strings.Fields(clean), " "), maxCallsign))
}

func clip(s string, bytes int) string { return strings.ToValidUTF8(s[:min(len(s), bytes)], "") }
