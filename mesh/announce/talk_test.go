package announce

import (
	"bytes"
	"slices"
	"testing"
	"time"

	"outrider/field-tests/tier"
	"outrider/mesh/identity"
)

// A party is nodes on one wire in virtual time.
type party struct {
	now   time.Time
	nodes []*guest
	tape  [][]byte // all that a stranger could record
	bytes int
}

type guest struct {
	*talker
	keys  [][]byte
	found map[identity.NodeID]time.Time
	live  map[identity.NodeID]bool // in contact
	spoke []time.Time
}

func secret(n byte) []byte { return bytes.Repeat([]byte{n}, 32) }

func (p *party) add(n int, keys ...[]byte) *guest {
	g := &guest{keys: keys, found: map[identity.NodeID]time.Time{}, live: map[identity.NodeID]bool{}}
	g.talker = newTalker(Config{
		Self: identity.NodeID{byte(n), 1}, MeshPort: 7411, GossipPort: 7410, Pace: 10 * time.Second,
		Keys:   func() [][]byte { return g.keys },
		Known:  func(id identity.NodeID) bool { return g.live[id] },
		Around: func() int { return len(g.live) },
	})
	p.nodes = append(p.nodes, g)
	return g
}

// run lets so much time pass; what is said reaches everybody else at once.
func (p *party) run(t *testing.T, d time.Duration) {
	t.Helper()
	for end := p.now.Add(d); p.now.Before(end); p.now = p.now.Add(100 * time.Millisecond) {
		for _, g := range p.nodes {
			if !g.due(p.now) {
				continue
			}
			g.spoke = append(g.spoke, p.now)
			packet, err := g.nextPacket(p.now, g.key(p.now))
			if err != nil {
				t.Fatal(err)
			}
			p.tape, p.bytes = append(p.tape, packet), p.bytes+len(packet)+42
			p.play(packet, g)
		}
	}
}

func (p *party) play(packet []byte, by *guest) {
	for _, g := range p.nodes {
		if s, ok := g.hear(p.now, "", packet); g != by && ok && g.found[s.node].IsZero() {
			g.found[s.node] = p.now
		}
	}
}

// meet is what follows a sighting: from then on both are in contact.
func meet(a, b *guest) { a.live[b.self], b.live[a.self] = true, true }

func start() time.Time { return time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC) }

func TestNeighboursFindEachOther(t *testing.T) {
	p := &party{now: start()}
	a, b := p.add(1, secret(1)), p.add(2, secret(1))
	stranger := p.add(3, secret(9))
	p.run(t, 3*time.Second)
	if a.found[b.self].IsZero() && b.found[a.self].IsZero() {
		t.Error("two nodes that are alone do not meet within 3 s")
	}
	if len(stranger.found) > 0 || !a.found[stranger.self].IsZero() {
		t.Error("another network's node was found")
	}
	meet(a, b)
	p.run(t, 10*time.Minute)
	late := p.add(4, secret(1))
	began := p.now
	p.run(t, 40*time.Second)
	for _, old := range []*guest{a, b} {
		if late.found[old.self].IsZero() && old.found[late.self].IsZero() {
			t.Errorf("a node that comes late does not meet %x", old.self[:1])
		}
	}
	t.Logf("who comes late to two finds the first after %v", late.found[a.self].Sub(began))
}

// A link from before a revocation, or a node that was away: it knows an older
// secret only.
func TestOlderSecretsAreUnderstood(t *testing.T) {
	for _, missed := range []int{1, 2, 15} {
		p := &party{now: start()}
		var all [][]byte
		for n := range 16 {
			all = append(all, secret(byte(16-n)))
		}
		a, b := p.add(1, all...), p.add(2, all...)
		meet(a, b)
		old := p.add(3, all[missed:]...)
		began := p.now
		p.run(t, time.Minute)
		if old.found[a.self].IsZero() && old.found[b.self].IsZero() {
			t.Errorf("%d generations behind, nobody is found", missed)
		}
		t.Logf("%d generations behind: %v", missed, old.found[a.self].Sub(began))
	}
}

// What a stranger records has one length and nothing that comes twice: not from
// one node, not from one network, not in one place of the packet.
func TestStrangersSeeRandomBytes(t *testing.T) {
	p := &party{now: start()}
	for n := range 4 {
		p.add(n, secret(byte(1+n/2)))
	}
	p.run(t, 2*time.Hour)
	if len(p.tape) < 1000 {
		t.Fatalf("%d announcements only", len(p.tape))
	}
	const piece = 8
	seen := map[string]bool{}
	var counts [packetSize][256]int
	for _, b := range p.tape {
		if len(b) != packetSize {
			t.Fatalf("a packet of %d bytes", len(b))
		}
		for i := range b {
			counts[i][b[i]]++
			if i+piece <= len(b) {
				if seen[string(b[i:i+piece])] {
					t.Fatalf("%x comes twice", b[i:i+piece])
				}
				seen[string(b[i:i+piece])] = true
			}
		}
	}
	for i := range counts {
		if most := slices.Max(counts[i][:]); most > len(p.tape)/256*4+30 {
			t.Errorf("byte %d has one value %d times in %d packets", i, most, len(p.tape))
		}
	}
}

