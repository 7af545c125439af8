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
	"outrider/node/internal/activity"
	"outrider/node/internal/apitoken"
	"outrider/node/internal/credentials"
	"outrider/node/internal/space"
	"outrider/node/mail"
	"outrider/node/reach"
	"outrider/node/rules"
	"outrider/node/tak"
	"outrider/node/uplink"
	"outrider/offline/federation"
	"outrider/offline/roster"
	"outrider/store"
)

func (n *member) adminDeps() admin.Deps {
	return admin.Deps{
		Home: n.home, Roster: n.roster, Clock: n.clock, Elapsed: func() time.Duration { return time.Since(n.started) }, Settings: n.cfg, Log: n.log, Pause: n.adminInterval,
		Published: n.control.PublishSoon, NewSecret: n.secrets.Learn, Admit: func() { n.reach.WakeUp() },
		NameOfNode: func(id identity.NodeID) string { return n.people.NodeName(id) },
		NameGiven:  func(id identity.NodeID) string { return n.fleet.GivenName(id) },
		Unlocked:   n.unlocked,
	}
}

func (n *member) policies() rules.Service {
	return rules.Service{Deps: rules.Deps{
		Home: n.home, Rules: n.rules, Roster: n.roster, Clock: n.clock, Links: clocks.Set{Clock: n.clock.Clock}, Settings: n.cfg, Published: n.control.PublishSoon,
		Admin: func(ctx context.Context, password []byte) (home.Signer, error) {
			return n.admin.KeyFor(ctx, password, identity.RoleConfig)
		},
	}}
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
		Channel: func() chat.Channel { return monitorThinnest(n.agent.Channels()) }, Unmarked: n.root.Preset() == identity.PresetOpsec,
		Agent: n.post, Store: rows, Accounts: n.home.Accounts, Restored: n.home.Restored(), Renewer: n.seals.Attend(n.admin.Devices), Outgrown: n.home.Accounts.Outgrown, Aside: n.home.Accounts.Aside, Blobs: files,
		Roster: directoryFederated{directoryPeople: n.people, Border: n.border, NameOf: n.peerName}, Policies: directoryOwnPolicies{Rules: n.rules, Border: n.border}, Partners: n.border,
		Archive: archive.Named{Rules: n.rules}, Clock: timekeeperChatClock{Clock: n.clock, Agent: n.agent}, Notify: n.notify, Calls: n.calls.Hear, Log: n.log, Groups: n.around.Groups,
		CallAddress: callsAddress(n.cfg),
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

// transports is how this node reaches others. Another kind of link is added to Layers here.
func (n *Node) transports(m *home.Membership, a p2p.Admission, s p2p.Secrets) (reach.Deps, error) {
	ip, err := n.around.Links(p2p.Config{
		Key: n.home.Key(), Listen: n.cfg.MeshListen(), Admission: a, Gate: n.gate, Secrets: s,
		Features: p2p.FeatureHaul | p2p.FeatureDialBack, Path: n.near.Path, Profile: p2p.ProfileOf(n.cfg.LinkClass()), Log: n.log,
	})
	return reach.Deps{
		Key: n.home.Key(), Settings: n.cfg, Network: m.ID, Seeds: m.Seeds, Keys: trustGossipKeys(m, n.clock.Now()), Layers: reach.Layers{{Links: ip, Class: n.cfg.LinkClass()}},
		Finder: n.around.Finder, Gate: n.gate, Near: n.near, Log: n.log,
	}, err
}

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

// published forgets objects of the folder that the roster has learnt. A policy among
// them is in force first.
func (n *member) published(count int) error {
	n.rules.Refresh()
	return n.home.Published(count)
}

// assemble makes the components of a member, each after those that it calls. Events flow the
// other way, through function literals that nobody calls before the member runs.
func (n *member) assemble(m *home.Membership) error {
	chain, err := identity.ParseChain(m.Chain)
	if err != nil {
		return fmt.Errorf("node: own certificate: %w", err)
	}
	timekeeperRestore(n.clock, n.store, n.home.IsAdmin)
	n.roster = newRoster(n.root, m, n.clock.Clock, n.log)
	book := federation.NewBook(n.roster, n.clock.Clock, n.log)
	if err := n.roster.SetOwn(chain); err != nil {
		return fmt.Errorf("node: own certificate: %w", err)
	}
	if err := n.assembleMesh(m); err != nil {
		return err
	}
	n.border = n.newBorder(book)
	if err := n.assembleChat(); err != nil {
		return err
	}
	n.assembleOperations()
	return nil
}

// assembleMesh makes what stores and forwards bundles, and decides with whom.
func (n *member) assembleMesh(m *home.Membership) error {
	held, err := mail.ForAgent(n.store, n.home.Restored())
	if err != nil {
		return err
	}
	lanes, newest := datagram.UDP(n.cfg.DatagramAddrs()), m.Newest()
	n.bus = cascade.New(cascade.Config{Self: n.home.ID(), Lanes: lanes, Dial: func() { n.reach.Call() }, Lost: func() { n.reach.Hurry() }, Log: n.log})
	n.agent = mesh.NewShell(mesh.ShellConfig{
		Self: n.home.ID(), Store: held, Judge: trustJudge{Roster: n.roster}, Salt: newest.ReconcileSalt(), Generation: uint64(newest.Generation),
		Opsec: n.root.Preset() == identity.PresetOpsec, Limits: limits(n.cfg, n.root.Preset()), Log: n.log, Clock: timekeeperStrictClock{Clock: n.clock}, TimeOff: n.clock.TimeOff, WallCertain: n.clock.Trusted,
		Want: func(id identity.NodeID) bool { return n.reach.Want(id) }, Live: n.bus,
	})
	n.control, err = control.Open(control.Deps{
		Self: n.home.ID(), Roster: n.roster, Store: n.store, Agent: n.agent, Copy: n.home.Place("known"), Shelf: n.home.Shelf(), Log: n.log, Trusted: n.clock.Trusted,
		Waiting: waiting(n.home), Published: n.published, Applied: func() { n.revocations.Enforce() },
	})
	if err != nil {
		return err
	}
	n.roster.OnKnock(n.control.PassOn)
	n.secrets = trustNewSecrets(n.home, n.roster, n.clock.Now, n.log)
	n.admin = admin.New(n.adminDeps())
	if n.rules, err = rules.Load(n.home, n.roster, n.log); err != nil {
		return err
	}
	n.people = directoryPeople{Roster: n.roster, Submit: n.control.Submit, Rules: n.rules}

	links, err := n.transports(m, n.neighbours().Admission, n.secrets)
	if err != nil {
		return err
	}
	links.Lanes = lanes
	n.reach, err = reach.New(links, reach.Member{
		Store: n.store, Now: n.clock.Now, Serve: n.serveLink, Linked: n.linked, NameOf: n.peerName, Tell: n.hub.Link, Vouched: n.roster.HeardOfNode,
		Broadcast: n.agent, Trust: n.neighbours(), Demands: callsDemands(n.bus),
	})
	if err != nil {
		return err
	}
	n.post = mail.New(mail.Deps{
		Agent: n.agent, Chat: func(e chat.Event) { n.chat.Handle(e) }, Wake: n.reach.News, Control: n.control.Apply, Contact: n.contact,
		CoreNode: uplink.CoreNode, Core: func() (bool, time.Time) { return n.core.Standing() }, Gateway: func() chat.Gateway { return n.coreAccess().Best() },
		Contacts: n.reach.Contacts, FailingDials: n.reach.FailingDials, Now: n.clock.Now, Log: n.log,
	})
	n.revocations = &trustRevocations{Roster: n.roster, Agent: n.agent, Reach: n.reach}
	n.drives = &stickHost{Roster: n.roster, Clock: n.clock, Serve: n.reach.Serve}
	return nil
}

// assembleChat makes what serves the users of this node.
func (n *member) assembleChat() (err error) {
	n.nets = n.newNets()
	n.calls = n.newCalls()
	n.cameras = n.newCameras()
	n.seals = n.newNotaries()
	n.activity = activityNewObserver(activity.Deps{
		Dir: n.home.Place("activity"), Budget: space.On(n.home.Place(), n.cfg.FreeFloor()), Now: n.clock.Now, Log: n.log,
	}, n.cfg.Log, n.roster, n.rules.State)
	n.guard = n.installGuard()
	n.chat = users.NewGuarded(n.chatConfig(), n.guard)
	n.hosted = directoryGuarded{directoryLocal: directoryLocal{Roster: n.roster, Rules: n.rules, Chat: n.chat}, Guard: n.guard}
	n.typing = n.newTyping()
	n.unlocks = tak.NewUnlocks(n.chat.Lock)
	n.tokens = apitoken.Open(n.home, n.chat, int64(n.cfg.FreeFloor()))
	if n.bridge, err = tak.NewService(n.takDeps(), n.box.Editor); err != nil {
		return err
	}
	n.linking = n.newLinking()
	n.accounts = admin.NewAccounts(n.admin, admin.Doors{Links: clocks.Set{Clock: n.clock.Clock}, Page: n.listeners.Page, Lock: n.chat.Lock, NewVault: n.bridge.Drop, DeviceHere: n.deviceHere, Unlinker: n.linking.Unlinker})
	n.signOuts = credentials.OpenOrders(n.roster, n.credentialSources(), n.home.Place("signouts"), n.home.Shelf(), n.log)
	n.where = n.newLiveShares()
	return nil
}

// assembleOperations makes the uplink, and what maintains and observes the other components.
func (n *member) assembleOperations() {
	n.disk = disk.New(disk.Deps{Present: n.home.Present, Store: n.store, Floor: uint64(n.cfg.FreeFloor()), Shelf: n.home.Shelf(), Log: n.log})
	n.unit = n.newGateways()
	n.core = n.newUplink()
	n.rotation = &trustRotation{
		Secrets: n.secrets, Home: n.home, Agent: n.agent, Reach: n.reach, Control: n.control, Now: n.clock.Now, Log: n.log,
		TagKeys: n.tagKeys, SetTagKeys: n.chat.SetTagKeys,
	}
	n.time = &timekeeperKeeper{
		Clock: n.clock, Home: n.home, Store: n.store, Roster: n.roster, Rules: n.rules, Agent: n.agent, Control: n.control, Reach: n.reach, Chat: n.chat, Log: n.log,
	}
	n.monitor = &monitorMember{
		Reach: n.reach, Process: n.process, Settings: n.cfg, Clock: n.clock, Store: n.store, Disk: n.disk, Roster: n.roster, Rules: n.rules, Admin: n.admin,
		Agent: n.agent, Core: n.core, Drives: n.drives, Chat: n.chat, Calls: n.calls, Bridge: n.bridge, NameOf: n.peerName,
		Cloned: func() bool { return n.near.Cloned() || n.fleet.Cloned() },
	}
	n.fleet = n.newFleet()
	n.audit = n.newAudit()
}

func (n *member) neighbours() trustNeighbours {
	return trustNeighbours{Admission: trustAdmission{Roster: n.roster, Void: n.home.JoinVoid}, Secrets: n.secrets}
}
