package chat

import (
	"cmp"

	"outrider/mesh/identity"
)

// A Parcel holds the properties of a message that policies judge.
type Parcel struct {
	Type     Type
	Size     uint64 // bytes of the message's file
	Personal bool   // the message is an item that only its author can change, such as an alert
}

// Refuses returns why the user may neither send nor receive content x, or nil if it is allowed.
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

// Apart returns the security group that forbids messages and calls between two users, or "".
// These are forbidden if one of the users is a guest and the policy of either user disables
// guests.
func Apart(rules Policies, people Roster, a, b identity.UserID) string {
	g := cmp.Or(rules.Policy(a).NoGuests, rules.Policy(b).NoGuests)
	guest := func(id identity.UserID) bool { u, _ := people.User(id); return u.Guest }
	if g == "" || a == b || !guest(a) && !guest(b) {
		return ""
	}
	return g
}

// switchWords describes, for error messages, what each policy option forbids.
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
