package users_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"outrider/field-tests/wait"
	"outrider/mesh"
	"outrider/mesh/cla"
	"outrider/mesh/cla/memcla"
	"outrider/mesh/envelope"
	"outrider/mesh/envelope/secret"
	"outrider/mesh/identity"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/users"
	"outrider/node/internal/admin/status"
	"outrider/node/mail"
	"outrider/store"
	"outrider/store/storetest"
	"outrider/store/vault"
)

// A diskNode runs chat with the real store, vault and mesh agent on a disk that can lose power.
type diskNode struct {
	chat.Accounts
	users.FakeHost
	svc     *users.Service
	session *users.Session
	dir     string
	disk    *storetest.Disk
	store   *store.Store
	agent   *mesh.Shell
	stop    func()
	onTrial bool               // the store has no journal
	adapt   func(*chat.Config) // if set, it changes the configuration at each start

	writesLeft atomic.Int64 // negative once the power has failed
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

type diskVault struct{ *vault.Vault }

func (v diskVault) Get(id [16]byte) ([]byte, error) {
	value, err := v.Vault.Get(id)
	if errors.Is(err, vault.ErrNotFound) {
		return nil, secret.ErrNone
	}
	return value, err
}

func (d *diskNode) OpenVault(_ identity.UserID, kek [32]byte) (chat.Vault, error) {
	o := vault.Options{FS: d.disk}
	v, err := o.Open("/vault", kek)
	if errors.Is(err, vault.ErrNotFound) {
		v, err = o.Create("/vault", kek)
	}
	return diskVault{v}, err
}

func (*diskNode) Judge([]byte) mesh.Verdict { return mesh.Verdict{Code: mesh.VerdictAccept} }

func (d *diskNode) start(disk *storetest.Disk) {
	cfg, log := d.Config, slog.New(slog.DiscardHandler)
	d.disk = disk
	d.writesLeft.Store(1 << 40)
	disk.OnOp = func(_, _ string) error {
		if d.writesLeft.Add(-1) < 0 {
			return storetest.ErrPower
		}
		return nil
	}
	d.store = must(store.Open(d.dir, store.Options{FS: disk}))
	must(0, d.store.StartStaging())
	if !d.onTrial {
		must(0, d.store.StartJournal())
	}
	d.agent = mesh.NewShell(mesh.ShellConfig{Self: cfg.Self, Store: must(mail.ForAgent(d.store, time.Time{})), Judge: d, Log: log})
	post := mail.New(mail.Deps{
		Agent: d.agent, Chat: func(ev chat.Event) { d.svc.Handle(ev) }, Wake: func() {}, Contact: func(identity.NodeID, bool) {},
		Core: func() (bool, time.Time) { return false, time.Time{} }, Now: time.Now, Log: log,
		Contacts: func(context.Context) ([]status.Contact, error) { return nil, nil },
	})
	cfg.Store, cfg.Blobs = mail.ForChat(d.store)
	cfg.Agent, cfg.Accounts = post, d
	if d.adapt != nil {
		d.adapt(&cfg)
	}
	d.svc = users.New(cfg)
	ctx, cancel := context.WithCancel(context.Background())
	events := d.agent.Events()
	var running sync.WaitGroup
	running.Go(func() { must(0, d.agent.Run(ctx)) })
	running.Go(func() { _ = post.Run(ctx, events) }) // it may see the agent stop first
	running.Go(func() { must(0, d.svc.Run(ctx)) })
	d.stop = func() {
		cancel()
		running.Wait()
		must(0, d.store.Close())
	}
	d.session = must(d.svc.UnlockKeys(ctx, d.User, d.Keys))
}

type diskPair struct {
	t          *testing.T
	alice, bob *diskNode
	keysUsed   map[envelope.Ref]bool // by Alice's accepted messages
}

func newDiskPair(t *testing.T) *diskPair { return startDiskPair(t, false) }

func startDiskPair(t *testing.T, onTrial bool) *diskPair {
	hosts := users.FakeHosts(t, "Alice", "Bob")
	node := func(h users.FakeHost) *diskNode {
		return &diskNode{Accounts: h.Config.Accounts, FakeHost: h, dir: t.TempDir(), onTrial: onTrial}
	}
	p := &diskPair{t: t, alice: node(hosts[0]), bob: node(hosts[1]), keysUsed: map[envelope.Ref]bool{}}
	for _, d := range []*diskNode{p.alice, p.bob} {
		d.start(storetest.NewDisk())
		t.Cleanup(func() { d.stop() })
		p.await("prekeys", func() bool { return len(d.Config.Roster.Devices(d.User)[0].Prekeys) > 0 })
		must(d.session.Conversations(t.Context())) // waits for the login's writes
	}
	p.link()
	return p
}

func (p *diskPair) link() {
	a, b := memcla.Pipe(p.alice.Config.Self, p.bob.Config.Self, 1, memcla.Options{Class: cla.LAN})
	go p.alice.agent.AddLink(context.Background(), a) // until either agent stops
	go p.bob.agent.AddLink(context.Background(), b)
}

func (p *diskPair) powerFailed() bool {
	return p.alice.writesLeft.Load() < 0 || p.bob.writesLeft.Load() < 0
}

// await waits for a condition or a power failure.
func (p *diskPair) await(what string, done func() bool) {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.t.Context(), time.Minute)
	defer cancel()
	if err := wait.Poll(ctx, what, func() (bool, error) { return p.powerFailed() || done(), nil }); err != nil {
		p.t.Fatal(err)
	}
}