// Recordings are played to nodes that never heard them, at another place or
// another time: nobody is found, and nobody speaks otherwise than in silence.
func TestRecordingsGetNoReaction(t *testing.T) {
	p := &party{now: start()}
	a, b := p.add(1, secret(2), secret(1)), p.add(2, secret(2), secret(1))
	p.add(3, secret(1))
	p.run(t, 5*time.Minute)

	for _, later := range []time.Duration{0, time.Hour, 30 * 24 * time.Hour} {
		there := &party{now: p.now.Add(later)}
		c, d := there.add(4, secret(2), secret(1)), there.add(5, secret(2), secret(1))
		meet(c, d)
		restarted := there.add(1, secret(2), secret(1)) // the same node without its memory
		restarted.live[c.self] = true
		there.run(t, time.Minute)
		for _, g := range there.nodes {
			clear(g.found)
		}
		var next []time.Time
		for _, g := range there.nodes {
			next = append(next, g.next)
		}
		for range 3 {
			for _, packet := range p.tape {
				there.play(packet, nil)
			}
		}
		for i, g := range there.nodes {
			if len(g.found) > 0 {
				t.Errorf("%v later a recording is believed", later)
			}
			if !g.next.Equal(next[i]) || g.due(there.now) && there.now.Before(next[i]) {
				t.Errorf("%v later a recording makes a node speak", later)
			}
		}
	}
	if a.found[b.self].IsZero() {
		t.Error("the recorded ones did not meet")
	}
}

// The wire carries about as much with ten neighbours as with two, and none says more
// where there are a hundred. Who comes late is still found soon.
func TestAnnouncementsAreModest(t *testing.T) {
	tier.Slow(t)
	for _, n := range []int{2, 10, 100} {
		p := &party{now: start()}
		for i := range n {
			p.add(i, secret(1))
		}
		for _, a := range p.nodes {
			for _, b := range p.nodes {
				if a != b {
					meet(a, b)
				}
			}
		}
		p.run(t, time.Minute)
		p.bytes = 0
		p.run(t, time.Hour)
		t.Logf("%d neighbours in contact: %d bytes in an hour", n, p.bytes)
		if p.bytes > max(70_000, n*6_000) {
			t.Errorf("%d neighbours put %d bytes in an hour on the wire", n, p.bytes)
		}
		late := p.add(200, secret(1))
		p.run(t, 2*time.Minute)
		if len(late.found) == 0 {
			t.Errorf("who comes late to %d neighbours finds nobody within two minutes", n)
		}
	}
}

// Most of the network is in contact and on other wires. Who comes to one with few nodes
// is found all the same.
func TestFewOnTheWire(t *testing.T) {
	p := &party{now: start()}
	for n := range 3 {
		g := p.add(n, secret(1))
		for i := range 3000 {
			g.live[identity.NodeID{9, byte(i >> 8), byte(i)}] = true
		}
	}
	p.run(t, time.Hour)
	late := p.add(4, secret(1))
	p.run(t, 5*time.Minute)
	if len(late.found) == 0 {
		t.Error("it finds nobody within five minutes")
	}
}

func FuzzHear(f *testing.F) {
	b, err := seal(secret(1), announcement{node: identity.NodeID{7}, mesh: 7411})
	if err != nil {
		f.Fatal(err)
	}
	f.Add(b)
	f.Add([]byte("rubbish"))
	f.Fuzz(func(t *testing.T, packet []byte) {
		p := &party{now: start()}
		g := p.add(1, secret(1))
		if _, ok := g.hear(p.now, "", packet); ok {
			t.Fatal("who has not heard us is believed")
		}
		if got, _, ok := open([][]byte{secret(1)}, packet); ok && got.node != (identity.NodeID{7}) {
			t.Fatalf("a forged announcement opens: %x", packet)
		}
	})
}

func TestACloneIsNoticedAndARecordingIsNot(t *testing.T) {
	p := &party{now: start()}
	a := p.add(1, secret(1))
	for range 3 {
		p.run(t, 15*time.Minute)
		for _, packet := range p.tape {
			p.play(packet, nil)
		}
	}
	if len(a.found) > 0 {
		t.Fatal("its own packets count as a clone")
	}
	b := p.add(1, secret(1))
	p.run(t, time.Minute)
	if a.found[a.self].IsZero() || b.found[a.self].IsZero() {
		t.Error("the clones have not noticed each other")
	}
}
