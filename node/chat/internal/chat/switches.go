package chat

import (
	"cmp"

	"outrider/mesh/identity"
)

// A Parcel is what policies look at in a message.
type Parcel struct {
	Type     Type
	Size     uint64 // of its file
	Personal bool   // an item that is its author's alone, as an alert is
}

// Refuses says why the user may neither send nor get a parcel; nil if they may.
func (p Policy) Refuses(x Parcel) *PolicyError {
	switch g := p.Forbids(x.Type); {
	case g != "":
		return &PolicyError{Group: g, Type: x.Type}
	case p.MaxFile > 0 && x.Size > p.MaxFile:
		return &PolicyError{Group: p.MaxFileBy, Type: x.Type, Switch: "max-file", Limit: p.MaxFile}
	case p.NoMap != "" && x.Type == TypeItem && !x.Personal:
		return &PolicyError{Group: p.NoMap, Type: x.Type, Switch: "map"}
	}
	return nil
}

// Apart returns the group that keeps two people from writing and calling with each
// other, or "": one of them is a guest, and guests are off for one of them.
func Apart(rules Policies, people Roster, a, b identity.UserID) string {
	g := cmp.Or(rules.Policy(a).NoGuests, rules.Policy(b).NoGuests)
	guest := func(id identity.UserID) bool { u, _ := people.User(id); return u.Guest }
	if g == "" || a == b || !guest(a) && !guest(b) {
		return ""
	}
	return g
}

// switchWords is what a switch forbids, by its name.
var switchWords = map[string]string{
	"map":            "map objects",
	"guests":         "messages between these two users, one of whom is a guest",
	"blocked":        "this to a blocked guest",
	"atak":           "TAK clients",
	"bots":           "a bot to read what does not mention it",
	"typing":         "showing who is typing",
	"audio":          "calls and push-to-talk",
	"video":          "camera and screen",
	"other-networks": "messaging other networks",
}
