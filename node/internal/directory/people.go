// Package directory answers who a user is and what they may do, from the roster, the policies
// and the rosters of federated networks. Chat, the API and the TAK bridge ask it.
package directory

import (
	"context"
	"fmt"
	"slices"

	"outrider/mesh"
	"outrider/mesh/envelope/content"
	"outrider/mesh/envelope/prekey"
	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/node/rules"
	"outrider/offline/roster"
)

// People implements chat.Roster for one network.
type People struct {
	*roster.Roster
	Submit func(ctx context.Context, payload []byte, urgent bool) error
	Rules  *rules.Rules // nil for another network's roster
}

var _ chat.Roster = People{}

func (p People) Users() []chat.User {
	users := p.Roster.Users()
	out := make([]chat.User, 0, len(users))
	for _, u := range users {
		out = append(out, chatUser(u))
	}
	return out
}

func (p People) User(id identity.UserID) (chat.User, bool) {
	u, ok := p.Roster.User(id)
	return chatUser(u), ok
}

func (p People) Invited() []chat.User {
	var out []chat.User
	for _, u := range p.Roster.Invited() {
		out = append(out, chatUser(u))
	}
	return out
}

func chatUser(u roster.User) chat.User {
	return chat.User{ID: u.ID, Name: u.Name, Key: u.Key, Frozen: u.Frozen, Ended: u.Ended, Guest: u.Roles&identity.RoleGuest != 0}
}

// Devices are those to encrypt for. A frozen user has none: nobody knows yet which of
// those who used the join link is meant.
func (p People) Devices(id identity.UserID) []chat.Device {
	if len(p.Conflicts(id)) > 0 {
		return nil
	}
	var out []chat.Device
	for _, d := range p.Roster.Devices(id) {
		if !p.unpinned(d) {
			out = append(out, chatDevice(d))
		}
	}
	return out
}

// unpinned tells a device of an archive user under another key than the policy pins.
// Chat is not told of it, so nothing is encrypted for it.
func (p People) unpinned(d roster.Device) bool {
	return p.Rules != nil && p.Rules.State().PinsOtherKey(d.User, d.Chain.Parents().Leaf().Key)
}

func (p People) Device(id identity.DeviceID) (chat.Device, bool) {
	d, ok := p.Roster.Device(id)
	return chatDevice(d), ok
}

func chatDevice(d roster.Device) chat.Device {
	out := chat.Device{ID: d.ID, User: d.User, Key: d.Key, Chain: d.Chain, Node: d.Node, PacketRadio: d.Kinds.Has(uint64(content.KindPacketRadio))}
	out.Kinds = d.Kinds
	if len(d.Chain) > 0 {
		out.Ends = d.Chain.Leaf().NotAfter
	}
	for _, k := range []*identity.PrekeyBundle{d.Prekey, d.LastResort} {
		if k != nil {
			out.Prekeys = append(out.Prekeys, *k)
		}
	}
	return out
}

func (p People) Authentic(c identity.Chain) bool { return c.Authenticate(p.Root()) == nil }

// NodeName names a node by the user it was issued for, if that is known.
func (p People) NodeName(id identity.NodeID) string {
	if n, ok := p.Roster.Node(id); ok && len(n.Subject) == len(identity.UserID{}) {
		if u, ok := p.User(identity.UserID(n.Subject)); ok && u.Name != "" {
			return u.Name
		}
	}
	return id.Short()
}

// prekeysBehind is how many new network secrets a published prekey outlasts. To publish it again after
// each would add about 3 kB for every device to the airtime of a revocation. Nodes keep 16 secrets, and
// the rest are left for the time in which its user is logged out.
const prekeysBehind = 3

// PublishPrekeys brings those of a device's prekey bundles into the mesh that it lacks. The
// newest goes first, so that the agent refuses one that it supersedes before that takes airtime.
func (p People) PublishPrekeys(ctx context.Context, device identity.DeviceID, prekeys []prekey.Publication) error {
	if _, ok := p.Roster.Device(device); !ok { // refused now, they would never be asked for again
		return fmt.Errorf("node: publish prekeys: the device waits for its certificate: %w", mesh.ErrLater)
	}
	for _, k := range slices.Backward(prekeys) {
		payload, err := p.Seal(roster.Prekey(k.Prekey, k.Notes()...))
		if err == nil && !p.HasWithin(payload, prekeysBehind) {
			err = p.Submit(ctx, payload, false)
		}
		if err != nil {
			return fmt.Errorf("node: publish prekeys: %w", err)
		}
	}
	return nil
}
