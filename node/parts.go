package node

import (
	"context"
	"net/http"
	"slices"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/archive"
	"outrider/node/border"
	"outrider/node/calls"
	"outrider/node/chat"
	"outrider/node/chat/users"
	"outrider/node/home"
	"outrider/node/internal/activity"
	"outrider/node/internal/gateway"
	"outrider/node/internal/httpd"
	"outrider/node/maps"
	"outrider/node/tak"
	"outrider/node/uplink"
	"outrider/offline/federation"
)

// This file has what the parts that stand beside each other get of a member.

func (n *member) newUplink() *uplink.Uplink {
	policies := uplinkPolicies{State: n.rules.State, Users: n.home.Accounts.Users, Settings: n.cfg.Core}
	return uplink.New(uplink.Deps{
		Settings: n.cfg.Core, Folder: n.home.Place(), Self: n.home.ID(), Preset: n.root.Preset(), Started: n.started, Agent: n.agent, Unit: n.unit,
		Secret:  func() identity.NetworkSecret { return n.roster.Secrets()[0] },
		Now:     n.clock.Now,
		AtCore:  func(id bundle.ID) { n.chat.Handle(chat.Carried{ID: id, AtCore: true}) },
		Changed: func() { n.chat.Handle(chat.ContactsChanged{}) },
		Log:     n.log, ProxyOnly: policies.ProxyOnly, Policy: policies.Core, Urgent: n.roster.Urgent,
	})
}

func (n *member) newNotaries() *archive.Notaries {
	return archive.NewNotaries(
		func() (time.Time, chat.ClockSource) {
			return n.clock.Now(), timekeeperChatClock{Clock: n.clock, Agent: n.agent}.Source()
		},
		n.unlocked,
	)
}

func (n *member) takDeps() tak.Deps {
	return tak.Deps{
		Cameras:  func(user identity.UserID) ([]string, error) { return n.viewers().Names(n.cameras, user) },
		Settings: n.cfg, Version: n.version, Node: n.home.ID(), Key: n.home.Key(), Folder: n.home.Place("atak"), Shelf: n.home.Shelf(), Chat: n.chat, Unlocks: n.unlocks,
		Users: n.home.Accounts, Roster: n.hosted, Policies: n.rules, Hosts: func() []string { return takHosts(n.cfg) }, Now: n.clock.Now, Log: n.log, Listen: n.around.ListenTAK,
		Networks: takNetworks(n.cfg, n.reach.Links), Options: n.guard.Rules, Maps: maps.In(n.home.Path("maps")),
		Clear: func(in identity.Conversation) bool { return n.rules.Clear(n.root.ID(), in.ID) },
	}
}

// notify tells page and bridge what changed for a user.
func (n *member) notify(user identity.UserID, u chat.Update) {
	n.hub.Update(user, u)
	n.nets.Update(user, u)
	n.activity.Update(user, u)
	n.bridge.Notify(user, u)
}

func (n *member) newCalls() *calls.Calls {
	return calls.New(calls.Deps{
		Settings: n.cfg, Node: n.home.ID(), Hosted: n.home.Accounts.Users, Now: n.clock.Now, Changed: n.hub.Call, Log: n.log,
		Bus: n.bus, Roster: n.people, Policies: n.rules, Seated: n.hub.Seated,
		Name: func(id identity.UserID) (string, bool) {
			u, ok := n.roster.User(id)
			return u.Name, ok
		},
		Session: n.session,
	})
}

// tagKeys are this network's, the newest first, and then those that it shares with others.
func (n *member) tagKeys() [][32]byte {
	return slices.Concat(trustTagKeys(n.home.Network().Live(n.clock.Now(), n.root.Preset().MaxDelay())), n.border.TagKeys())
}

func (n *member) newBorder(book *federation.Book) *border.Border {
	return border.New(border.Deps{
		Key: n.home.Key(), Publish: n.home.Publish, Roster: n.roster, Book: book, Rules: directoryGatewayRules{Rules: n.rules, Roster: n.roster}, Agent: n.agent, Store: n.store, Settings: n.cfg, Now: n.clock.Now, Log: n.log,
		Objects: n.control.Stored, Submit: n.control.Submit, Watch: n.post.WatchBeside, Wake: n.reach.News,
		Retag:     func(ctx context.Context) { n.rotation.Retag(ctx) },
		Published: func(ctx context.Context) { n.control.PublishSoon(); n.control.Await(ctx) },
		Admin: func(ctx context.Context, password []byte) (home.Signer, error) {
			return n.admin.Dated(n.admin.KeyFor(ctx, password, identity.RoleFederate))
		},
	})
}

func (n *Node) page() http.Handler {
	if n.web == nil {
		return http.NotFoundHandler()
	}
	return n.web
}

func (n *member) linked() []identity.NodeID { return monitorLinked(n.agent) }

func (n *member) newGateways() *gateway.Service {
	return gateway.New(gateway.Deps{
		Key: n.home.Key(), Preset: n.root.Preset(), Agent: n.agent, Trust: n.neighbours(), Secrets: n.roster.Secrets, Roster: n.roster.Changed,
		Member:  func(id identity.NodeID) bool { _, ok := n.roster.Node(id); return ok },
		Changed: func() { n.chat.Handle(chat.ContactsChanged{}) },
		Now:     n.clock.Now, Wake: n.reach.News, Log: n.log,
	})
}

func (n *member) coreAccess() uplinkAccess {
	return uplinkAccess{Own: n.core, Gateways: n.unit, Self: n.home.ID(), NameOf: n.peerName}
}

func (n *member) usage(context.Context) wire.Usage {
	var others []activity.Node
	for _, r := range n.fleet.Reports() {
		others = append(others, activity.Node{Version: r.Version, Report: r.Usage})
	}
	return n.activity.Usage(n.clock.Now(), n.version, others)
}

func (n *member) viewers() camerasViewers {
	return camerasViewers{Roster: n.people, Policies: n.rules, Unlocked: n.unlocked}
}

// session and unlocked serve components that are made before chat.
func (n *member) session(id identity.UserID) (*users.Session, bool) { return n.chat.Session(id) }

func (n *member) unlocked(id identity.UserID) bool {
	_, ok := n.session(id)
	return ok
}

func (n *member) unlockByToken(ctx context.Context, user identity.UserID, keys chat.Keys) (httpd.User, error) {
	u, err := n.unlocks.ForAPI(user, func() (*users.Session, error) { return apitokenUnlock(ctx, n.chat, user, keys) })
	if err == nil {
		n.admin.Devices.KeepRenewed(user, keys)
	}
	return u, err
}
