package overlay_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"outrider/field-tests/tier"
	"outrider/mesh/identity"
	"outrider/mesh/overlay"
)

// A town is nodes that stand on wires, some of them on several.
type town struct {
	rng   *rand.Rand
	ids   []identity.NodeID
	on    [][]overlay.Place
	apart bool // wires have no way to each other but nodes that stand on both
	blind int  // per cent of the others that a node does not see
	doubt func(of, peer int) bool
	old   map[int]bool // link to everybody
}

func newTown(seed uint64, nodes int) *town {
	t := &town{rng: rand.New(rand.NewPCG(seed, 1)), old: map[int]bool{}, doubt: func(int, int) bool { return false }}
	for range nodes {
		var id identity.NodeID
		for i := range id {
			id[i] = byte(t.rng.Uint32())
		}
		t.ids, t.on = append(t.ids, id), append(t.on, []overlay.Place{1})
	}
	return t
}

func (t *town) meet(a, b int) (on []overlay.Place) {
	if slices.Equal(t.on[a], t.on[b]) {
		return t.on[a]
	}
	for _, place := range t.on[a] {
		if slices.Contains(t.on[b], place) {
			on = append(on, place)
		}
	}
	return on
}

// links returns who is linked with whom when each has chosen once more, among those
// that are there.
func (t *town) links(there []bool) [][]int {
	graph := make([][]int, len(t.ids))
	number := map[identity.NodeID]int{}
	for i, id := range t.ids {
		number[id] = i
	}
	join := func(a, b int) {
		if !slices.Contains(graph[a], b) {
			graph[a], graph[b] = append(graph[a], b), append(graph[b], a)
		}
	}
	for a := range t.ids {
		if !there[a] {
			continue
		}
		var peers []overlay.Peer
		for b := range t.ids {
			on := t.meet(a, b)
			if a == b || !there[b] || len(on) == 0 && t.apart || t.rng.IntN(100) < t.blind {
				continue
			}
			if t.old[a] {
				join(a, b)
			}
			peers = append(peers, overlay.Peer{ID: t.ids[b], On: on, At: t.on[b][0], Doubt: t.doubt(a, b)})
		}
		t.rng.Shuffle(len(peers), func(i, j int) { peers[i], peers[j] = peers[j], peers[i] })
		for _, id := range overlay.Choose(t.ids[a], peers, overlay.Rings).Ask {
			join(a, number[id])
		}
	}
	return graph
}

// pieces counts the parts of the network that have no way to each other.
func pieces(graph [][]int, there []bool) (n int) {
	seen := make([]bool, len(graph))
	for i := range graph {
		if !there[i] || seen[i] {
			continue
		}
		n++
		seen[i] = true
		for todo := []int{i}; len(todo) > 0; {
			at := todo[0]
			todo = todo[1:]
			for _, next := range graph[at] {
				if there[next] && !seen[next] {
					seen[next] = true
					todo = append(todo, next)
				}
			}
		}
	}
	return n
}

func (t *town) everybody() []bool { return slices.Repeat([]bool{true}, len(t.ids)) }

// without takes a third of the nodes away, any of them.
func (t *town) without(there []bool) []bool {
	var here []int
	for i, is := range there {
		if is {
			here = append(here, i)
		}
	}
	t.rng.Shuffle(len(here), func(i, j int) { here[i], here[j] = here[j], here[i] })
	left := slices.Clone(there)
	for _, i := range here[:len(here)/3] {
		left[i] = false
	}
	return left
}

// whole fails unless all are one piece, now and after a third of them has gone and
// the others have chosen anew, three times over.
func (t *town) whole(test *testing.T, what string) {
	test.Helper()
	there := t.everybody()
	for round := range 4 {
		if n := pieces(t.links(there), there); n != 1 {
			test.Errorf("%s, %d times a third gone: %d pieces", what, round, n)
		}
		there = t.without(there)
	}
}

func TestWholeWhoeverGoes(t *testing.T) {
	for seed := range uint64(20) {
		for _, n := range []int{2, 3, 9, 10, 30, 60} {
			newTown(seed, n).whole(t, fmt.Sprintf("seed %d, %d nodes", seed, n))
		}
	}
	newTown(99, 1000).whole(t, "1,000 nodes")
}

// What is left is one piece at once, before anybody has chosen anew.
func TestWholeBeforeAnythingHeals(t *testing.T) {
	tier.Slow(t)
	for _, c := range []struct{ nodes, days, most int }{{30, 200, 1}, {100, 60, 1}, {1000, 4, 1}} {
		broken := 0
		for seed := range c.days {
			w := newTown(uint64(seed), c.nodes)
			graph := w.links(w.everybody())
			if left := w.without(w.everybody()); pieces(graph, left) > 1 {
				broken++
			}
		}
		if broken > c.most {
			t.Errorf("of %d nodes a third vanished: the rest was in pieces on %d of %d days", c.nodes, broken, c.days)
		}
	}
}

func TestFewLinksAndNobodyFarAway(t *testing.T) {
	for _, n := range []int{5, 9, 30, 300, 1000} {
		w := newTown(7, n)
		graph := w.links(w.everybody())
		sum := 0
		for _, links := range graph {
			sum += len(links)
			if len(links) > 3*overlay.Rings || len(links) < min(n-1, overlay.Rings) {
				t.Errorf("of %d nodes one has %d links", n, len(links))
			}
		}
		if sum > 2*overlay.Rings*n {
			t.Errorf("%d nodes have %d links in all", n, sum/2)
		}
		if far := farthest(graph); far > 6 {
			t.Errorf("of %d nodes two are %d links apart", n, far)
		}
	}
}

