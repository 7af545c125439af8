package gateway

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"outrider/mesh"
	"outrider/mesh/bundle"
	"outrider/mesh/cla/memcla"
	"outrider/mesh/identity"
	"outrider/mesh/memstore"
)

var (
	firstSecret  = identity.NetworkSecret{Generation: 1, Secret: [32]byte{1}}
	secondSecret = identity.NetworkSecret{Generation: 2, Secret: [32]byte{2}}
)

// A testNode is a real agent and service. It stands in for their roster and backhaul.
type testNode struct {
	*Service
	t    *testing.T
	stop func()

	mu      sync.Mutex
	link    Link
	secrets []identity.NetworkSecret
	revoked identity.NodeID
	changed chan struct{}
}

type noJudge struct{}

func (noJudge) Judge([]byte) mesh.Verdict { return mesh.Verdict{} }

func newKey(t testing.TB) identity.PrivateKey {
	key, err := identity.NewPrivateKey()
	if err != nil {
		t.Fatal(err)
	}
	return key
}

func newNode(t *testing.T, gateway bool, tags ...identity.Tag) *testNode {
	n := &testNode{t: t, link: Link{Up: true}, secrets: []identity.NetworkSecret{firstSecret}, changed: make(chan struct{})}
	key, log := newKey(t), slog.New(slog.DiscardHandler)
	agent := mesh.NewShell(mesh.ShellConfig{Self: identity.NodeID(key.Public()), Store: memstore.New(1), Judge: noJudge{}, Log: log})
	background(t, func(ctx context.Context) { _ = agent.Run(ctx) })
	agent.Watch(tags, nil)
	n.start(Deps{
		Key: key, Preset: identity.PresetStandard, Agent: agent, Trust: n, Now: time.Now, Wake: func() {}, Changed: func() {}, Log: log,
		Secrets: func() []identity.NetworkSecret { return locked(n, &n.secrets) },
		Member:  func(id identity.NodeID) bool { return id != locked(n, &n.revoked) },
		Roster:  func() <-chan struct{} { return locked(n, &n.changed) },
	}, gateway)
	return n
}

func (n *testNode) start(d Deps, gateway bool) {
	var b Backhaul
	if gateway {
		b = n
	}
	s := New(d)
	n.Service = s
	n.stop = background(n.t, func(ctx context.Context) { _ = s.Run(ctx, b) })
	s.Await(n.t.Context())
}

func background(t *testing.T, runs ...func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var all sync.WaitGroup
	for _, run := range runs {
		all.Go(func() { run(ctx) })
	}
	stop = func() { cancel(); all.Wait() }
	t.Cleanup(stop)
	return stop
}

func locked[T any](n *testNode, v *T) T {
	n.mu.Lock()
	defer n.mu.Unlock()
	return *v
}

func (n *testNode) change(f func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	f()
	close(n.changed)
	n.changed = make(chan struct{})
}

func (n *testNode) Link() Link {
	l := locked(n, &n.link)
	if l.Up {
		l.Reached = time.Now()
	}
	return l
}

func (n *testNode) Changed() <-chan struct{} { return locked(n, &n.changed) }

func (*testNode) Progressed() <-chan struct{} { return nil }

func (*testNode) Waiting() int  { return 0 }
func (*testNode) Hello() []byte { return []byte{1} }
func (*testNode) Held() []byte  { return []byte{1} }

func (n *testNode) Admit(peer identity.NodeID, _ []byte) (until time.Time, err error) {
	if peer == locked(n, &n.revoked) {
		err = errors.New("revoked")
	}
	return until, err
}

// Give pads the secret to the largest size of a hand-over.
func (n *testNode) Give(identity.NodeID, []byte) ([]byte, error) {
	return bytes.Repeat(locked(n, &n.secrets)[0].Secret[:], 256), nil
}

func (n *testNode) Take(_ identity.NodeID, given []byte) error {
	n.change(func() { n.secrets = []identity.NetworkSecret{{Generation: 2, Secret: [32]byte(given)}, firstSecret} })
	return nil
}

func join(a, b *testNode) (cut func()) {
	la, lb := memcla.Pipe(a.self, b.self, 1, memcla.Options{})
	x, y := a.d.Agent, b.d.Agent
	return background(a.t, func(ctx context.Context) { _ = x.AddLink(ctx, la) }, func(ctx context.Context) { _ = y.AddLink(ctx, lb) })
}

// pass lets virtual time go by.
func pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func someTags(kind byte, n int) (tags []identity.Tag) {
	for i := range n {
		tags = append(tags, identity.Tag{kind, byte(i), byte(i >> 8)})
	}
	return tags
}

// fetches counts the tags that a gateway reads at the core.
func (n *testNode) fetches(tags []identity.Tag) int {
	ours, _ := n.Plan().Mailboxes(n.d.Agent.Served())
	return len(slices.DeleteFunc(ours, func(t identity.Tag) bool { return !slices.Contains(tags, t) }))
}

// arrivals counts the bundles that the node has ever stored.
func (n *testNode) arrivals() uint64 {
	_, now, _ := n.d.Agent.Arrivals()
	return now
}

func (n *testNode) holds(id bundle.ID) bool {
	return n.d.Agent.Standings([]bundle.ID{id})[0].State == mesh.StateHeld
}
