package tak

import (
	"cmp"
	"fmt"

	"outrider/atak"
	"outrider/atak/object"
	"outrider/mesh/identity"
	"outrider/node/chat"
)

// A security group's ATAK option is enforced at both the sender's and the recipients' nodes.
// When the option is off, a member's own node serves none of that member's clients. Every other
// node also hides the member's positions and items from its own clients, because the member's
// node may not have received the policy. Texts, files and alerts still pass, since they are
// addressed to people.

// barringGroup returns the security group that turns TAK off for a user or blocks them as a guest, or "".
func (b *Bridge) barringGroup(user identity.UserID) string {
	if b.node.Policies == nil {
		return ""
	}
	p := b.node.Policies.Policy(user)
	if p.NoATAK == "" && p.NoGuests != "" && b.isGuest(user) {
		return p.NoGuests
	}
	return p.NoATAK
}

func (b *Bridge) isGuest(user identity.UserID) bool {
	u, _ := b.node.Roster.User(user)
	return u.Roles&identity.RoleGuest != 0
}

func (b *Bridge) allowed(user identity.UserID) error {
	if group := b.barringGroup(user); group != "" {
		return switchedOff(group)
	}
	return nil
}

// switchedOff is the error for a client that the named group's policy forbids. Another certificate
// would not help.
type switchedOff string

func (g switchedOff) Error() string {
	if g == chat.UnknownGroup {
		return "this node's policies were damaged on its disk; until they come again it refuses TAK clients"
	}
	return fmt.Sprintf("the policy of group %s forbids TAK clients", string(g))
}

func (switchedOff) Unwrap() error { return atak.ErrRefused }

// hides reports whether a message is a position from a user for whom TAK is turned off.
func (b *Bridge) hides(m chat.Message) bool {
	return m.Type == chat.TypeLocation && !m.Out && m.State != chat.StateRecalled && b.barringGroup(m.From.ID) != ""
}

func (b *Bridge) hidesTrack(t chat.Track) bool { return b.barringGroup(t.Who.ID) != "" }

// hidesItem reports whether an item is from a user for whom TAK is turned off. Alerts, which
// are the personal items among the map objects, are never hidden.
func (b *Bridge) hidesItem(i chat.Item) bool {
	return !(i.Personal && i.Space == object.Space) && b.barringGroup(i.Author.ID) != ""
}

// FollowPolicy disconnects a user's clients if the policy now forbids them.
func (b *Bridge) FollowPolicy(user identity.UserID) {
	if b != nil && b.barringGroup(user) != "" {
		b.Drop(user)
	}
}

var _ atak.Restricted = (*account)(nil)

// optionContent maps each option in atak.Routes to the content type that it controls.
var optionContent = map[string]chat.Type{"files": chat.TypeFile, "location": chat.TypeLocation, "map": chat.TypeItem}

// Permit returns an error if the user's policy forbids an option, or the option is unknown.
func (u *account) Permit(option string) error {
	content, known := optionContent[option]
	if !known {
		return atak.ErrRefused
	}
	if policies := u.bridge.node.Policies; policies != nil {
		if why := policies.Policy(u.id).Refuses(chat.Parcel{Type: content}); why != nil {
			return u.failed(why)
		}
	}
	return nil
}

// withholds reports whether the policy options "map" and "guests" keep a feed's event from a
// recipient. The check is made here because a feed's events reach this node's clients without
// passing through chat.
func (b *Bridge) withholds(from, to atak.PersonID, isObject bool) bool {
	sender, err1 := identity.ParseUserID(string(from))
	reader, err2 := identity.ParseUserID(string(to))
	if err1 != nil || err2 != nil {
		return true
	}
	s, r := b.node.Policies.Policy(sender), b.node.Policies.Policy(reader)
	apart := cmp.Or(s.NoGuests, r.NoGuests) != "" && (b.isGuest(sender) || b.isGuest(reader))
	return apart || isObject && cmp.Or(s.NoMap, r.NoMap) != ""
}