// send sends a text from Alice, or a live position for an empty one. If that is accepted, it
// checks that the key is fresh and waits for the delivery.
func (p *diskPair) send(text string) (m chat.Message, accepted bool) {
	p.t.Helper()
	s := p.alice.session
	if p.powerFailed() {
		return m, false
	}
	var err error
	if text == "" {
		m, err = s.SendLocation(p.t.Context(), chat.LocationDraft{To: identity.With(p.bob.User), Location: chat.Location{Lat: 48, Lon: 11, Live: true}})
	} else {
		m, err = s.Send(p.t.Context(), chat.Draft{To: identity.With(p.bob.User), Text: text})
	}
	if err != nil {
		if !p.powerFailed() {
			p.t.Fatal(err)
		}
		return m, false
	}
	key := users.KeyOfMessage(s, m.ID)
	if p.keysUsed[key] {
		p.t.Errorf("key %v was used twice", key)
	}
	p.keysUsed[key] = true
	p.await("the delivery of "+text, func() bool {
		now, _ := s.Message(p.t.Context(), m.ID)
		return now.State == chat.StateDelivered
	})
	return m, true
}

// shows counts the messages with a text in the node's only conversation.
func (d *diskNode) shows(text string) int {
	convs, _ := d.session.Conversations(context.Background()) // a power failure may lock the user
	if len(convs) == 0 {
		return 0
	}
	all, _ := d.session.Messages(context.Background(), convs[0].ID, chat.MessageID{}, chat.MaxPage)
	return len(slices.DeleteFunc(all, func(m chat.Message) bool { return m.Text != text }))
}

// cutPower plays a conversation in which the victim's power fails after some writes, or else at
// the end. It reports whether the conversation ended first.
func (p *diskPair) cutPower(victim *diskNode, writes int) (ended bool) {
	victim.writesLeft.Store(int64(writes))
	s := p.alice.session
	_, accepted := p.send("hold the bridge")
	p.send("")
	m, recalled := p.send("wrong order")
	if recalled {
		_, err := s.Recall(p.t.Context(), m.ID)
		recalled = err == nil
	}
	p.await("the recall", func() bool { return p.bob.shows("wrong order") == 0 })
	p.send("")
	p.send("")

	ended = victim.writesLeft.Swap(-1) >= 0
	victim.stop()
	victim.start(victim.disk.PowerCut(rand.New(rand.NewPCG(uint64(writes), 1))))
	p.link()
	p.send("")
	p.send("after the power cut")
	sent := p.alice.shows("hold the bridge")
	if accepted && sent != 1 {
		p.t.Errorf("Alice has the accepted text %d times, want once", sent)
	}
	p.await("Bob to have the text as often as Alice", func() bool { return p.bob.shows("hold the bridge") == sent })
	if recalled {
		p.await("the recall to hold", func() bool { return p.alice.shows("wrong order")+p.bob.shows("wrong order") == 0 })
	}
	return ended
}

func TestPowerCutAtEveryWriteOfAConversation(t *testing.T) {
	stride := 1
	if testing.Short() {
		stride = 13
	}
	cutConversations(t, stride, false)
}

// Without a journal most writes are pages of the vault, whose own tests cut each of them.
func TestPowerCutsOfAConversationDuringATrial(t *testing.T) {
	stride := 7
	if testing.Short() {
		stride = 47
	}
	cutConversations(t, stride, true)
}

func cutConversations(t *testing.T, stride int, onTrial bool) {
	for i, role := range []string{"sender", "recipient"} {
		for writes, ended := 0, false; !ended; writes += stride {
			ended = true
			t.Run(fmt.Sprint(role, " ", writes), func(t *testing.T) {
				p := startDiskPair(t, onTrial)
				ended = p.cutPower([]*diskNode{p.alice, p.bob}[i], writes)
			})
		}
	}
}

func TestSyncsOfATextAndOfAPosition(t *testing.T) {
	const rounds, opsPerSync = 10, 2 // a write and a sync, on the store's or the vault's files
	p := newDiskPair(t)
	p.send("")
	p.send("hello")
	for _, c := range []struct {
		name, text string
		syncs      int
	}{{"positions", "", 0}, {"texts", "all quiet", 2}} {
		before := map[*diskNode]int{p.alice: p.alice.disk.Changes(), p.bob: p.bob.disk.Changes()}
		for range rounds {
			p.send(c.text)
		}
		for d, n := range before {
			const background = 3 // the first tick's work, and the mesh's cursors
			if got, want := (d.disk.Changes()-n)/opsPerSync, rounds*c.syncs+background; got > want {
				t.Errorf("%s: syncs for %d %s = %d, want at most %d", d.Name, rounds, c.name, got, want)
			}
		}
	}
}
