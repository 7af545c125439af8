package node

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"outrider/media/cascade"
	"outrider/mesh"
	"outrider/mesh/cla"
	"outrider/mesh/cla/datagram"
	"outrider/mesh/cla/p2p"
	"outrider/mesh/identity"
	"outrider/node/admin"
	"outrider/node/archive"
	"outrider/node/chat"
	"outrider/node/chat/users"
	"outrider/node/clocks"
	"outrider/node/config"
	"outrider/node/control"
	"outrider/node/disk"
	"outrider/node/home"
	"outrider/node/internal/apitoken"
	"outrider/node/internal/credentials"
	"outrider/node/mail"
	"outrider/node/reach"
	"outrider/node/rules"
	"outrider/node/tak"
	"outrider/node/uplink"
	"outrider/offline/federation"
	"outrider/offline/roster"
	"outrider/store"
)

// assemble makes the parts of a member and gives each what it needs of the
// others.
func (n *member) assemble(m *home.Membership) error {
	chain, err := identity.ParseChain(m.Chain)
	if err != nil {
		return fmt.Errorf("node: own certificate: %w", err)
	}
	n.restoreClock()
	n.roster = newRoster(n.root, m, n.clock.Clock, n.log)
	book := federation.NewBook(n.roster, n.clock.Clock, n.log)
	newest := m.Newest()
	if err := n.roster.SetOwn(chain); err != nil {
		return fmt.Errorf("node: own certificate: %w", err)
	}
	n.control, err = control.Open(control.Deps{
		Self: n.home.ID(), Roster: n.roster, Store: n.store, Copy: n.home.Place("known"), Shelf: n.home.Shelf(), Log: n.log, Trusted: n.clock.Trusted,
		Waiting: waiting(n.home), Published: n.published, Applied: n.applied,
	})
	if err != nil {
		return err
	}
	n.roster.OnKnock(n.passOn)
	n.admin = admin.New(n.adminDeps())
	if n.rules, err = rules.Load(n.home, n.roster, n.log); err != nil {
		return err
	}
	n.people = people{Roster: n.roster, submit: n.control.Submit, rules: n.rules}

	held, err := mail.ForAgent(n.store, n.home.Restored())
	if err != nil {
		return err
	}
	lanes := datagram.UDP(n.cfg.DatagramAddrs())
	n.bus = cascade.New(cascade.Config{Self: n.home.ID(), Lanes: lanes, Dial: func() { n.reach.Call() }, Lost: func() { n.reach.Hurry() }, Log: n.log})
	n.agent = mesh.NewShell(mesh.ShellConfig{
		Self: n.home.ID(), Store: held, Judge: judge{n.roster}, Salt: newest.ReconcileSalt(), Generation: uint64(newest.Generation),
		Opsec: n.root.Preset() == identity.PresetOpsec, Limits: limits(n.cfg, n.root.Preset()), Log: n.log, Clock: strictClock{n.clock}, TimeOff: n.clock.TimeOff, WallCertain: n.clock.Trusted,
		Want: func(id identity.NodeID) bool { return n.reach.Want(id) }, Live: n.bus,
	})
	n.control.Use(n.agent)
	trust := channelTrust{admission{n.roster, n.home.JoinVoid}, handover{n}}
	way, err := n.way(m, trust.admission, trust.handover)
	if err != nil {
		return err
	}
	way.Lanes = lanes
	n.reach, err = reach.New(way, reach.Member{
		Store: n.store, Now: n.clock.Now, Serve: n.serveLink, Linked: n.linked, NameOf: peerName(n), Tell: n.hub.Link, Vouched: n.roster.HeardOfNode,
		Broadcast: n.agent, Trust: trust, Demands: callDemands(n.bus),
	})
	if err != nil {
		return err
	}
	n.post = mail.New(mail.Deps{
		Agent: n.agent, Chat: func(e chat.Event) { n.chat.Handle(e) }, Wake: n.reach.News, Control: n.control.Apply, Contact: n.contact,
		CoreNode: uplink.CoreNode, Core: func() (bool, time.Time) { return n.core.Standing() }, Gateway: func() chat.Gateway { return n.coreAccess().best() },
		Contacts: n.reach.Contacts, FailingDials: n.reach.FailingDials, Now: n.clock.Now, Log: n.log,
	})
	n.border = n.newBorder(book)
	n.nets = n.newNets()
	n.calls = n.newCalls()
	n.cameras = n.newCameras()
	n.seals = n.newNotaries()
	n.activity = newObserver(n)
	n.chat = users.New(n.chatConfig())
	n.guard = installGuard(n)
	n.typing = newTyping(n)
	n.unlocks = tak.NewUnlocks(n.chat.Lock)
	n.tokens = apitoken.Open(n.home, n.chat, int64(n.cfg.FreeFloor()))
	n.disk = disk.New(disk.Deps{Present: n.home.Present, Store: n.store, Floor: uint64(n.cfg.FreeFloor()), Shelf: n.home.Shelf(), Log: n.log})
	if n.bridge, err = tak.NewService(n.takDeps(), n.box.Editor); err != nil {
		return err
	}
	n.linking = newLinking(n)
	n.accounts = admin.NewAccounts(n.admin, admin.Doors{Links: clocks.Set{Clock: n.clock.Clock}, Page: n.pageDoor, Lock: n.chat.Lock, NewVault: n.bridge.Drop, DeviceHere: n.deviceHere, Unlinker: n.linking.Unlinker})
	n.signOuts = credentials.OpenOrders(n.roster, credentialSources(n), n.home.Place("signouts"), n.home.Shelf(), n.log)
	n.unit = n.newGateways(trust)
	n.core = n.newUplink()
	n.fleet = n.newFleet()
	n.audit = newAudit(n)
	n.where = newWhereabouts(n)
	return nil
}

