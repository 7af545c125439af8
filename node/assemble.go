package node

import (
	"context"
	"fmt"
	"time"

	"outrider/media/cascade"
	"outrider/mesh"
	"outrider/mesh/cla/datagram"
	"outrider/mesh/identity"
	"outrider/mesh/routing"
	"outrider/node/admin"
	"outrider/node/calls"
	"outrider/node/chat"
	"outrider/node/chat/users"
	"outrider/node/clocks"
	"outrider/node/control"
	"outrider/node/disk"
	"outrider/node/home"
	"outrider/node/internal/admin/activity"
	"outrider/node/internal/base/space"
	"outrider/node/internal/directory"
	"outrider/node/internal/identity/access"
	"outrider/node/internal/identity/apitoken"
	"outrider/node/internal/identity/credentials"
	"outrider/node/internal/identity/trust"
	"outrider/node/internal/monitor"
	"outrider/node/internal/timekeeper"
	"outrider/node/mail"
	"outrider/node/reach"
	"outrider/node/rules"
	"outrider/node/stick"
	"outrider/node/tak"
	"outrider/node/uplink"
	"outrider/offline/federation"
	"outrider/store/keep"
)

// assemble makes the components of a member, each after those that it calls. Events flow the
// other way, through function literals that nobody calls before the member runs.
func (n *member) assemble(m *home.Membership) error {
	chain, err := identity.ParseChain(m.Chain)
	if err != nil {
		return fmt.Errorf("node: own certificate: %w", err)
	}
	timekeeper.Restore(n.clock, n.systemClock, n.store, n.home.IsAdmin)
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
		Self: n.home.ID(), Store: held, Judge: trust.Judge{Roster: n.roster}, Salt: newest.ReconcileSalt(), Generation: uint64(newest.Generation),
		Opsec: n.root.Preset() == identity.PresetOpsec, Limits: limits(n.cfg, n.root.Preset()), Log: n.log, Clock: timekeeper.StrictClock{Clock: n.clock}, TimeOff: n.clock.TimeOff, WallCertain: n.clock.ShownTrusted,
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
	n.secrets = trust.NewSecrets(n.home, n.roster, n.clock.Now, n.log)
	n.admin = admin.New(n.adminDeps())
	if n.rules, err = rules.Load(n.home, n.roster, n.log); err != nil {
		return err
	}
	n.people = directory.People{Roster: n.roster, Submit: n.control.Submit, Rules: n.rules}

	n.radios = n.openRadios()
	n.paths = n.newPaths()
	n.eraser = n.newEraser()
	links, err := n.transports(m, n.radios.Remembering(n.neighbours().Admission), n.secrets, n.eraser)
	if err != nil {
		return err
	}
	links.Lanes = lanes
	n.reach, err = reach.New(links, reach.Member{
		Store: n.store, Now: n.clock.Shown, ErasureTime: n.clock.Now, Serve: n.serveLink, Linked: n.linked, NameOf: n.peerName, Tell: n.hub.Link, Vouched: n.roster.HeardOfNode,
		Mail: n.agent, Broadcast: n.agent, Trust: n.neighbours(), Demands: calls.Demands(n.bus), JoiningChanged: n.paths.Refresh,
	})
	if err != nil {
		return err
	}
	n.post = mail.New(mail.Deps{
		Agent: n.agent, Chat: func(e chat.Event) { n.chat.Handle(e) }, Wake: n.reach.News, Control: n.control.Apply, Contact: n.contact,
		CoreNode: uplink.CoreNode, Core: func() (bool, time.Time) { return n.core.Standing() }, Gateway: func() chat.Gateway { return n.coreAccess().Best() },
		Contacts: n.reach.Contacts, FailingDials: n.reach.FailingDials, Paths: n.paths, Radios: n.radios, Silence: n.silence.Summary, Now: n.clock.Shown, Log: n.log,
		Witnesses: func(readers []identity.NodeID) []routing.Witness { return n.unit.Witnesses(readers) },
	})
	n.store.Blobs().OnDamage(n.post.LeavesLost)
	n.revocations = &trust.Revocations{Roster: n.roster, Agent: n.agent, Reach: n.reach}
	n.drives = &stick.Host{Roster: n.roster, Clock: n.clock, Serve: n.reach.Serve}
	return nil
}

