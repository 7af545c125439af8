package cascade

import (
	"context"
	"encoding/hex"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"outrider/media/cascade/internal/hop"
	"outrider/mesh/cla"
	"outrider/mesh/identity"
)

var examples = []struct {
	m   message
	hex string
}{
	{advert{3, 7, identity.NodeID{0xaa}, way{322, 64_000, 300 * time.Millisecond, []uint32{0xbb000000}}, []Topic{{1}}, time.Minute},
		"01 03 07 aa" + strings.Repeat("00", 31) + "c202 8005 ac02 01 bb000000 3c 0100000000000000"},
	{advert{index: 3, has: hasTopics}, "01 03 04 00"},
	{advert{index: 3}, "01 03 00"},
	{opening{8, identity.NodeID{0xaa}, 0x01020304, kind{Topic{1}, Voice, 300, true, false}, []short{1 << 56}},
		"02 08 aa" + strings.Repeat("00", 31) + "01020304 0100000000000000 12 ac02 0100000000000000"},
	{opening{9, identity.NodeID{0xaa}, 5, kind{Topic{1}, Control, 0, true, true}, []short{1 << 56}},
		"02 09 aa" + strings.Repeat("00", 31) + "00000005 0100000000000000 30 00 0100000000000000"},
	{aim{8, []short{1, 2}}, "03 08 0000000000000001 0000000000000002"},
	{control{9, 0x1234, []byte{0, 3, 5}}, "04 09 1234 000305"},
	{unknown{200}, "05 c801"},
	{doubt{1, 2, 3}, "06 0000000000000001 0000000000000002 03"},
}

func TestMessagesAreAsTheFormatSays(t *testing.T) {
	for _, e := range examples {
		raw := e.m.append(nil)
		if got := hex.EncodeToString(raw); got != strings.ReplaceAll(e.hex, " ", "") || !reflect.DeepEqual(parseMessage(raw), e.m) {
			t.Errorf("%+v is %s", e.m, got)
		}
	}
}

// A deafSide takes all and answers nothing.
type deafSide struct{ peer identity.NodeID }

func (d deafSide) Peer() identity.NodeID { return d.peer }
func (deafSide) Info() cla.Info          { return cla.Info{Class: cla.LAN, RateBps: maxRate} }
func (deafSide) Send([]byte) bool        { return true }
func (deafSide) Yield(int)               {}

// beside runs a bus in a topic, and gives f the means to speak as two neighbours.
func beside(t *testing.T, f func(b *Bus, say func(neighbour int, raw []byte))) {
	synctest.Test(t, func(t *testing.T) {
		b := New(Config{Self: identity.NodeID{1}})
		ctx, cancel := context.WithCancel(context.Background())
		defer cancel()
		go b.Run(ctx)
		_, _ = b.Join(Topic{1}, Handler{Frame: func(Frame) {}})
		_, first := b.Attach(deafSide{identity.NodeID{2}})
		_, second := b.Attach(deafSide{identity.NodeID{3}})
		links := [2]*link(b.links)
		f(b, func(neighbour int, raw []byte) {
			now := b.lock()
			defer b.flushAndUnlock(now)
			links[neighbour].state, links[neighbour].rate = hop.Up, maxRate
			links[neighbour].Message(now, raw)
			if b.changed && len(raw) < 100 {
				b.settle(now)
			}
		})
		first()
		second()
		time.Sleep(flowIdle + 3*time.Minute)
		b.mu.Lock()
		defer b.mu.Unlock()
		if s := b.flows; len(s.all)+len(s.keeping)+s.kept+len(b.table.in)+len(b.table.leaving)+len(b.viewing.viewers) != 0 {
			t.Errorf("left behind: %d flows, %d B kept, %d topics", len(s.all), s.kept, len(b.table.in))
		}
	})
}

func FuzzMessages(f *testing.F) {
	for i := range examples {
		f.Add(examples[0].m.append(nil), examples[3+i%2].m.append(nil), examples[i].m.append(nil), uint8(i))
	}
	f.Fuzz(func(t *testing.T, one, two, three []byte, who uint8) {
		parseWants(three)
		if m := parseMessage(three); m != nil && !reflect.DeepEqual(parseMessage(m.append(nil)), m) {
			t.Fatalf("%+v does not come back", m)
		}
		beside(t, func(_ *Bus, say func(int, []byte)) {
			for i, raw := range [][]byte{one, two, three, two, one, three} {
				say(int(who>>i&1), raw)
			}
		})
	})
}

func TestWhatANeighbourCanMakeUsKeepIsBounded(t *testing.T) {
	beside(t, func(b *Bus, say func(int, []byte)) {
		many := make([]short, 15)
		for i := range uint32(3 * maxFeeds) {
			node := identity.NodeID{9, byte(i), byte(i >> 8)}
			say(0, advert{uint64(i), 7, node, way{}, make([]Topic, MaxTopics), 0}.append(nil))
			say(0, opening{uint64(i) + hop.FirstLabel, node, i, kind{}, many}.append(nil))
			say(0, control{uint64(i) + hop.FirstLabel, 0, make([]byte, 2000)}.append(nil))
		}
		time.Sleep(time.Second)
		b.mu.Lock()
		defer b.mu.Unlock()
		if l := b.links[0]; len(l.routes) != maxNodes || len(b.flows.all) != maxFeeds || b.flows.kept > maxKept+keptCost || b.flows.kept < maxKept/2 {
			t.Errorf("%d routes, %d flows, %d B kept", len(l.routes), len(b.flows.all), b.flows.kept)
		}
	})
}

// Each neighbour says that the way leads through it, and hands back what it gets.
func TestAFrameDoesNotGoRound(t *testing.T) {
	beside(t, func(b *Bus, say func(int, []byte)) {
		far := []identity.NodeID{{7}, {8}}
		for n := range 2 {
			say(n, advert{0, 7, far[n], way{}, []Topic{{1}}, 0}.append(nil))
			say(n, opening{8, identity.NodeID{9}, 1, kind{topic: Topic{1}}, []short{shortOf(far[1-n])}}.append(nil))
		}
		for i := range 10 {
			say(i%2, control{8, 1, []byte("once")}.append(nil))
		}
		b.mu.Lock()
		defer b.mu.Unlock()
		if f := b.flows.all[flowID{9 << 56, 1}]; len(f.kept) != 1 {
			t.Errorf("passed on %d times", len(f.kept))
		}
	})
}
