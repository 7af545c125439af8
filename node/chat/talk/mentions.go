package talk

import (
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
)

// Mentions returns the other members of a conversation whose names follow an @ in text.
func (rm *Remarks) Mentions(c identity.Conversation, text string) (out []identity.UserID) {
	if !strings.Contains(text, "@") {
		return nil
	}
	names := map[identity.UserID]string{}
	for _, u := range rm.people.Others(c) {
		names[u] = strings.ToLower(rm.people.Person(u).Name)
	}
	return mentioned(strings.ToLower(text), names)
}

// mentioned matches the longest name at each @ that begins a word. All users with that name are
// included.
func mentioned(text string, names map[identity.UserID]string) (out []identity.UserID) {
	inWord := func(r rune, _ int) bool { return unicode.IsLetter(r) || unicode.IsDigit(r) }
	for at := range len(text) {
		if text[at] != '@' || inWord(utf8.DecodeLastRuneInString(text[:at])) {
			continue
		}
		longest, before := 0, len(out)
		for u, name := range names {
			rest, ok := strings.CutPrefix(text[at+1:], name)
			if !ok || len(name) < longest || inWord(utf8.DecodeRuneInString(rest)) {
				continue
			}
			if len(name) > longest {
				longest, out = len(name), out[:before]
			}
			out = append(out, u)
		}
	}
	slices.SortFunc(out, identity.UserID.Compare)
	out = slices.Compact(out)
	return out[:min(len(out), content.MaxMentions)]
}
