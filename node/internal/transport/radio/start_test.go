package radio

import (
	"bytes"
	"log/slog"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"outrider/field-tests/tier"
	"outrider/mesh"
	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/mesh/memstore"
	"outrider/node/internal/base/sleep"
)

// The sizes of a member's certificate chain, and of the payload of a short text to a room.
const chainSize, textSize = 406, 200

// trustAll admits every node.
type trustAll struct{}

func (trustAll) Keys() [][]byte                                   { return [][]byte{newKey} }
func (trustAll) Hello() []byte                                    { return bytes.Repeat([]byte{1}, chainSize) }
func (trustAll) Admit(identity.NodeID, []byte) (time.Time, error) { return time.Time{}, nil }
func (trustAll) Held() []byte                                     { return nil }
func (trustAll) Give(identity.NodeID, []byte) ([]byte, error)     { return nil, nil }
func (trustAll) Take(identity.NodeID, []byte) error               { return nil }

// addAgent starts a node that runs the real broadcast link as soon as its probes allow.
func (a *air) addAgent(always bool) (*mesh.Shell, *memstore.Store) {
	ctx := a.t.Context()
	key := identity.PrivateKeyFromSeed([32]byte{byte(len(a.hosts)), byte(rand.Uint32())})
	id, store := key.Public().NodeID(), memstore.New(1)
	h := a.add(func(c *Config) { c.Self, c.Always = Short(id), always })
	agent := mesh.NewShell(mesh.ShellConfig{Self: id, Store: store, Blind: true, Log: slog.New(slog.DiscardHandler)})
	a.running.Go(func() { _ = agent.Run(ctx) })
	a.running.Go(func() {
		for !onChannel(h) {
			sleep.For(ctx, 100*time.Millisecond)
			if ctx.Err() != nil {
				return
			}
		}
		ch := h.Channels()[0]
		err := agent.ServeChannel(ctx, mesh.ChannelConfig{
			Medium: ch, Fallback: ch, FrameSize: ch.FrameSize, Overhead: Overhead, RateBps: ch.RateBps, Key: key, Trust: trustAll{},
			Contact: func(peer identity.NodeID, up bool) { ch.Contact(Short(peer), up) },
		})
		if err != nil {
			a.t.Error(err)
		}
	})
	return agent, store
}

// reportMembership sends the two IGMP reports with which Linux joins the probes' group.
func (h *host) reportMembership() {
	report := func() { h.air.set(func() { h.enqueue(outgoing{data: make([]byte, 12), to: addrOf(200)}) }) }
	if rand.N(4) == 0 { // it races with the first beacons
		report()
	} else {
		time.AfterFunc(10*time.Millisecond, report)
	}
	time.AfterFunc(rand.N(time.Second), report)
}

// firstFlash switches five nodes on, and returns when all have a FLASH that one writes after a delay.
func (a *air) firstFlash(t *testing.T, delay time.Duration, always bool) (took time.Duration) {
	a.during(t, func(t *testing.T) {
		var agents []*mesh.Shell
		var stores []*memstore.Store
		stagger := time.Millisecond + rand.N(400*time.Millisecond)
		for range 5 {
			agent, store := a.addAgent(always)
			a.hosts[len(a.hosts)-1].reportMembership()
			agents, stores = append(agents, agent), append(stores, store)
			time.Sleep(rand.N(stagger))
		}
		time.Sleep(delay)
		header := bundle.Header{Version: 1, Tag: identity.Tag{9}, Precedence: bundle.Flash, Lifetime: time.Hour, Kind: bundle.KindMessage}
		flash, err := bundle.New(header, make([]byte, textSize), 0)
		if err == nil {
			err = agents[rand.N(len(agents))].Submit(t.Context(), flash, mesh.SubmitOptions{})
		}
		if err != nil {
			t.Fatal(err)
		}
		took = a.await("the FLASH", 15*time.Minute, func(h *host) bool { return stores[h.index].Holds(flash.ID()) })
	})
	return took
}

func TestTheFirstFlashOnASlowRadio(t *testing.T) {
	tier.Sweep(t)
	for name, c := range map[string]struct {
		delay  time.Duration
		always bool
		queue  time.Duration
	}{
		"at power-on":       {},
		"long queues":       {queue: 20 * time.Second},
		"broadcast on":      {always: true},
		"during the hellos": {delay: 15 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			var took []time.Duration
			for range 200 {
				a := keyedRadio(2400, 300*time.Millisecond, .1)
				a.queueLimit = max(c.queue, 2*time.Second) // by default less than a hello and a FLASH
				took = append(took, a.firstFlash(t, c.delay, c.always).Round(time.Second))
			}
			slices.Sort(took)
			timely, _ := slices.BinarySearch(took, 46*time.Second)
			t.Logf("%d %% within 45 s; median %v, p95 %v, slowest %v", timely/2, took[100], took[189], took[199])
			if timely < 172 { // 94 to 99 % are; chance takes that below 86 % less than once in 50,000 runs
				t.Errorf("%d of 200 starts deliver within 45 s, want at least 172", timely)
			}
		})
	}
}
