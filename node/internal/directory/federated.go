package directory

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"outrider/mesh/identity"
	"outrider/node/archive"
	"outrider/node/border"
	"outrider/node/chat"
	"outrider/node/rules"
	"outrider/offline/roster"
)

// GatewayRules are the policies as the federation gateway needs them.
type GatewayRules struct {
	*rules.Rules
	Roster *roster.Roster
}

// Readers leaves out an archive user whose key is not the pinned one. That suspends the
// agreements that name the user: other networks do not know the pin.
func (r GatewayRules) Readers() []chat.ArchiveReader {
	return slices.DeleteFunc(archive.Named{Rules: r.Rules}.Readers(), func(a chat.ArchiveReader) bool {
		u, ok := r.Roster.User(a.User)
		return ok && r.State().PinsOtherKey(u.ID, u.Key)
	})
}

func (r GatewayRules) Lost() bool { return r.State().Lost }

// Federated also finds the people of other networks, by id.
type Federated struct {
	People
	Border *border.Border
	NameOf func(identity.NodeID) string
}

// NodeName names a node as the list of peers does.
func (e Federated) NodeName(id identity.NodeID) string { return e.NameOf(id) }

func (e Federated) User(id identity.UserID) (chat.User, bool) {
	r, suffix, _ := e.Border.RosterOf(id)
	if r == nil {
		return e.People.User(id)
	}
	u, ok := People{Roster: r}.User(id)
	u.Name = foreignName(id, u.Name, suffix)
	return u, ok
}

// foreignName always ends with the network's label, which its people cannot choose, nor
// push out of sight by the length of their own.
func foreignName(id identity.UserID, name, suffix string) string {
	return fmt.Sprintf("%.32s%s", cmp.Or(strings.Join(strings.Fields(name), " "), id.String()[:8]), suffix)
}

func (e Federated) Heard(id identity.UserID) (string, bool) {
	r, suffix, _ := e.Border.RosterOf(id)
	if r == nil {
		return e.People.Heard(id)
	}
	name, _ := r.Heard(id)
	return foreignName(id, name, suffix), true
}

func (e Federated) Devices(id identity.UserID) []chat.Device {
	if r, _, covered := e.Border.RosterOf(id); covered {
		return People{Roster: r}.Devices(id)
	}
	return e.People.Devices(id)
}

func (e Federated) Device(id identity.DeviceID) (chat.Device, bool) {
	if d, ok := e.People.Device(id); ok {
		return d, true
	}
	d, ok := e.Border.Device(id)
	return chatDevice(d), ok
}

func (e Federated) Understands(id identity.UserID, kind uint64) bool {
	if r, _, covered := e.Border.RosterOf(id); covered {
		return r.Understands(id, kind)
	}
	return e.People.Understands(id, kind)
}

// OwnPolicies leaves the people of other networks to theirs. What they send is still
// judged by the policy of who gets it.
type OwnPolicies struct {
	*rules.Rules
	Border *border.Border
}

func (p OwnPolicies) Policy(user identity.UserID) chat.Policy {
	if p.Border.Of(user) != nil {
		return chat.Policy{}
	}
	return p.Rules.Policy(user)
}
