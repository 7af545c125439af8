package room

import (
	"bytes"
	"cmp"
	"slices"
	"strings"
	"unicode/utf8"

	"outrider/mesh/envelope"
)

// Settings are the options that apply to a whole room.
type Settings struct {
	Title, Description string
	Lifetime           uint32 // message lifetime in seconds; 0 leaves it to the sender
	Burn               uint32 // burn-after-reading time in seconds; 0 leaves it to the sender
	ModeratorsOnly     bool   // only moderators and the owner may write
}

// An Edit changes the Settings whose fields are not nil.
type Edit struct {
	Title, Description *string
	Lifetime, Burn     *uint32
	ModeratorsOnly     *bool
}

// roomOnly reports whether an edit has settings that groups lack.
func (e Edit) roomOnly() bool { return e.Lifetime != nil || e.Burn != nil || e.ModeratorsOnly != nil }

func (e Edit) check() error {
	if e.Title != nil && *e.Title == "" {
		return malformed("the title is empty")
	}
	return cmp.Or(checkText("title", e.Title, MaxTitle, false), checkText("description", e.Description, MaxDescription, true))
}

func checkText(what string, s *string, most int, lines bool) error {
	switch {
	case s == nil:
		return nil
	case len(*s) > most:
		return refuse(envelope.ErrTooLarge, "a %s of %d bytes, at most %d", what, len(*s), most)
	case !utf8.ValidString(*s):
		return malformed("the %s is not UTF-8", what)
	case strings.ContainsFunc(*s, func(r rune) bool { return affectsLayout(r) && (r != '\n' || !lines) }):
		return malformed("the %s has control characters", what)
	}
	return nil
}

// affectsLayout reports whether a character affects the surrounding text: a control character,
// a line separator, or a bidirectional override or isolate. The ranges are explicit because
// Unicode tables differ between Go versions, and all replicas must agree.
func affectsLayout(r rune) bool {
	return r < 0x20 || r >= 0x7f && r <= 0x9f || r >= 0x2028 && r <= 0x202e || r >= 0x2066 && r <= 0x2069
}

// tidy returns the edit with its texts cleaned of the control characters and outer spaces that
// pasting leaves.
func (e Edit) tidy() Edit {
	e.Title, e.Description = tidy(e.Title, " "), tidy(e.Description, "\n")
	return e
}

func tidy(s *string, lineEnd string) *string {
	if s == nil || !utf8.ValidString(*s) {
		return s
	}
	var b strings.Builder
	for _, r := range strings.ReplaceAll(*s, "\r\n", "\n") {
		switch {
		case r == '\n' || r == '\r' || r == 0x2028 || r == 0x2029:
			b.WriteString(lineEnd)
		case r == '\t':
			b.WriteByte(' ')
		case !affectsLayout(r) && r != 0xfeff:
			b.WriteRune(r)
		}
	}
	return new(strings.TrimSpace(b.String()))
}

// settings gives each setting the value of its last edit.
func (j *judge) settings() Settings {
	return Settings{
		Title:          latest(j, func(e Edit) *string { return e.Title }),
		Description:    latest(j, func(e Edit) *string { return e.Description }),
		Lifetime:       latest(j, func(e Edit) *uint32 { return e.Lifetime }),
		Burn:           latest(j, func(e Edit) *uint32 { return e.Burn }),
		ModeratorsOnly: latest(j, func(e Edit) *bool { return e.ModeratorsOnly }),
	}
}

// latest returns a setting's value from the last edit of that setting in the room's graph of
// operations. Among concurrent edits the owner's wins, and then the latest by its issuer's
// clock.
func latest[T any](j *judge, of func(Edit) *T) (value T) {
	last := j.tips(func(o *op) bool { return of(o.Edit) != nil })
	if len(last) == 0 {
		return value
	}
	rank := func(o *op) Role {
		if j.byOwner[o.index] {
			return Owner
		}
		return Moderator
	}
	return *of(slices.MaxFunc(last, func(a, b *op) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(a.sent, b.sent), bytes.Compare(a.hash[:], b.hash[:]))
	}).Edit)
}