// assembleChat makes what serves the users of this node.
func (n *member) assembleChat() (err error) {
	n.nets = n.newNets()
	n.calls = n.newCalls()
	n.cameras = n.newCameras()
	n.seals = n.newNotaries()
	n.activity = activity.NewObserver(activity.Deps{
		Dir: n.home.Place("activity"), Budget: space.On(n.home.Place(), n.cfg.FreeFloor()), Now: n.clock.Now, Log: n.log,
	}, n.cfg.Log, n.roster, n.rules.State)
	n.home.Accounts.SetPasswordRule(access.PasswordRule{Roster: n.roster, Policies: n.rules}.Check)
	n.guard = n.newGuard()
	n.texts = n.newTextBridge()
	n.feed = n.newArchiveFeed()
	n.drives.Prepare = n.feed.Flush
	n.chat = users.NewGuarded(n.chatConfig(), n.guard)
	n.hosted = directory.Guarded{Local: directory.Local{Roster: n.roster, Rules: n.rules, Chat: n.chat}, Guard: n.guard}
	n.typing = n.newTyping()
	n.unlocks = tak.NewUnlocks(n.chat.Lock)
	n.expiry = n.newExpiry()
	n.tokens = apitoken.Open(n.home, n.chat, int64(n.cfg.FreeFloor()), n.expiry, n.clock)
	n.pocket = n.newPocket()
	if n.bridge, err = tak.NewService(n.takDeps(), n.box.Editor); err != nil {
		return err
	}
	n.linking = n.newLinking()
	n.accounts = admin.NewAccounts(n.admin, admin.Doors{
		Links: clocks.Set{Clock: n.clock.Clock}, Page: n.listeners.Page, Lock: n.chat.Lock, NewVault: n.bridge.Drop,
		DeviceHere: n.deviceHere, Unlinker: n.linking.Unlinker, NodeName: n.linking.NodeName, OpenKeys: n.chat.OpenKeys,
		Recovered: func(ctx context.Context, user identity.UserID) error { return users.NoteRecovery(ctx, n.chat, user) },
	})
	n.signOuts = credentials.OpenOrders(n.roster, n.credentialSources(), n.home.Place("signouts"), n.home.Shelf(), n.log)
	n.where = n.newLiveShares()
	return nil
}

// assembleOperations makes the uplink, and what maintains and observes the other components.
func (n *member) assembleOperations() {
	n.disk = disk.New(disk.Deps{
		Present: n.home.Present, Store: n.store, Floor: uint64(n.cfg.FreeFloor()), Shelf: n.home.Shelf(), Log: n.log,
		Restart: n.box.Reexec, Restarts: keep.NewRestarts(n.home.Place("db", "restarts")),
	})
	n.unit = n.newGateways()
	n.core = n.newUplink()
	n.rotation = &trust.Rotation{
		Secrets: n.secrets, Home: n.home, Agent: n.agent, Reach: n.reach, Control: n.control, Now: n.clock.Now, Log: n.log,
		TagKeys: n.tagKeys, SetTagKeys: n.chat.SetTagKeys,
	}
	n.time = &timekeeper.Keeper{
		Clock: n.clock, Home: n.home, Store: n.store, Roster: n.roster, Rules: n.rules, Agent: n.agent, Control: n.control, Reach: n.reach, Chat: n.chat, Log: n.log,
		SystemClock: n.systemClock,
	}
	n.netTime = n.newNetTime()
	n.monitor = &monitor.Member{
		Reach: n.reach, Process: n.process, Settings: n.cfg, Clock: n.clock, Time: n.netTime, Store: n.store, Disk: n.disk, Roster: n.roster, Rules: n.rules, Admin: n.admin,
		Agent: n.agent, Core: n.core, Drives: n.drives, Chat: n.chat, Calls: n.calls, Bridge: n.bridge, NameOf: n.peerName,
		Cloned: func() bool { return n.near.Cloned() || n.fleet.Cloned() },
		Paths:  n.paths, Radios: n.radios.Overview, Silences: n.silence.List,
	}
	n.fleet = n.newFleet()
	n.audit = n.newAudit()
}
