package topology

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"outrider/mesh"
	"outrider/mesh/identity"
)

type testNet struct {
	rate  uint64 // 0 for a LAN
	nodes []int
}

// A unit is trackers on nets, whose announcements reach all at once.
type unit struct {
	now           time.Time
	nets          []testNet
	off           map[int]bool
	unheard       map[[2]int]bool // by listener and sender
	trackers      []*Tracker
	results       []Result
	announcements []Announcement
	doubts        map[string]int // by node and channel
}

func id(node int) identity.NodeID { return identity.NodeID{1, byte(node), 2, 3} }

func ids(nodes ...int) (list []identity.NodeID) {
	for _, node := range nodes {
		list = append(list, id(node))
	}
	return list
}

func newUnit(nodes int, nets ...testNet) *unit {
	u := &unit{now: time.Unix(1e9, 0), nets: nets, off: map[int]bool{}, results: make([]Result, nodes), doubts: map[string]int{}}
	for node := range nodes {
		u.trackers = append(u.trackers, NewTracker(id(node)))
	}
	u.pass(3 * time.Minute)
	return u
}

func channelName(net int) string { return fmt.Sprint("net", net) }

func (u *unit) heard(node, net int) []int {
	return slices.DeleteFunc(slices.Clone(u.nets[net].nodes), func(other int) bool {
		return other == node || u.off[other] || u.unheard[[2]int{node, other}]
	})
}

func (u *unit) media(node int) []Medium {
	media := []Medium{{}}
	for i, n := range u.nets {
		switch {
		case !slices.Contains(n.nodes, node):
		case n.rate == 0:
			media[0].Nodes = append(media[0].Nodes, ids(u.heard(node, i)...)...)
		default:
			media = append(media, Medium{Channel: channelName(i), RateBps: n.rate, Nodes: ids(u.heard(node, i)...)})
		}
	}
	return media
}

func (u *unit) pass(d time.Duration) {
	for end := u.now.Add(d); u.now.Before(end); u.now = u.now.Add(5 * time.Second) {
		for node, t := range u.trackers {
			if u.off[node] {
				continue
			}
			r := t.Update(u.now, u.now, u.media(node), u.announcements)
			u.results[node] = r
			for name, b := range r.Channels {
				if b.Doubt > 0 {
					u.doubts[fmt.Sprint(node, name)]++
				}
			}
			if r.Announce != nil {
				t.Sent(*r.Announce)
				a, _ := Parse(r.Announce.Encode()) // a failure shows as a missing announcement
				a.Bridge, a.Made = id(node), u.now
				u.announcements = append(u.announcements, a)
			}
		}
	}
}

// flood passes a message on as bridges do, and returns the nodes that get it and the nets that carry it.
func (u *unit) flood(author int, readers ...int) (nodes, nets []int) {
	return u.floodHinted(author, u.results[author].Map.Witnesses(ids(readers...)), nil)
}

// floodHinted is flood for a given hint. Channels with an entry in doubts ignore it.
func (u *unit) floodHinted(author int, witnesses []Name, doubts map[string]int) (nodes, nets []int) {
	nodes = []int{author}
	for k := 0; k < len(nodes); k++ {
		for i, n := range u.nets {
			named := func(node int) bool { return !u.off[node] && slices.Contains(witnesses, NameOf(id(node))) }
			trusts := u.results[nodes[k]].Channels[channelName(i)].On && doubts[fmt.Sprint(nodes[k], channelName(i))] == 0
			skips := trusts && slices.ContainsFunc(n.nodes, named)
			if !slices.Contains(n.nodes, nodes[k]) || slices.Contains(nets, i) || skips {
				continue
			}
			nets = append(nets, i)
			nodes = append(nodes, slices.DeleteFunc(u.heard(nodes[k], i), func(node int) bool { return slices.Contains(nodes, node) })...)
		}
	}
	slices.Sort(nets)
	return nodes, nets
}

func (u *unit) wantNets(t *testing.T, what string, author int, readers []int, want ...int) {
	t.Helper()
	if _, nets := u.flood(author, readers...); !slices.Equal(nets, want) {
		t.Errorf("%s: carried by nets %v, want %v", what, nets, want)
	}
}

