package directory

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/archive"
	"outrider/node/border"
	"outrider/node/chat"
	"outrider/node/rules"
	"outrider/offline/roster"
)

// GatewayRules adapts this network's policies for the federation gateway.
type GatewayRules struct {
	*rules.Rules
	Roster *roster.Roster
}

// Readers returns the archive users, who receive a copy of every message. A policy can pin an
// archive user's key, and Readers omits a user whose key differs from the pinned one. That
// suspends the federation agreements that name the user. The suspension is necessary because
// the other networks do not know which key is pinned.
func (r GatewayRules) Readers() []chat.ArchiveReader {
	return slices.DeleteFunc(archive.Named{Rules: r.Rules}.Readers(), func(a chat.ArchiveReader) bool {
		u, ok := r.Roster.User(a.User)
		return ok && r.State().PinsOtherKey(u.ID, u.Key)
	})
}

// Lost reports whether the stored policies were lost to corruption.
func (r GatewayRules) Lost() bool { return r.State().Lost }

// Federated is a user directory that extends People with the users of federated networks. A
// federated user can be found only by ID.
type Federated struct {
	People
	Border *border.Border // the federation gateway, which knows the other networks' users
	NameOf func(identity.NodeID) string
}

// NodeName returns the name under which a node appears in the list of peers.
func (e Federated) NodeName(id identity.NodeID) string { return e.NameOf(id) }

// User returns a user of this network or of a federated one.
func (e Federated) User(id identity.UserID) (chat.User, bool) {
	r, suffix, _ := e.Border.RosterOf(id)
	if r == nil {
		return e.People.User(id)
	}
	u, ok := People{Roster: r}.User(id)
	u.Name = foreignName(id, u.Name, suffix)
	return u, ok
}

// foreignName returns the display name of a federated user. It always ends with suffix, the
// label of the user's network. The name is cut to 32 characters, so that a user cannot push the
// label out of sight.
func foreignName(id identity.UserID, name, suffix string) string {
	return fmt.Sprintf("%.32s%s", cmp.Or(strings.Join(strings.Fields(name), " "), id.String()[:8]), suffix)
}

// Heard returns the last known name of a user who has no valid certificate, and whether the
// user is known at all.
func (e Federated) Heard(id identity.UserID) (string, bool) {
	r, suffix, _ := e.Border.RosterOf(id)
	if r == nil {
		return e.People.Heard(id)
	}
	name, _ := r.Heard(id)
	return foreignName(id, name, suffix), true
}

// Devices returns a user's devices. Those of a federated user are returned only if an agreement
// covers the user.
func (e Federated) Devices(id identity.UserID) []chat.Device {
	if r, _, covered := e.Border.RosterOf(id); covered {
		return People{Roster: r}.Devices(id)
	}
	return e.People.Devices(id)
}

// Device returns a device of this network or of a federated one.
func (e Federated) Device(id identity.DeviceID) (chat.Device, bool) {
	if d, ok := e.People.Device(id); ok {
		return d, true
	}
	d, ok := e.Border.Device(id)
	return chatDevice(d), ok
}

// Understands reports whether all devices of a user support the given kind of content.
func (e Federated) Understands(id identity.UserID, kind uint64) bool {
	if r, _, covered := e.Border.RosterOf(id); covered {
		return r.Understands(id, kind)
	}
	if e.People.Understands(id, kind) {
		return true
	}
	// Only a release that takes spare keys can read what an archive user without prekeys is sent.
	_, archives := e.ArchiveKey(id)
	hasPrekeys := func(d chat.Device) bool { return len(d.Prekeys) > 0 }
	return archives && content.Understood.Has(kind) && !slices.ContainsFunc(e.People.Devices(id), hasPrekeys)
}

// OwnPolicies applies this network's policies only to its own users. Federated users are
// subject to their own network's policies, but their messages are still checked against the
// recipient's policy.
type OwnPolicies struct {
	*rules.Rules
	Border *border.Border
}

// Policy returns a user's policy, or the empty policy for a federated user.
func (p OwnPolicies) Policy(user identity.UserID) chat.Policy {
	if p.Border.Of(user) != nil {
		return chat.Policy{}
	}
	return p.Rules.Policy(user)
}
