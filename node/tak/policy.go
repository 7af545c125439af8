package tak

import (
	"fmt"

	"outrider/atak"
	"outrider/atak/object"
	"outrider/mesh/identity"
	"outrider/node/chat"
)

// The ATAK switch of a security group holds on both ends. A member's own node serves no
// client of theirs. Every other node keeps their positions and items from its clients, since
// theirs may not have heard the policy. Texts, files and alerts pass: they are for people.

// barredBy returns the group that has the switch off for a user, or "".
func (b *Bridge) barredBy(user identity.UserID) string {
	if b.node.Policies == nil {
		return ""
	}
	return b.node.Policies.Policy(user).NoATAK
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
