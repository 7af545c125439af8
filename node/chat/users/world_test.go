package users

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"outrider/mesh/blob"
	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/mesh/steer"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/internal/base/paths"
)

// A world is a few nodes with fakes for everything beneath chat. What the
// fakes keep survives a crash of their node; everything else does not.
type world struct {
	t       testing.TB
	network identity.NetworkID
	admin   identity.PrivateKey
	root    *identity.RootRecord
	cert    identity.Certificate
	start   time.Time
	nodes   []*node
	users   map[identity.UserID]*user
	devices map[identity.DeviceID]*device
	invited map[identity.UserID]string // whose join links are open
	mu      sync.Mutex                 // guards who there is and what is known of them
	prekeys map[identity.DeviceID][]identity.PrekeyBundle
}

type user struct {
	id        identity.UserID
	name      string
	key       identity.PrivateKey
	chain     identity.Chain
	devices   []*device
	frozen    bool
	guest     bool
	ended     bool // the certificate's time is over: no devices
	revoked   bool
	old       bool // says that its devices are of the first release
	noFetched bool // runs release 2

	revokedAt time.Time
	lacks     identity.Kinds // that its devices do not announce
}

// with is the direct conversation with a user.
func with(u identity.UserID) identity.Conversation { return identity.With(u) }