// farthest is how many links the first node is from the last that hears of it.
func farthest(graph [][]int) (steps int) {
	seen := map[int]bool{0: true}
	for ring := []int{0}; len(ring) > 0; steps++ {
		var next []int
		for _, at := range ring {
			for _, n := range graph[at] {
				if !seen[n] {
					seen[n] = true
					next = append(next, n)
				}
			}
		}
		ring = next
	}
	return steps - 1
}

// One that comes changes hardly anybody's links.
func TestLinksLast(t *testing.T) {
	w := newTown(3, 200)
	there := w.everybody()
	there[199] = false
	before, after := w.links(there), w.links(w.everybody())
	changed := 0
	for i := range before[:199] {
		for _, to := range before[i] {
			if !slices.Contains(after[i], to) {
				changed++
			}
		}
	}
	if changed > 4*overlay.Rings {
		t.Errorf("one more node of 200 ended %d links", changed/2)
	}
}

// Vehicles that stand on two wires are the only ways between them.
func TestTheOnlyWayIsKept(t *testing.T) {
	for seed := range uint64(30) {
		w := newTown(seed, 90)
		w.apart = true
		for i := range w.on { // 0 to 29 on wire 1, and so on
			w.on[i] = []overlay.Place{overlay.Place(i/30 + 1)}
		}
		w.on[0], w.on[30] = []overlay.Place{1, 2}, []overlay.Place{2, 3}
		if n := pieces(w.links(w.everybody()), w.everybody()); n != 1 {
			t.Errorf("seed %d: three wires with two vehicles between them are in %d pieces", seed, n)
		}
		// A cable between two nodes that have many neighbours besides.
		w.on[0], w.on[30] = []overlay.Place{1, 9}, []overlay.Place{2, 9}
		w.on[1], w.on[61] = []overlay.Place{1, 8}, []overlay.Place{3, 8}
		if n := pieces(w.links(w.everybody()), w.everybody()); n != 1 {
			t.Errorf("seed %d: three wires with two cables between them are in %d pieces", seed, n)
		}
	}
}

// Places with a router between them hold together, whether there are few large
// ones or many small ones.
func TestRoutedPlaces(t *testing.T) {
	for seed := range uint64(20) {
		for _, size := range []int{1, 2, 15, 50} {
			w := newTown(seed, 100)
			for i := range w.on {
				w.on[i] = []overlay.Place{overlay.Place(i/size + 1)}
			}
			w.whole(t, fmt.Sprintf("seed %d, places of %d", seed, size))
		}
	}
}

// Nodes do not see the same, and some are of a version that links to everybody.
func TestUnlikeViews(t *testing.T) {
	for seed := range uint64(30) {
		w := newTown(seed, 60)
		w.blind = 30
		w.whole(t, fmt.Sprintf("seed %d, a third unseen", seed))
		w.old[3], w.old[17] = true, true
		w.whole(t, fmt.Sprintf("seed %d, old ones among them", seed))
	}
}

// A thousand names that nobody vouches for cost a few links and no honest one.
func TestAThousandNames(t *testing.T) {
	w := newTown(5, 1030)
	fake := func(i int) bool { return i >= 30 }
	w.doubt = func(_, peer int) bool { return fake(peer) }
	var peers []overlay.Peer
	fakes := map[identity.NodeID]bool{}
	for i, id := range w.ids[1:] {
		peers = append(peers, overlay.Peer{ID: id, On: w.on[0], Doubt: fake(i + 1)})
		fakes[id] = fake(i + 1)
	}
	c := overlay.Choose(w.ids[0], peers, overlay.Rings)
	honest := slices.DeleteFunc(slices.Clone(c.Ask), func(id identity.NodeID) bool { return fakes[id] })
	if len(honest) != overlay.Rings || len(c.Ask) > 2*overlay.Rings {
		t.Errorf("%d links, %d of them honest", len(c.Ask), len(honest))
	}
	if slices.ContainsFunc(c.Expect, func(id identity.NodeID) bool { return fakes[id] }) {
		t.Error("a place is kept for a name that nobody vouches for")
	}
}

// Who is expected asks, and the other way round: both see the same.
func TestBothSidesAgree(t *testing.T) {
	w := newTown(11, 80)
	asks, expects := map[[2]identity.NodeID]bool{}, 0
	for a := range w.ids {
		for _, id := range choiceOf(w, a).Ask {
			asks[[2]identity.NodeID{w.ids[a], id}] = true
		}
	}
	for b := range w.ids {
		for _, id := range choiceOf(w, b).Expect {
			expects++
			if !asks[[2]identity.NodeID{id, w.ids[b]}] && !asks[[2]identity.NodeID{w.ids[b], id}] {
				t.Errorf("%v is expected and does not ask", id.Short())
			}
		}
	}
	if expects < 80*(overlay.Rings-1) {
		t.Errorf("only %d links are expected", expects)
	}
}

func choiceOf(w *town, a int) overlay.Choice {
	var peers []overlay.Peer
	for b, id := range w.ids {
		if a != b {
			peers = append(peers, overlay.Peer{ID: id, On: w.on[b]})
		}
	}
	return overlay.Choose(w.ids[a], peers, overlay.Rings)
}

func BenchmarkChoose(b *testing.B) {
	w := newTown(1, 1001)
	b.ReportAllocs()
	for b.Loop() {
		choiceOf(w, 0)
	}
}
