package mesh_test

import (
	"bytes"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"outrider/field-tests/halfduplex"
	"outrider/mesh"
	"outrider/mesh/blob"
	"outrider/mesh/identity"
	"outrider/mesh/meshtest"
	"outrider/mesh/reconcile"
)

// An ether is a channel for virtual time. By default it has 64 kb/s and loses a tenth of the frames.
type ether struct {
	t        *testing.T
	frame    int
	bps      int
	loss     float64
	chain    bool
	packet   bool
	patience time.Duration
	queue    time.Duration // the airtime that a radio holds; 0 is unlimited
	padding  int           // bytes that follow the secret in a grant

	configure func(*mesh.ShellConfig) // of each node; may be nil

	mu       sync.Mutex
	rand     *rand.Rand
	radios   []*radioNode
	medium   *halfduplex.Channel[[]byte]
	recorded [][]byte
	revoked  map[identity.NodeID]bool
}

// A radioNode is a shell with its medium and its trust.
type radioNode struct {
	*testNode
	urgentBytes int

	ether     *ether
	place     int
	events    *mesh.Subscription
	heard     chan []byte
	secrets   [][]byte
	away      bool
	confirmed []blob.Root
}

func secretOf(generation byte) []byte { return bytes.Repeat([]byte{0xa0 + generation}, 32) }

func newEther(t *testing.T) *ether {
	e := &ether{t: t, frame: 1400, bps: 64_000, loss: .1, patience: 30 * time.Minute, rand: rand.New(rand.NewPCG(1, 2)), revoked: map[identity.NodeID]bool{}}
	e.medium = halfduplex.New(halfduplex.Config[[]byte]{
		Rand: e.rand, InRange: e.inRange,
		After:      func(d time.Duration, do func()) { time.AfterFunc(d, func() { e.locked(do) }) },
		Conditions: e.conditions,
		Airtime:    func(_ int, frame []byte) time.Duration { return halfduplex.Airtime(len(frame)+42, e.bps, 0) },
		Receive:    func(_, to int, frame []byte) { e.radios[to].hear(frame) },
	})
	return e
}

func (e *ether) conditions() halfduplex.Conditions {
	return halfduplex.Conditions{Radios: len(e.radios), Loss: e.loss, QueueLimit: e.queue}
}

func (e *ether) inRange(from, to int) bool {
	a, b := e.radios[from], e.radios[to]
	return !a.away && !b.away && (!e.chain || max(a.place-b.place, b.place-a.place) == 1)
}

func (e *ether) locked(do func()) {
	e.mu.Lock()
	defer e.mu.Unlock()
	do()
}

func (e *ether) start(n byte) *radioNode {
	key := identity.PrivateKeyFromSeed([32]byte{n})
	r := &radioNode{ether: e, place: int(n), heard: make(chan []byte, 4096), secrets: [][]byte{secretOf(0)}}
	r.testNode = startNode(e.t, n, meshtest.NewStore(uint64(n)), func(c *mesh.ShellConfig) {
		c.Self = key.Public().NodeID()
		if e.configure != nil {
			e.configure(c)
		}
	})
	r.id, r.events = key.Public().NodeID(), r.Events()
	e.locked(func() { e.radios = append(e.radios, r) })
	var running sync.WaitGroup
	e.t.Cleanup(running.Wait)
	running.Go(func() {
		if err := r.ServeChannel(e.t.Context(), mesh.ChannelConfig{Medium: r, Trust: r, Key: key, FrameSize: e.frame, Overhead: 42, RateBps: uint64(e.bps), Packet: r.packetRadio()}); err != nil {
			e.t.Error(err)
		}
	})
	return r
}

func (r *radioNode) Send(frame []byte) error {
	e := r.ether
	e.mu.Lock()
	defer e.mu.Unlock()
	if len(frame) > e.frame {
		e.t.Errorf("frame of %d bytes", len(frame))
	}
	e.recorded = append(e.recorded, frame)
	e.medium.Send(slices.Index(e.radios, r), frame)
	return nil
}

func (r *radioNode) hear(frame []byte) {
	select {
	case r.heard <- frame:
	default:
	}
}

func (r *radioNode) Recv(ctx context.Context) ([]byte, time.Time, error) {
	select {
	case frame := <-r.heard:
		return frame, time.Now(), nil
	case <-ctx.Done():
		return nil, time.Time{}, ctx.Err()
	}
}

func (r *radioNode) Keys() (keys [][]byte) {
	r.ether.locked(func() { keys = slices.Clone(r.secrets) })
	return keys
}

func (r *radioNode) Admit(peer identity.NodeID, hello []byte) (until time.Time, err error) {
	r.ether.locked(func() {
		if r.ether.revoked[peer] || !bytes.Equal(hello, bytes.Repeat(peer[:], 15)) {
			err = errors.New("not admitted")
		}
	})
	return until, err
}

func (r *radioNode) Hello() []byte { return bytes.Repeat(r.id[:], 15) }
func (r *radioNode) Held() []byte  { return nil }

func (r *radioNode) Give(identity.NodeID, []byte) ([]byte, error) {
	return slices.Concat(r.Keys()[0], make([]byte, r.ether.padding)), nil
}

func (r *radioNode) Take(_ identity.NodeID, given []byte) error {
	secret := given[:len(secretOf(0))]
	r.ether.locked(func() {
		r.secrets = append(r.secrets, secret)
		slices.SortFunc(r.secrets, func(a, b []byte) int { return bytes.Compare(b, a) })
	})
	r.SetGeneration(1, reconcile.Salt(r.Keys()[0]))
	return nil
}

// onAir reports whether a recording of the channel contains some bytes.
func (e *ether) onAir(b []byte) (found bool) {
	e.locked(func() { found = bytes.Contains(bytes.Join(e.recorded, nil), b) })
	return found
}

// soon lets virtual time pass until something holds.
func (e *ether) soon(what string, ok func() bool) {
	e.t.Helper()
	start := time.Now()
	for ; !ok(); time.Sleep(250 * time.Millisecond) {
		if time.Since(start) > e.patience {
			e.t.Fatalf("never: %s", what)
		}
	}
	e.t.Logf("%s after %v", what, time.Since(start))
}