type device struct {
	keys chat.Keys
	id   identity.DeviceID
	user *user
	node *node
	dead bool

	kinds  identity.Kinds  // as published last
	stated identity.NodeID // the node that it stated then
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func newWorld(t testing.TB) *world {
	start := time.Now().UTC().Truncate(time.Minute)
	root, rootKey, err := identity.CreateRoot("test", identity.PresetStandard, start)
	if err != nil {
		t.Fatal(err)
	}
	w := &world{
		t: t, network: root.ID(), root: root, admin: must(identity.NewPrivateKey()), start: start,
		users: make(map[identity.UserID]*user), devices: make(map[identity.DeviceID]*device), prekeys: make(map[identity.DeviceID][]identity.PrekeyBundle),
	}
	w.cert = must(rootKey.IssueAdmin(w.network, w.year(identity.Certificate{Key: w.admin.Public(), Roles: identity.RoleAdmin, Generation: 1})))
	return w
}

func (w *world) year(c identity.Certificate) identity.Certificate {
	c.NotBefore, c.NotAfter = w.start, w.start.AddDate(1, 0, 0)
	return c
}

// user makes a person without a device.
func (w *world) user(name string) *user {
	id := identity.UserID(history.NewID())
	u := &user{id: id, name: name, key: must(identity.NewPrivateKey())}
	c := must(identity.Issue(w.network, w.admin, w.year(identity.Certificate{Class: identity.ClassUser, Subject: id[:], Key: u.key.Public(), Generation: 1})))
	u.chain = identity.Chain{c, w.cert}
	w.change(func() { w.users[id] = u })
	return u
}

// device gives a user a device on a node.
func (w *world) device(u *user, n *node) *device {
	key := must(identity.NewPrivateKey())
	c := must(identity.IssueDevice(w.network, u.key, key, w.year(identity.Certificate{Subject: u.id[:], Generation: 1})))
	d := &device{user: u, node: n, id: key.Public().DeviceID(), keys: chat.Keys{
		User: u.key, Device: key, Chain: append(identity.Chain{c}, u.chain...), KEK: history.NewKey(),
	}}
	w.change(func() {
		u.devices, w.devices[d.id] = append(u.devices, d), d
		n.hosted = append(n.hosted, d)
	})
	return d
}

// change changes what the fakes know.
func (w *world) change(do func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	do()
}

// change changes what a node's fakes do.
func (n *node) change(do func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	do()
}

// node makes a node that knows everybody unless hide is called.
func (w *world) node(name string) *node {
	n := &node{
		w: w, name: name, id: identity.NodeID(history.NewKey()), store: newFakeStore(), hidden: make(map[identity.UserID]bool),
		rules: make(map[identity.UserID]chat.Policy), ruled: make(chan struct{}), stored: make(chan struct{}, 1),
		keepers: make(map[identity.Tag]bool), kept: make(map[bundle.ID]*heldBundle),
		vaults: make(map[identity.UserID]*vaultDisk), blobs: make(map[blob.Root]*fakeBlob), changed: make(chan struct{}),
		held: make(map[bundle.ID]*heldBundle), purges: make(map[bundle.ID]bundle.PurgeRecord), watched: make(map[identity.Tag]bool),
	}
	w.nodes = append(w.nodes, n)
	return n
}

// A node is the disk of one node and what runs on it.
type node struct {
	obstacle chat.Obstacle // of every file

	w      *world
	name   string
	id     identity.NodeID
	hosted []*device

	store   *fakeStore
	vaults  map[identity.UserID]*vaultDisk
	hidden  map[identity.UserID]bool // users whose certificates have not arrived
	keyless *user                    // whose prekeys have not arrived
	changed chan struct{}

	looked    atomic.Int64 // how often all users were asked for
	lookTakes atomic.Int64 // ns

	keeper      chat.ArchiveKeeper // nil unless a test sets it
	archiveKeys chat.ArchiveKeys
	partners    chat.Partners

	archive fakeArchive
	keepers map[identity.Tag]bool     // tags of a compliance reader here
	kept    map[bundle.ID]*heldBundle // own, purged, kept for one
	rules   map[identity.UserID]chat.Policy
	ruled   chan struct{}
	groups  map[identity.ConversationKind]chat.Group

	mu         sync.Mutex
	blobs      map[blob.Root]*fakeBlob
	held       map[bundle.ID]*heldBundle
	seq        int
	seqAtStart int
	purges     map[bundle.ID]bundle.PurgeRecord
	watched    map[identity.Tag]bool
	neighbours int
	stored     chan struct{}
	upkeeps    atomic.Int32 // calls of Contacts, of which each upkeep makes one
	onExplain  atomic.Pointer[func()]
	channel    chat.Channel
	paths      paths.Finder // replaces the callbacks from the next start on

	packetRadio atomic.Bool
	allOverIP   atomic.Bool
	keyTime     atomic.Int64
	schedules   map[blob.Root]steer.Rule // nil if its agent supports none
	slowestHop  atomic.Uint64            // bit/s of a radio of this node, behind which all others are
	homes       sync.Map                 // the nodes of some users, which are in contact over IP
	waits       chat.Explanation         // what Explain starts from
	unmarked    bool
	submitted   *[]bundle.Bundle // nil: not recorded
	full        bool
	untrusted   bool
	skew        time.Duration // by which its clock is wrong
	uncounted   time.Duration // for which it was off and does not know of

	uncertified bool // its devices' certificates are on their way to its own roster

	steps   int // durable operations so far
	crashAt int // the operation that does not happen any more; 0 = none
	crashed bool
	failing error // what every store commit returns

	svc     *Service
	stop    context.CancelFunc
	done    chan error
	updates []chat.Update
	signals []step // of calls
}

// A step is a call signal that arrived.
type step struct {
	user, peer identity.UserID
	signal     chat.CallSignal
}

type heldBundle struct {
	b        bundle.Bundle
	seq      int // order of arrival, in which agents deliver
	own      bool
	at       time.Time
	age      time.Duration
	lacks    time.Duration // switched off and not counted
	consumed bool
	carriers []*node
	atReader bool
}

var errCrash = errors.New("test: the node has crashed")

// step is called before every durable operation. The caller holds mu.
func (n *node) step() error {
	if n.crashed {
		return errCrash
	}
	if n.steps++; n.steps == n.crashAt {
		n.crashed = true
		return errCrash
	}
	return nil
}

func (n *node) locked(do func() error) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if err := n.step(); err != nil {
		return err
	}
	return do()
}

