package mesh_test

import (
	"testing"
	"time"

	"outrider/mesh"
	"outrider/mesh/bundle"
	"outrider/mesh/cla"
)

// A platoon is nodes that all hear each other, and have found their tree.
type platoon struct {
	*rig
	told uint64
}

func newPlatoon(t *testing.T, nodes int, class cla.Class) *platoon {
	p := &platoon{rig: newRig(t)}
	for i := range nodes {
		x := p.node(byte(i+1), nil)
		for _, y := range p.nodes[:i] {
			p.connect(x, y, class)
		}
	}
	for range 3 {
		p.tell(bundle.Routine)
		p.advance(3 * time.Minute)
	}
	return p
}

// tell lets the first node write a text for somebody who is away.
func (p *platoon) tell(prec bundle.Precedence) (bundle.Bundle, bundle.PurgeKey) {
	p.told++
	b, key := makeBundle(p.t, tagOf(7), p.told, 400, prec)
	p.nodes[0].submitOnly(b, mesh.SubmitOptions{})
	p.run()
	return b, key
}

// sent counts the frames of a kind that all have sent.
func (p *platoon) sent(kind string) (n int) {
	for _, x := range p.nodes {
		n += x.sentFrames(kind)
	}
	return n
}

func (p *platoon) all(id bundle.ID, state string) bool {
	for _, x := range p.nodes {
		if x.state(id) != state {
			return false
		}
	}
	return true
}

// cutTree silences the link over which the last node gets what the first writes.
func (p *platoon) cutTree() {
	last, cuts := p.nodes[len(p.nodes)-1], 0
	for _, x := range p.nodes {
		for _, e := range x.peers {
			if e.node == last {
				e.pass = func(kind string) bool {
					if kind == "BUNDLE" && cuts == 0 {
						e.mute, cuts = true, 1
					}
					return true
				}
			}
		}
	}
	p.tell(bundle.Routine)
	p.advance(3 * time.Minute)
	if cuts == 0 {
		p.t.Fatal("the last node got no text")
	}
}

// On a radio a purge record costs one copy a node and no offer.
func TestPurgeRecordsAreNotOffered(t *testing.T) {
	p := newPlatoon(t, 6, cla.Radio)
	b, key := p.tell(bundle.Routine)
	p.advance(3 * time.Minute)
	offers := p.sent("OFFER")
	if err := p.nodes[3].purge(bundle.NewPurgeRecord(b, key)); err != nil {
		t.Fatal(err)
	}
	p.advance(3 * time.Minute)
	if copies, offers := p.sent("PURGE"), p.sent("OFFER")-offers; copies != 5 || offers != 0 || !p.all(b.ID(), "purged") {
		t.Errorf("%d copies and %d offers for 5 nodes, purged everywhere: %v", copies, offers, p.all(b.ID(), "purged"))
	}
}

// What the tree misses on a radio comes over another link: the sooner, the more urgent.
func TestRadioMendsItsTreeInTime(t *testing.T) {
	for prec, within := range map[bundle.Precedence]time.Duration{bundle.Flash: 0, bundle.Immediate: time.Second, bundle.Routine: 16 * time.Second} {
		p := newPlatoon(t, 6, cla.Radio)
		p.cutTree()
		b, _ := p.tell(prec)
		if p.advance(within); !p.all(b.ID(), "held") {
			t.Errorf("%v is not everywhere after %v", prec, within)
		}
	}
	p := newPlatoon(t, 6, cla.Radio)
	b, key := p.tell(bundle.Routine)
	p.cutTree()
	if err := p.nodes[0].purge(bundle.NewPurgeRecord(b, key)); err != nil {
		t.Fatal(err)
	}
	if p.advance(2 * time.Minute); !p.all(b.ID(), "purged") {
		t.Error("a purge record is not everywhere after 2 minutes")
	}
}

// A neighbour that declines a large bundle stays in the tree of the small ones.
func TestDeclinedReplicaLeavesTheTreeWhole(t *testing.T) {
	r := newRig(t)
	a, b := r.node(1, nil), r.node(2, nil)
	b.watch(tagOf(9))
	r.connect(a, b, cla.Radio)
	a.submitOnly(msg(t, 1, 600, bundle.Routine), mesh.SubmitOptions{})
	r.advance(3 * time.Minute)
	large := msg(t, 2, 9000, bundle.Routine)
	b.submitOnly(large, mesh.SubmitOptions{Budget: 1})
	r.run()
	a.submitOnly(large, mesh.SubmitOptions{})
	r.run()
	small, _ := makeBundle(t, tagOf(7), 3, 600, bundle.Routine)
	a.submitOnly(small, mesh.SubmitOptions{})
	if r.run(); b.state(small.ID()) != "held" {
		t.Error("a text is not pushed any more")
	}
}

