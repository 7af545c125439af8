package tak

import (
	"cmp"
	"fmt"

	"outrider/atak"
	"outrider/atak/object"
	"outrider/mesh/identity"
	"outrider/node/chat"
)

// The ATAK switch of a security group holds on both ends. A member's own node serves no
// client of theirs. Every other node keeps their positions and items from its clients, since
// theirs may not have heard the policy. Texts, files and alerts pass: they are for people.

// barredBy returns the group that has the switch off for a user or blocks them as a guest, or "".
func (b *Bridge) barredBy(user identity.UserID) string {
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
	if group := b.barredBy(user); group != "" {
		return switchedOff(group)
	}
	return nil
}

// switchedOff is the refusal of a group's policy. Another certificate would not help.
type switchedOff string

func (g switchedOff) Error() string {
	if g == chat.UnknownGroup {
		return "this node's policies were damaged on its disk; until they come again it refuses TAK clients"
	}
	return fmt.Sprintf("the policy of group %s forbids TAK clients", string(g))
}

func (switchedOff) Unwrap() error { return atak.ErrRefused }

func (b *Bridge) hides(m chat.Message) bool {
	return m.Type == chat.TypeLocation && !m.Out && m.State != chat.StateRecalled && b.barredBy(m.From.ID) != ""
}

func (b *Bridge) hidesTrack(t chat.Track) bool { return b.barredBy(t.Who.ID) != "" }

func (b *Bridge) hidesItem(i chat.Item) bool {
	return !(i.Personal && i.Space == object.Space) && b.barredBy(i.Author.ID) != ""
}

// FollowPolicy closes the clients of a user who may have none any more.
func (b *Bridge) FollowPolicy(user identity.UserID) {
	if b != nil && b.barredBy(user) != "" {
		b.Drop(user)
	}
}

var _ atak.Restricted = (*account)(nil)

// governed is the content that each option of atak.Routes stands for.
var governed = map[string]chat.Type{"files": chat.TypeFile, "location": chat.TypeLocation, "map": chat.TypeItem}

// Permit refuses an option that it does not know.
func (u *account) Permit(option string) error {
	content, known := governed[option]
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

// withholds applies the options map and guests to a feed's events, which reach this node's
// clients without passing through chat.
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