// up starts the node; its users are locked.
func (n *node) up() *node {
	n.w.t.Helper()
	n.change(func() { // as the real agent, it uses the numbers of what is gone again
		n.seq = 0
		for _, all := range []map[bundle.ID]*heldBundle{n.held, n.kept} {
			for _, h := range all {
				n.seq = max(n.seq, h.seq)
			}
		}
		n.seqAtStart = n.seq
	})
	n.svc = New(chat.Config{
		Self: n.id, Network: n.w.network, TagKeys: [][32]byte{{1}}, MaxTTL: 30 * 24 * time.Hour, MaxDelay: 30 * 24 * time.Hour, ReplyKeys: true,
		Agent: n.agent(), Store: storeOf{n}, Accounts: accounts{n}, Blobs: blobsOf{n}, Roster: roster{n}, Clock: clock{n},
		Policies: rulesOf{n}, Archive: &n.archive, ArchiveKeeper: n.keeper, ArchiveKeys: n.archiveKeys, Groups: n.groups, Emergency: testEmergency, Partners: n.partners,
		Paths: n.paths, Unmarked: n.unmarked, PacketRadio: n.packetRadio.Load, OverIP: func() bool { return false }, AllOverIP: n.allOverIP.Load,
		NodeOverIP: func(identity.NodeID) bool { return true },
		KeyTime:    func() time.Duration { return time.Duration(n.keyTime.Load()) },
		SlowestHop: func([]identity.NodeID) (identity.NodeID, uint64) { return n.id, n.slowestHop.Load() },
		Channel: func() (c chat.Channel) {
			n.change(func() { c = n.channel })
			return c
		},
		Log: slog.New(slog.DiscardHandler),
		Notify: func(u identity.UserID, up chat.Update) {
			n.mu.Lock()
			defer n.mu.Unlock()
			n.updates = append(n.updates, up)
		},
		Calls: func(u, peer identity.UserID, c chat.CallSignal) {
			n.mu.Lock()
			defer n.mu.Unlock()
			n.signals = append(n.signals, step{u, peer, c})
		},
	})
	ctx, cancel := context.WithCancel(context.Background())
	n.stop, n.done = cancel, make(chan error, 1)
	go func(svc *Service) { n.done <- svc.Run(ctx) }(n.svc)
	return n
}