// While mail flows, a query for a reader who is away costs little more than the tree.
// It still gets round neighbours in the tree who keep it back.
func TestQueriesSpareLinksOffTheTree(t *testing.T) {
	const nodes, links = 12, 12 * 11
	p := newPlatoon(t, nodes, cla.Radio)
	x := msg(t, 1000, 9000, bundle.Routine)
	if err := p.nodes[1].submit(x, mesh.SubmitOptions{Budget: 1}); err != nil {
		t.Fatal(err)
	}
	for range 4 { // one query along the tree, then a wide one
		p.tell(bundle.Routine)
		p.advance(time.Minute)
	}
	if n := p.sent("QUERY"); n < 2*(nodes-1) || n > links*2/3 {
		t.Errorf("two queries took %d frames among %d nodes", n, nodes)
	}

	author := p.node(98, nil)
	p.connect(author, p.nodes[1], cla.Radio)
	for _, e := range p.nodes[0].peers { // the root of the tree
		e.pass = func(kind string) bool { return kind != "QUERY" }
	}
	reader := p.node(99, nil)
	reader.watch(tagOf(8))
	p.connect(reader, p.nodes[nodes-1], cla.Radio)
	p.tell(bundle.Routine)
	y, _ := makeBundle(t, tagOf(8), 1001, 9000, bundle.Routine)
	if err := author.submit(y, mesh.SubmitOptions{Budget: 1}); err != nil {
		t.Fatal(err)
	}
	for range 50 {
		p.tell(bundle.Routine)
		p.advance(time.Minute)
	}
	if reader.arrivals(y.ID()) != 1 {
		t.Errorf("the only copy found no path: %+v", author.Explain(p.now, y.ID()))
	}
}

// Who joins a group on the air gets what it lacks once, not from everybody.
func TestNewcomerGetsOneCopy(t *testing.T) {
	p := newPlatoon(t, 6, cla.Radio)
	before := p.sent("BUNDLE")
	group, late := p.nodes, p.node(0, nil) // the smallest id: the others find the difference
	late.hold = true                       // all have compared before it has stored anything
	for _, x := range group {
		p.links += 2
		x.peers[p.links-1], late.peers[p.links] = &rigEnd{node: late, link: p.links}, &rigEnd{node: x, link: p.links - 1}
		x.input(mesh.PeerUp{Link: p.links - 1, Peer: late.id, Info: cla.Info{Class: cla.Radio}})
		late.input(mesh.PeerUp{Link: p.links, Peer: x.id, Info: cla.Info{Class: cla.Radio}})
	}
	p.run()
	late.hold = false
	p.advance(3 * time.Minute)
	if got, copies := late.Status(p.now).Held, p.sent("BUNDLE")-before; got != 3 || copies != 3 {
		t.Errorf("it holds %d of 3 texts, for %d copies", got, copies)
	}
}

// A reader who comes by for a moment between two queries gets the only copy, also when
// the link that the last query came over has ended.
func TestOpenQueryMeetsItsReader(t *testing.T) {
	for _, broken := range []bool{false, true} {
		r := newRig(t)
		author, left, right, far, reader := r.node(1, nil), r.node(2, nil), r.node(3, nil), r.node(4, nil), r.node(5, nil)
		reader.watch(tagOf(9))
		r.connect(author, left, cla.WiFi)
		r.connect(author, right, cla.WiFi)
		cut := r.connect(left, far, cla.WiFi)
		r.advance(2 * time.Hour) // they belong together, so no copy is given away
		x := msg(t, 1, 9000, bundle.Routine)
		if err := author.submit(x, mesh.SubmitOptions{Budget: 1}); err != nil {
			t.Fatal(err)
		}
		r.advance(3 * time.Minute)
		if broken {
			r.connect(right, far, cla.WiFi)
			cut()
		}
		r.advance(5 * time.Second)
		asked := author.sentFrames("QUERY")
		r.meet(far, reader, 5*time.Second)
		if reader.arrivals(x.ID()) != 1 || author.sentFrames("QUERY") != asked {
			t.Errorf("way back broken: %v; %d arrivals, %d more queries", broken, reader.arrivals(x.ID()), author.sentFrames("QUERY")-asked)
		}
	}
}

// Where many bundles are looked for, each is asked for less often, but never given up.
func TestQueriesShareAPace(t *testing.T) {
	asks := func(others int) int {
		r := newRig(t)
		a, b := r.node(1, nil), r.node(2, nil)
		r.connect(a, b, cla.WiFi)
		for i, tag := range manyTags(1, others) {
			x, _ := makeBundle(t, tag, uint64(10+i), 5000, bundle.Routine)
			b.submitOnly(x, mesh.SubmitOptions{Budget: 1})
		}
		a.submitOnly(msg(t, 1, 5000, bundle.Routine), mesh.SubmitOptions{Budget: 1})
		r.advance(59 * time.Minute)
		return a.sentFrames("QUERY")
	}
	if alone, among := asks(0), asks(40); alone != 16 || among != 4 {
		t.Errorf("%d queries in an hour alone, %d among 40 others", alone, among)
	}
}

// In a large group on the air a text costs far less than a word on every link, and what
// the tree misses still comes.
func TestManyLinksShareAPace(t *testing.T) {
	const nodes, texts = 20, 20
	p := newPlatoon(t, nodes, cla.WiFi)
	words := func() int { return p.sent("LEVEL") + p.sent("OFFER") }
	before := words()
	for range texts {
		p.tell(bundle.Routine)
		p.advance(20 * time.Second)
	}
	if n, links := (words()-before)/texts, nodes*(nodes-1)/2; n > links/2 {
		t.Errorf("%d offers and roots for a text, with %d links", n, links)
	}
	p.cutTree()
	b, _ := p.tell(bundle.Flash)
	if !p.all(b.ID(), "held") {
		t.Error("FLASH waits")
	}
	b, key := p.tell(bundle.Routine)
	if p.advance(5 * time.Minute); !p.all(b.ID(), "held") {
		t.Error("a text is not everywhere after 5 minutes")
	}
	p.cutTree()
	if err := p.nodes[0].purge(bundle.NewPurgeRecord(b, key)); err != nil {
		t.Fatal(err)
	}
	if p.advance(5 * time.Minute); !p.all(b.ID(), "purged") {
		t.Error("a purge record is not everywhere after 5 minutes")
	}
}