// company has three platoons, staff on a LAN, and the command net last. The first platoon has two bridges.
func company() *unit {
	return newUnit(13, testNet{256_000, []int{0, 1, 2}}, testNet{256_000, []int{3, 4, 5}}, testNet{64_000, []int{6, 7, 8}},
		testNet{0, []int{9, 10, 11}}, testNet{9600, []int{1, 2, 3, 6, 9}})
}

func TestMailTakesOnlyTheNetsToItsReaders(t *testing.T) {
	u := company()
	u.wantNets(t, "within a platoon", 0, []int{1, 2}, 0)
	u.wantNets(t, "from its bridge", 1, []int{0, 2}, 0)
	u.wantNets(t, "among staff", 10, []int{9, 11}, 3)
	u.wantNets(t, "between platoons", 0, []int{5}, 0, 1, 3, 4)
	u.wantNets(t, "to an unknown reader", 0, []int{1, 12}, 0, 1, 2, 3, 4)
	if len(u.announcements) != 4 {
		t.Errorf("%d announcements, want one from each side of the command net", len(u.announcements))
	}
	if at, rate := u.results[0].Map.Slowest(ids(2, 8)); at != id(1) || rate != 9600 {
		t.Errorf("the slowest hop has %d bit/s at node %d", rate, at[1])
	}
	if _, rate := u.results[0].Map.Slowest(ids(2)); rate != 0 {
		t.Error("a neighbour is behind a hop")
	}
	if b := u.results[3].Channels[channelName(4)]; b != (mesh.Bridging{On: true, Sole: true}) || u.results[1].Channels[channelName(4)].Sole {
		t.Errorf("bridging %+v", b)
	}
}

func TestBeyondNamesTheFirstBridge(t *testing.T) {
	u := newUnit(6, testNet{0, []int{0, 1}}, testNet{9600, []int{1, 2}}, testNet{0, []int{2, 3}})
	type route struct {
		neighbour   identity.NodeID
		byRadio, ok bool
	}
	for _, c := range []struct {
		from, to int
		want     route
	}{
		{0, 1, route{}},
		{0, 5, route{}},
		{0, 3, route{id(1), true, true}},
		{1, 3, route{id(2), false, true}},
	} {
		var got route
		got.neighbour, got.byRadio, got.ok = u.results[c.from].Map.Beyond(id(c.to))
		if got != c.want {
			t.Errorf("from node %d to %d: %+v, want %+v", c.from, c.to, got, c.want)
		}
	}
}

func TestAChannelIsCoveredWhileFasterNetsReachAllOnIt(t *testing.T) {
	for want, onRadio := range map[bool][]int{true: {0, 1, 2}, false: {0, 1, 2, 3}} {
		u := newUnit(4, testNet{0, []int{0, 1, 2}}, testNet{9600, onRadio})
		if got := u.results[0].Channels[channelName(1)].Covered; got != want {
			t.Errorf("with nodes %v on the radio: covered = %v, want %v", onRadio, got, want)
		}
	}
}

func TestAnAbsentReaderIsWhereItWasHeard(t *testing.T) {
	u := company()
	clear(u.doubts)
	u.off[5], u.off[11] = true, true
	u.pass(10 * time.Minute)
	u.wantNets(t, "within its platoon", 4, []int{3, 5}, 1)
	u.wantNets(t, "from another platoon", 0, []int{5}, 0, 1, 3, 4)
	u.wantNets(t, "among staff", 10, []int{9, 11}, 3)
	u.wantNets(t, "from a bridge to one that no radio has heard", 9, []int{11}, 3, 4)

	for node := range u.trackers {
		u.trackers[node] = NewTracker(id(node))
	}
	u.pass(time.Minute)
	u.wantNets(t, "after a restart of all", 4, []int{3, 5}, 1)

	u.pass(10 * time.Minute)
	clear(u.doubts)
	u.off[5] = false
	u.pass(10 * time.Minute)
	if n := u.doubts[fmt.Sprint(1, channelName(4))]; n > 0 {
		t.Errorf("a return to the same place releases withheld mail %d times", n)
	}
}