// adminDeps is what the office of an admin's key needs of this node.
func (n *member) adminDeps() admin.Deps {
	return admin.Deps{
		Home: n.home, Roster: n.roster, Clock: n.clock, Elapsed: func() time.Duration { return time.Since(n.started) }, Settings: n.cfg, Log: n.log, Pause: n.deskLook,
		Published: n.publishSoon, NewSecret: n.learn, Admit: func() { n.reach.WakeUp() },
		NameOfNode: func(id identity.NodeID) string { return n.people.NodeName(id) },
		NameGiven:  func(id identity.NodeID) string { return n.fleet.GivenName(id) },
		Unlocked:   func(user identity.UserID) bool { _, ok := n.chat.Session(user); return ok },
	}
}

// rulesDeps is what the desk for signed configs needs of it.
func (n *member) rulesDeps() rules.Deps {
	return rules.Deps{
		Home: n.home, Rules: n.rules, Roster: n.roster, Clock: n.clock, Links: clocks.Set{Clock: n.clock.Clock}, Settings: n.cfg, Published: n.publishSoon,
		Admin: func(ctx context.Context, password []byte) (home.Signer, error) {
			return n.admin.KeyFor(ctx, password, identity.RoleConfig)
		},
	}
}

// passOn tells the mesh of a neighbour whose certificate has ended: whoever renews
// may be elsewhere.
func (n *member) passOn(certificate []byte) {
	ctx, done := context.WithTimeout(context.Background(), time.Second)
	defer done()
	if err := n.control.Submit(ctx, certificate, false); err != nil {
		n.log.Debug("a neighbour whose certificate has ended is not passed on", "err", err)
	}
}

// newRoster makes the roster of a network with the secrets that are known of it.
func newRoster(root *identity.RootRecord, m *home.Membership, clock *roster.Clock, log *slog.Logger) *roster.Roster {
	r := roster.New(root, nil, clock, log)
	for _, g := range m.Generations() {
		r.AddGeneration(g)
	}
	return r
}