// down stops it; after a crash this only tidies up.
func (n *node) down() {
	n.stop()
	if err := <-n.done; err != nil && !errors.Is(err, errCrash) {
		n.w.t.Errorf("%s: Run: %v", n.name, err)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	clear(n.watched)
	n.svc = nil
}

// restart is down and up, without any more crashes, and unlocks everybody.
func (n *node) restart() {
	n.w.t.Helper()
	n.down()
	n.mu.Lock()
	n.crashed, n.crashAt = false, 0
	for _, v := range n.vaults {
		v.drop()
	}
	n.mu.Unlock()
	n.up()
	for _, d := range n.hosted {
		d.unlock()
	}
}

// unlock opens the device's session without the cost of a password.
func (d *device) unlock() *Session {
	d.node.w.t.Helper()
	s, err := d.node.svc.adopt(context.Background(), d.user.id, d.keys)
	if err != nil {
		d.node.w.t.Fatalf("%s: unlock: %v", d.node.name, err)
	}
	return s
}

func (d *device) session() *Session {
	s, ok := d.node.svc.Session(d.user.id)
	if !ok {
		d.node.w.t.Fatalf("%s: %s is locked", d.node.name, d.user.name)
	}
	return s
}

// settle lets everybody meet everybody until nothing happens any more.
func (w *world) settle() {
	for range 4 {
		synctest.Wait()
		time.Sleep(3 * time.Second)
		synctest.Wait()
		for i, a := range w.nodes {
			for _, b := range w.nodes[i+1:] {
				meet(a, b)
			}
		}
	}
	synctest.Wait()
}

// rest only lets time pass.
func (w *world) rest(d time.Duration) {
	synctest.Wait()
	time.Sleep(d)
	synctest.Wait()
}

// meet lets two nodes exchange everything they hold.
func meet(a, b *node) {
	give(a, b)
	give(b, a)
}

// give hands over all that a node holds.
func give(from, to *node) { giveOnly(from, to, func(bundle.ID) bool { return true }) }

// giveOnly hands over the chosen bundles and purges in one step. A recipient that could open a key
// meanwhile would see later messages before earlier ones, by chance. trickle does that from a seed.
func giveOnly(from, to *node, chosen func(bundle.ID) bool) {
	from.mu.Lock()
	purges, blobs := maps.Clone(from.purges), maps.Clone(from.blobs)
	held, kept := maps.Clone(from.held), maps.Clone(from.kept)
	maps.Copy(held, kept)
	from.mu.Unlock()

	var carried []chat.Carried
	to.mu.Lock()
	for _, id := range sortedIDs(purges) {
		if _, known := to.purges[id]; !known && chosen(id) {
			to.applyPurge(purges[id])
		}
	}
	for _, id := range bySeq(held) {
		h := held[id]
		age := h.age + time.Since(h.at)
		if !chosen(id) || age >= h.b.Header.Lifetime || kept[id] != nil && !to.keeps(h.b) {
			continue
		}
		if to.held[id] == nil && to.accept(h.b, age, true) { // accept would hash it again
			carried = append(carried, chat.Carried{ID: id, Peer: to.id, AtReader: to.watched[h.b.Header.Tag]})
		}
		if h.b.Header.Kind == bundle.KindBlob && to.held[id] != nil {
			giveLeaves(blobs, to, h.b)
		}
	}
	to.mu.Unlock()

	from.mu.Lock()
	defer from.mu.Unlock()
	for _, ev := range carried {
		h := held[ev.ID]
		h.carriers = append(h.carriers, to)
		h.atReader = h.atReader || ev.AtReader
		from.tell(ev)
	}
}

func sortedIDs[V any](m map[bundle.ID]V) []bundle.ID {
	return slices.SortedFunc(maps.Keys(m), func(a, b bundle.ID) int { return bytes.Compare(a[:], b[:]) })
}

func bySeq(m map[bundle.ID]*heldBundle) []bundle.ID {
	return slices.SortedFunc(maps.Keys(m), func(a, b bundle.ID) int { return cmp.Compare(m[a].seq, m[b].seq) })
}

// giveLeaves copies all leaves that are there, or as many as the giver's limit
// allows. The caller holds to.mu.
func giveLeaves(from map[blob.Root]*fakeBlob, to *node, b bundle.Bundle) {
	d, err := blob.ParseDescriptor(b.Payload)
	if err != nil {
		return
	}
	src := from[d.Root]
	if src == nil || to.crashed {
		return
	}
	dst := to.blobs[d.Root]
	if dst == nil {
		dst = &fakeBlob{total: d.Geometry().Leaves(), leaves: make(map[int][]byte)}
		to.blobs[d.Root] = dst
	}
	was := len(dst.leaves)
	for _, i := range slices.Sorted(maps.Keys(src.leaves)) {
		if src.limit > 0 && len(dst.leaves) >= src.limit {
			break
		}
		dst.leaves[i] = src.leaves[i]
	}
	if was == len(dst.leaves) {
		return
	}
	to.tell(chat.BlobProgress{Root: d.Root, Have: len(dst.leaves), Total: dst.total})
	if len(dst.leaves) == dst.total {
		to.tell(chat.BlobComplete{Root: d.Root})
	}
}

// accept stores a bundle; the caller holds mu.
func (n *node) accept(b bundle.Bundle, age time.Duration, hop bool) (fresh bool) {
	id := b.ID()
	if n.crashed || n.held[id] != nil {
		return false
	}
	if _, gone := n.purges[id]; gone && !n.keeps(b) {
		return false
	}
	if hop {
		b.Hop = b.Hop.Next(0)
	}
	n.seq++
	select {
	case n.stored <- struct{}{}:
	default:
	}
	n.held[id] = &heldBundle{seq: n.seq, own: !hop, b: b, at: time.Now(), age: age}
	if n.watched[b.Header.Tag] {
		n.tell(chat.Arrived{ID: id, Tag: b.Header.Tag, Kind: b.Header.Kind, Precedence: b.Header.Precedence})
	}
	return true
}

// keeps tells whether a bundle stays although it is purged, as mesh/internal/watch has it
// for a compliance reader.
func (n *node) keeps(b bundle.Bundle) bool {
	return b.Header.Flags&bundle.FlagArchive != 0 && n.keepers[b.Header.Tag]
}

// applyPurge removes a bundle; the caller holds mu.
func (n *node) applyPurge(r bundle.PurgeRecord) {
	id := r.ID()
	if _, known := n.purges[id]; known || n.crashed || !r.Valid() {
		return
	}
	n.purges[id] = r
	if h := n.held[id]; h != nil && !n.keeps(h.b) {
		delete(n.held, id)
		if h.b.Header.Flags&bundle.FlagArchive != 0 && h.own {
			n.kept[id] = h
			n.tell(chat.Purged{ID: id, Key: r.Key})
			return
		}
		if d, err := blob.ParseDescriptor(h.b.Payload); err == nil && h.b.Header.Kind == bundle.KindBlob && n.svc != nil && !n.svc.pins.Pinned(d.Root) {
			delete(n.blobs, d.Root)
		}
	}
	n.tell(chat.Purged{ID: id, Key: r.Key})
}

// tell hands an event to chat, if it runs; the caller holds mu.
func (n *node) tell(ev chat.Event) {
	if n.svc != nil && !n.crashed {
		n.svc.Handle(ev)
	}
}

type clock struct{ n *node }

func (c clock) Now() time.Time {
	c.n.mu.Lock()
	defer c.n.mu.Unlock()
	return time.Now().Add(c.n.skew)
}

func (c clock) Elapsed() time.Duration {
	c.n.mu.Lock()
	defer c.n.mu.Unlock()
	return time.Since(c.n.w.start) - c.n.uncounted
}

func (c clock) Trusted() bool {
	c.n.mu.Lock()
	defer c.n.mu.Unlock()
	return !c.n.untrusted
}

func (c clock) Source() chat.ClockSource {
	if c.Trusted() {
		return chat.ClockPeer
	}
	return chat.ClockUnsynced
}

// A pair is the usual scene: Alice on one node, Bob on another.
type pair struct {
	*world
	a, b       *node
	alice, bob *user
	da, db     *device
}

// newPair starts both nodes and unlocks both users.
func newPair(t *testing.T) *pair {
	w := newWorld(t)
	p := &pair{world: w, a: w.node("alpha"), b: w.node("bravo"), alice: w.user("Alice"), bob: w.user("Bob")}
	p.da, p.db = w.device(p.alice, p.a), w.device(p.bob, p.b)
	p.a.up()
	p.b.up()
	p.da.unlock()
	p.db.unlock()
	synctest.Wait()
	return p
}

func (p *pair) close() {
	for _, n := range p.nodes {
		if n.svc != nil {
			n.down()
		}
	}
}

// scene runs a test with two users in a bubble of fake time.
func scene(t *testing.T, do func(t *testing.T, p *pair)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		defer p.close()
		do(t, p)
	})
}