// A bridge node remembers the LAN that all were on, but nobody can be listening there.
func TestAFormerLANDrawsNoMail(t *testing.T) {
	u := newUnit(6, testNet{0, []int{0, 1, 2, 3, 4}}, testNet{9600, []int{3, 4, 5}})
	u.nets[0].nodes = []int{0, 1, 2, 4}
	u.pass(10 * time.Minute)
	u.off[2] = true
	u.pass(10 * time.Minute)
	u.wantNets(t, "among those who stayed", 0, []int{1, 2}, 0)
}

func TestAReaderThatMovesReleasesWithheldMail(t *testing.T) {
	u := company()
	clear(u.doubts)
	u.nets[0].nodes, u.nets[1].nodes = []int{1, 2}, []int{0, 3, 4, 5}
	u.pass(2 * minorDelay)
	for _, bridge := range []string{"1net4", "2net4", "3net1"} {
		if u.doubts[bridge] == 0 {
			t.Errorf("%s goes on withholding", bridge)
		}
	}
	u.pass(3 * time.Minute)
	if nodes, _ := u.flood(7, 0); !slices.Contains(nodes, 0) {
		t.Error("new mail does not reach the new place")
	}
}

func TestOneNetOrTheSameNodesOnTwoNeedNoAnnouncement(t *testing.T) {
	all := []int{0, 1, 2, 3, 4, 5}
	flat, both := newUnit(6, testNet{9600, all}), newUnit(6, testNet{9600, all}, testNet{0, all})
	if len(flat.announcements)+len(both.announcements) > 0 || flat.results[0].Map != nil || both.results[0].Map.Witnesses(ids(1)) != nil {
		t.Fatal("a unit without a bridge announces or withholds")
	}
	both.nets[1].nodes = all[:5]
	both.pass(time.Hour)
	if len(both.announcements) != 1 {
		t.Errorf("five bridges between the same nets make %d announcements", len(both.announcements))
	}
}

func TestAnnouncementsKeepToTheirShare(t *testing.T) {
	u := newUnit(4, testNet{256_000, []int{0, 1, 2}}, testNet{2400, []int{2, 3}})
	var airtime time.Duration
	const span = 6 * time.Hour
	for range span / (80 * time.Second) {
		u.off[0] = !u.off[0]
		u.pass(80 * time.Second)
	}
	for _, a := range u.announcements {
		airtime += (&Net{Name: "slow", RateBps: 2400}).airtime(len(a.Encode()) + announceOverhead)
	}
	if percent := 100 * airtime.Seconds() / span.Seconds(); percent > 1.1 || len(u.announcements) < 10 {
		t.Errorf("%d announcements take %.1f %%", len(u.announcements), percent)
	}
}

func drawNet(r *rand.Rand, nodes int) testNet {
	return testNet{[]uint64{0, 9600, 9600, 64_000, 256_000}[r.IntN(5)], r.Perm(nodes)[:2+r.IntN(3)]}
}

// Nets are drawn at random, with cycles and parallel bridges, and then change. Once the
// announcements have settled, no hint may keep mail from a reader that flooding reaches.
func TestHintsNeverCutOffAReader(t *testing.T) {
	saved := 0
	for seed := range uint64(40) {
		r := rand.New(rand.NewPCG(seed, 0))
		nodes := 4 + r.IntN(8)
		draw := func() testNet { return drawNet(r, nodes) }
		u := newUnit(nodes, draw(), draw(), draw(), draw(), draw())
		for round := range 3 {
			u.pass(20 * time.Minute)
			for author := range nodes {
				reachable, all := u.flood(author)
				for _, reader := range reachable[1:] {
					got, nets := u.flood(author, reader)
					saved += len(all) - len(nets)
					if !u.off[author] && !slices.Contains(got, reader) {
						t.Fatalf("seed %d, round %d: mail from %d to %d stays on nets %v of %v; off %v", seed, round, author, reader, nets, u.nets, u.off)
					}
				}
			}
			u.nets[r.IntN(len(u.nets))].nodes = draw().nodes
			u.off = map[int]bool{r.IntN(nodes): true}
		}
	}
	if saved == 0 {
		t.Error("no hint has spared a net")
	}
}

