package node

import (
	"net"
	"slices"
	"time"

	"outrider/mesh"
	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/archive"
	"outrider/node/calls"
	"outrider/node/chat"
	"outrider/node/chat/users"
	"outrider/node/maps"
	"outrider/node/tak"
	"outrider/node/uplink"
	"outrider/offline/coresync/way"
)

// This file has what the parts that stand beside each other get of a member.

func (n *member) newUplink() *uplink.Uplink {
	return uplink.New(uplink.Deps{
		Settings: n.cfg.Core, Folder: n.home.Place(), Self: n.home.ID(), Preset: n.root.Preset(), Started: n.started, Agent: n.agent, Unit: n.unit,
		Secret:  func() identity.NetworkSecret { return n.roster.Secrets()[0] },
		Now:     n.clock.Now,
		AtCore:  func(id bundle.ID) { n.chat.Handle(chat.Carried{ID: id, AtCore: true}) },
		Changed: func() { n.chat.Handle(chat.ContactsChanged{}) },
		Log:     n.log, ProxyOnly: n.proxyOnly, Policy: n.corePolicy, Urgent: n.roster.Urgent,
	})
}

// proxyOnly tells whether the policy of somebody who lives here forbids the direct way
// to the core. While the policies are damaged, a node that has a proxy keeps to it.
func (n *member) proxyOnly() bool {
	s := n.rules.State()
	if s.Lost && slices.ContainsFunc(n.cfg.Core.Ways(), way.Way.Proxied) {
		return true
	}
	here, err := n.home.Accounts.Users()
	return err != nil || slices.ContainsFunc(here, func(u identity.UserID) bool { return s.Policy(u).CoreByProxy })
}

func (n *member) corePolicy() (pins []string, ways []way.Way) {
	here, _ := n.home.Accounts.Users() // without them the group "default" still holds
	return n.rules.State().Core(here)
}

// previewHosts are those whose pages may be fetched for a user.
func (n *member) previewHosts(user identity.UserID) string {
	if p := n.rules.State().Policy(user); !p.NoLinks {
		return p.LinkPreviews
	}
	return ""
}

// linked are the nodes in contact; the core is none.
func (n *member) linked() []identity.NodeID {
	return slices.DeleteFunc(n.agent.Linked(), func(id identity.NodeID) bool { return id == uplink.CoreNode })
}

// neighbours tells how the nodes in contact stand, which the agent has to find
// out.
func (n *member) neighbours() []mesh.Neighbour {
	return slices.DeleteFunc(n.agent.Neighbours(), func(nb mesh.Neighbour) bool { return nb.Peer == uplink.CoreNode })
}

// coreHealth fills in what the way to the core tells.
func (n *member) coreHealth(h *wire.Health) {
	c := n.core.Core()
	h.Core = wire.HealthCore{Up: c.Up, Reached: c.Reached, Stored: c.Stored, Present: c.Present, Resent: c.Resent, Pulled: c.Pulled}
}

func (n *member) newNotaries() *archive.Notaries {
	return archive.NewNotaries(
		func() (time.Time, chat.ClockSource) { return n.clock.Now(), chatClock{n.clock, n.agent}.Source() },
		func(id identity.UserID) bool { _, ok := n.chat.Session(id); return ok },
	)
}

func (n *member) takDeps() tak.Deps {
	return tak.Deps{
		Cameras:  camerasOf(n),
		Settings: n.cfg, Version: n.version, Node: n.home.ID(), Key: n.home.Key(), Folder: n.home.Place("atak"), Shelf: n.home.Shelf(), Chat: n.chat, Unlocks: n.unlocks,
		Users: n.home.Accounts, Roster: guardedRoster{localRoster{n.roster, n.chat}, n.guard}, Policies: n.rules, Hosts: n.hosts, Now: n.clock.Now, Log: n.log, Listen: n.around.ListenTAK,
		Networks: takNetworks(n), Options: takOptions(n.rules), Maps: maps.In(n.home.Path("maps")),
		Clear: func(in identity.Conversation) bool { return n.rules.Clear(n.root.ID(), in.ID) },
	}
}

// hosts are the names under which others may reach this machine, best first.
func (n *member) hosts() (out []string) {
	for _, a := range n.cfg.Reachable() {
		if host, _, err := net.SplitHostPort(a); err == nil {
			out = append(out, host)
		}
	}
	return out
}

// notify tells page and bridge what changed for a user.
func (n *member) notify(user identity.UserID, u chat.Update) {
	n.hub.Update(user, u)
	n.nets.Update(user, u)
	n.activity.update(user, u)
	if u.Message != nil {
		n.bridge.Current().Update(user, *u.Message)
	}
	if u.Kind == chat.UpdatePolicy {
		n.bridge.Current().FollowPolicy(user)
	}
	if u.Item != nil {
		n.bridge.Current().Item(user, u)
	}
	if u.Kind == chat.UpdateRoom || u.Kind == chat.UpdateContact {
		n.bridge.Current().Regroup(user)
	}
}

func (n *member) newCalls() *calls.Calls {
	return calls.New(calls.Deps{
		Settings: n.cfg, Node: n.home.ID(), Hosted: n.home.Accounts.Users, Now: n.clock.Now, Changed: n.hub.Call, Log: n.log,
		Bus: n.bus, Roster: n.people, Policies: n.rules, Seated: n.hub.Seated,
		Name: func(id identity.UserID) (string, bool) {
			u, ok := n.roster.User(id)
			return u.Name, ok
		},
		Session: func(id identity.UserID) (*users.Session, bool) { return n.chat.Session(id) }, // chat is made later
	})
}
