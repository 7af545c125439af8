package sim

import (
	"encoding/binary"
	"fmt"
	"slices"
	"testing"
	"time"

	"outrider/mesh"
	"outrider/mesh/bundle"
	"outrider/mesh/cla"
	"outrider/mesh/identity"
	"outrider/mesh/overlay"
)

var wire = Medium{Class: cla.LAN, Rate: 12_500_000, Delay: time.Millisecond}

// A wired is a network of nodes on one wire, linked as nodes link themselves.
type wired struct {
	*World
	sent  map[string]int // frames by type
	count uint64
}

func newWired(t testing.TB, nodes int) *wired {
	c := &wired{World: NewWorld(1), sent: map[string]int{}}
	c.Hooks.Wrong = t.Errorf
	c.Hooks.Sent = func(_ *End, _ mesh.Send, frame []byte) { c.sent[mesh.FrameName(frame[0])]++ }
	disk := c.Rand("disk", 0)
	byID := map[identity.NodeID]*Node{}
	var peers []overlay.Peer
	for range nodes {
		n := c.AddNode()
		n.WriteTime = func() time.Duration { return time.Duration(1+disk.IntN(20)) * time.Millisecond }
		n.Boot(n.Config())
		byID[n.ID] = n
		peers = append(peers, overlay.Peer{ID: n.ID, On: []overlay.Place{1}})
	}
	linked := map[[2]int]bool{}
	for i, n := range c.Nodes {
		others := append(append([]overlay.Peer(nil), peers[:i]...), peers[i+1:]...)
		for _, id := range overlay.Choose(n.ID, others, overlay.Rings).Ask {
			pair := [2]int{min(i, byID[id].Index), max(i, byID[id].Index)}
			if !linked[pair] {
				linked[pair] = true
				c.Connect(n, byID[id], wire)
			}
		}
	}
	c.pass(time.Minute)
	return c
}

func (c *wired) pass(d time.Duration) {
	for end := c.Now() + d; c.Next(end); {
	}
}

// tell lets a node write a text for everybody and returns its size, with header
// and hop part.
func (c *wired) tell(t testing.TB, from *Node) (id bundle.ID, size int) {
	c.count++
	h := bundle.Header{Version: 1, Tag: identity.Tag{1}, Lifetime: time.Hour, Kind: bundle.KindMessage}
	binary.BigEndian.PutUint64(h.Commitment[:], c.count)
	b, err := bundle.New(h, make([]byte, 512), 0)
	if err != nil {
		t.Fatal(err)
	}
	id = from.Submit(b, nil, mesh.SubmitOptions{}, func(err error) {
		if err != nil {
			t.Errorf("submit: %v", err)
		}
	})
	return id, len(b.Payload) + len(b.Header.Raw()) + len(b.Hop.Append(nil))
}

// spread lets texts go to everybody, one after the other, and returns what one
// of them costs: bundles sent, bytes of all frames, and those bytes as a share of
// one copy for each node.
func (c *wired) spread(t testing.TB, texts int) (copies, bytes, percent float64) {
	whom := c.Rand("writers", int(c.count))
	before, least := c.Count.Bytes, 0
	clear(c.sent)
	for range texts {
		id, size := c.tell(t, c.Nodes[whom.IntN(len(c.Nodes))])
		least += size * len(c.Nodes)
		c.pass(10 * time.Second)
		for _, n := range c.Nodes {
			if !n.Store.Holds(id) {
				t.Fatalf("node %d has not got the text after 10 s", n.Index)
			}
		}
	}
	all := float64(c.Count.Bytes - before)
	return float64(c.sent["BUNDLE"]) / float64(texts), all / float64(texts), 100 * all / float64(least)
}

// What is for everybody reaches everybody at little more than one copy a node,
// from the first text on.
func TestOneCopyANode(t *testing.T) {
	c := newWired(t, 50)
	copies, bytes, percent := c.spread(t, 10)
	t.Logf("%.1f copies, %.0f B, %.0f %% of one copy a node: %v", copies, bytes, percent, c.sent)
	if copies > 1.05*50 || percent > 130 {
		t.Errorf("a text to 50 nodes takes %.1f copies and %.0f %% of their bytes", copies, percent)
	}
}

// The same holds in a room, where every node reads it.
func TestOneCopyANodeOfARoom(t *testing.T) {
	c := newWired(t, 50)
	for _, n := range c.Nodes {
		n.Step(mesh.Watched{Add: []identity.Tag{{1}}})
	}
	c.pass(time.Minute)
	c.spread(t, 1) // by which the nodes find their tree
	if copies, _, percent := c.spread(t, 10); copies > 1.05*50 || percent > 130 {
		t.Errorf("a text to 50 readers takes %.1f copies and %.0f %% of their bytes", copies, percent)
	}
}

// BenchmarkSpread states what a text of 512 bytes for everybody on one wire costs
// all nodes together.
func BenchmarkSpread(b *testing.B) {
	for _, nodes := range []int{50, 500} {
		b.Run(fmt.Sprintf("nodes=%d", nodes), func(b *testing.B) {
			c := newWired(b, nodes)
			var copies, bytes, percent float64
			for b.Loop() {
				n, air, share := c.spread(b, 10)
				copies, bytes, percent = copies+n, bytes+air, percent+share
			}
			b.ReportMetric(copies/float64(b.N), "copies")
			b.ReportMetric(bytes/float64(b.N), "air-B")
			b.ReportMetric(percent/float64(b.N), "%-of-one-copy-each")
		})
	}
}

// Nodes of the first release link to everybody and know no feature. They get what is for
// all, and cost by their own number: the others keep their tree.
func TestOldNodesBringNoOldCost(t *testing.T) {
	const nodes, texts = 40, 5
	cost := func(old int) float64 {
		c := newWired(t, nodes-old)
		isOld := func(n *Node) bool { return n.Index >= nodes-old }
		c.Hooks.Alter = func(e *End, _ mesh.Send, frame []byte) []byte {
			if mesh.FrameName(frame[0]) == "STATE" && (isOld(e.Node) || isOld(e.Peer.Node)) {
				_, n := binary.Uvarint(frame[4:]) // the features, with no heads before them
				frame = slices.Replace(frame, 4, 4+n, 0)
			}
			return frame
		}
		for range old {
			n := c.AddNode()
			n.Boot(n.Config())
			for _, other := range c.Nodes[:n.Index] {
				c.Connect(n, other, wire)
			}
		}
		c.pass(time.Minute)
		_, bytes, _ := c.spread(t, texts)
		return bytes
	}
	none, some, all := cost(0), cost(4), cost(nodes)
	t.Logf("a text for all: %.0f B among new nodes, %.0f B with 4 old ones, %.0f B among old ones", none, some, all)
	if some-none > (all-none)/4 { // they have a fifth of all links that can be
		t.Errorf("4 old nodes of %d raise the cost from %.0f B to %.0f B; all old it is %.0f B", nodes, none, some, all)
	}
}