func (d *device) text(to *user, text string) chat.Message {
	d.node.w.t.Helper()
	m, err := d.session().Send(context.Background(), chat.Draft{To: with(to.id), Text: text})
	if err != nil {
		d.node.w.t.Fatalf("%s sends %q: %v", d.user.name, text, err)
	}
	return m
}

func (d *device) message(id chat.MessageID) chat.Message {
	d.node.w.t.Helper()
	m, err := d.session().Message(context.Background(), id)
	if err != nil {
		d.node.w.t.Fatalf("%s: message: %v", d.user.name, err)
	}
	return m
}

// with lists the messages of a device with another user, oldest first.
func (d *device) with(u *user) []chat.Message {
	d.node.w.t.Helper()
	s := d.session()
	ms, err := s.Messages(context.Background(), s.parts.Hist.ConvOf(with(u.id)), chat.MessageID{}, chat.MaxPage)
	if errors.Is(err, chat.ErrNotFound) {
		return nil
	}
	if err != nil {
		d.node.w.t.Fatal(err)
	}
	return ms
}

func texts(ms []chat.Message) (out []string) {
	for _, m := range ms {
		out = append(out, m.Text)
	}
	return out
}

func (d *device) wantTexts(u *user, want ...string) {
	d.node.w.t.Helper()
	if got := texts(d.with(u)); !slices.Equal(got, want) {
		d.node.w.t.Errorf("%s has %q with %s, want %q", d.user.name, got, u.name, want)
	}
}

func (d *device) wantState(id chat.MessageID, want chat.State) chat.Message {
	d.node.w.t.Helper()
	m := d.message(id)
	if m.State != want {
		d.node.w.t.Errorf("%s: state is %s (%+v), want %s", d.user.name, m.State, m.Reason, want)
	}
	return m
}

// count is how many bundles a node holds.
func (n *node) count() int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return len(n.held)
}

func readAll(t *testing.T, s *Session, id chat.MessageID) []byte {
	t.Helper()
	_, r, err := s.OpenFile(context.Background(), id)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	b, err := io.ReadAll(r)
	if err != nil {
		t.Fatal(err)
	}
	return b
}