func (n *member) chatConfig() chat.Config {
	d := n.root.Preset().MaxDelay()
	rows, files := mail.ForChat(n.store)
	return chat.Config{
		Self: n.home.ID(), Network: n.root.ID(), TagKeys: n.tagKeys(), MaxTTL: d, MaxDelay: d,
		ReplyKeys: n.cfg.LinkClass() != cla.Radio, NoLastResort: n.root.Preset() == identity.PresetOpsec,
		Channel: func() chat.Channel { return thinnest(n.agent.Channels()) }, Unmarked: n.root.Preset() == identity.PresetOpsec,
		Agent: n.post, Store: rows, Accounts: n.home.Accounts, Restored: n.home.Restored(), Renewer: n.seals.Attend(n.admin.Devices), Outgrown: n.home.Accounts.Outgrown, Aside: n.home.Accounts.Aside, Blobs: files,
		Roster: namedRoster{everyone{n.people, n.border}, peerName(n)}, Policies: ownPolicies{n.rules, n.border}, Partners: n.border,
		Archive: archive.Named{Rules: n.rules}, Clock: chatClock{n.clock, n.agent}, Notify: n.notify, Calls: n.calls.Hear, Log: n.log, Groups: n.around.Groups,
		CallAddress: callAddress(n.cfg),
	}
}

// The agent charges for everything at least half of what the store does, so
// with half of the store's limit it is the agent that refuses.
const _ = uint(2*mesh.RecordCost - store.RecordCost)

// limits bounds the agent to half of what the store may take, since on the disk
// a bundle takes more than its bytes: its record, and the room of deleted ones
// that was not yet given back (store/tidy.go). What the agent says is full is
// what people are told (figures.Shares). Of the room for files, which take just
// their size, half is kept for the node's own.
func limits(c config.Config, p identity.Preset) mesh.Limits {
	reserve := c.Store.ReservePercent
	if reserve == 0 {
		reserve = -1 // for the agent 0 is its default
	}
	return mesh.Limits{
		Bytes: c.StoreLimit() / 2, Reserve: reserve, BlobBytes: max(1, c.FilesLimit()/2), Ceiling: p.MaxDelay(),
	}
}

// way is how this node gets to others. Layers of links over other media come to
// the one over IP here.
func (n *Node) way(m *home.Membership, a p2p.Admission, s p2p.Secrets) (reach.Deps, error) {
	ip, err := n.around.Links(p2p.Config{
		Key: n.home.Key(), Listen: n.cfg.MeshListen(), Admission: a, Gate: n.gate, Secrets: s,
		Features: p2p.FeatureHaul | p2p.FeatureDialBack, Path: n.near.Path, Profile: p2p.ProfileOf(n.cfg.LinkClass()), Log: n.log,
	})
	return reach.Deps{
		Key: n.home.Key(), Settings: n.cfg, Network: m.ID, Seeds: m.Seeds, Keys: gossipKeys(m, n.clock.Now()), Layers: reach.Layers{{Links: ip, Class: n.cfg.LinkClass()}},
		Finder: n.around.Finder, Gate: n.gate, Near: n.near, Log: n.log,
	}, err
}

// admission gives the links the roster's judgement of neighbours.
type admission struct {
	*roster.Roster
	void func() bool
}

var _ p2p.Admission = admission{}

func (a admission) Admit(peer identity.NodeID, hello []byte) (until time.Time, err error) {
	if a.void() {
		return time.Time{}, ErrJoinVoid
	}
	return a.AdmitNode(peer, hello)
}

// Hello is empty while this node's own enrolment does not count.
func (a admission) Hello() []byte {
	if a.void() {
		return nil
	}
	return a.Roster.Hello()
}

func (a admission) RootRecord() []byte { return a.Root().Raw() }

// serveLink hands a link to the agent.
func (n *member) serveLink(ctx context.Context, l cla.Link) {
	unfinished, err := n.agent.ServeLink(ctx, l)
	if unfinished {
		n.reach.Unfinished(l.Peer())
	}
	if err != nil && ctx.Err() == nil {
		n.log.Debug("link ended", "peer", l.Peer().Short(), "err", err)
	}
}

// contact tells log, screens and chat that a neighbour came or went.
func (n *member) contact(peer identity.NodeID, up bool) {
	if up {
		n.log.Info("contact", "peer", peer.Short())
	} else {
		n.log.Info("contact ended", "peer", peer.Short())
	}
	n.reach.TellLink(peer)
	n.chat.Handle(chat.ContactsChanged{})
}

func (n *member) publishSoon() { n.control.PublishSoon() }

// published forgets objects of the folder that the roster has learnt. A policy among
// them is in force first.
func (n *member) published(count int) error {
	n.rules.Refresh()
	return n.home.Published(count)
}