// A node that joins a net may be the witness of another net until that is announced. The bridges that
// hear it have to doubt hints meanwhile, or mail would wait for the share of spare copies.
func TestAWitnessThatJoinsANetCutsOffNoReader(t *testing.T) {
	type mail struct{ author, reader int }
	for seed := range uint64(100) {
		r := rand.New(rand.NewPCG(seed, 1))
		nodes := 5 + r.IntN(7)
		u := newUnit(nodes, drawNet(r, nodes), drawNet(r, nodes), drawNet(r, nodes), drawNet(r, nodes))
		u.pass(10 * time.Minute)
		clear(u.doubts)
		joiner, net := r.IntN(nodes), &u.nets[r.IntN(len(u.nets))]
		if !slices.Contains(net.nodes, joiner) {
			net.nodes = append(net.nodes, joiner)
		}
		u.pass(joinDelay)
		hints := map[mail][]Name{}
		for author := range nodes {
			reachable, _ := u.flood(author)
			for _, reader := range reachable[1:] {
				hints[mail{author, reader}] = u.results[author].Map.Witnesses(ids(reader))
			}
		}
		u.pass(2 * time.Minute)
		for m, hint := range hints {
			if got, nets := u.floodHinted(m.author, hint, u.doubts); !slices.Contains(got, m.reader) {
				t.Errorf("seed %d: after %d has joined, mail from %d to %d stays on nets %v of %v", seed, joiner, m.author, m.reader, nets, u.nets)
				break
			}
		}
	}
}

// Bridges 1 and 2 describe the same channel, and only 2 lists node 3. Authors take that for a second channel.
func TestABridgeDoubtsHintsUntilItHasAnnouncedAWitness(t *testing.T) {
	u := newUnit(5, testNet{64_000, []int{0, 1}}, testNet{2400, []int{1, 2, 3}}, testNet{0, []int{2, 4}})
	for range 2 * announceBurst { // uses up the airtime for the announcements of 1
		u.off[0] = !u.off[0]
		u.pass(2 * minorDelay)
	}
	u.unheard = map[[2]int]bool{{1, 3}: true}
	for sent := len(u.announcements); len(u.announcements) == sent; {
		u.pass(joinDelay)
	}
	u.pass(minorDelay)
	doubts := func() bool { return u.results[1].Channels[channelName(1)].Doubt > 0 }
	misleading := func() bool { return slices.Contains(u.results[0].Map.Witnesses(ids(4)), NameOf(id(3))) }
	if !misleading() || doubts() {
		t.Fatalf("while 1 does not hear 3: 3 is a witness = %v, doubt = %v", misleading(), doubts())
	}

	clear(u.unheard)
	u.pass(minorDelay)
	if !misleading() || !doubts() {
		t.Errorf("before 1 has announced 3: 3 is a witness = %v, doubt = %v", misleading(), doubts())
	}
	u.pass(15 * time.Minute)
	if misleading() || doubts() {
		t.Errorf("after 1 has announced 3: 3 is a witness = %v, doubt = %v", misleading(), doubts())
	}
}

func FuzzParse(f *testing.F) {
	f.Add(Announcement{Number: 1, Nets: []Net{{Name: "air", RateBps: 9600, Present: []Name{{1}, {2}}, Absent: []Name{{3}}}, {Present: []Name{{4}}}}}.Encode())
	f.Fuzz(func(t *testing.T, raw []byte) {
		a, err := Parse(raw)
		if err != nil {
			return
		}
		if !bytes.Equal(a.Encode(), raw) {
			t.Fatal("it is encoded differently")
		}
		a.Bridge = id(1)
		m := NewTracker(id(0)).Update(time.Time{}, time.Time{}, []Medium{{Channel: "air", RateBps: 9600, Nodes: ids(1)}}, []Announcement{a}).Map
		for _, n := range a.Nets {
			for _, name := range slices.Concat(n.Present, n.Absent) {
				var reader identity.NodeID
				copy(reader[:], name[:])
				if len(m.Witnesses([]identity.NodeID{reader})) > maxWitnesses {
					t.Fatal("too many witnesses")
				}
				m.Slowest([]identity.NodeID{reader})
			}
		}
	})
}
