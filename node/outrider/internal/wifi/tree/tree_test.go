package tree

import (
	"fmt"
	"math"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"outrider/mesh/identity"
)

// A field simulates nodes on a plane, in steps of one second. A scan's results come a step later, a
// tenth of them is lost, an association takes two steps, and its loss shows after three.
type field struct {
	rand  *rand.Rand
	now   time.Time
	nodes []*node
}

const radioRange = 100

type node struct {
	name     string
	x, y     float64
	on       bool
	secret   byte // the generation of its newest network secret
	revoked  bool
	subnet   [3]byte
	tree     *Tree
	scans    Scans
	scanning bool
	beacon   Beacon // as last announced
	under    byte   // the generation that encrypts it
	table    map[string]Hotspot
	link     Link
	up       int // steps for which the link has been usable, or negative for which it has not
	joins    int
}

func newField(seed uint64) *field {
	return &field{rand: rand.New(rand.NewPCG(seed, 0)), now: time.Unix(1e9, 0)}
}

func (f *field) add(x, y float64) *node {
	n := &node{name: fmt.Sprint("n", len(f.nodes)), x: x, y: y, subnet: [3]byte{10, 64, byte(len(f.nodes))}}
	f.nodes = append(f.nodes, n)
	f.start(n)
	return n
}

func (f *field) start(n *node) {
	n.on, n.tree, n.table, n.link, n.beacon = true, New(n.subnet, f.rand), map[string]Hotspot{}, Link{}, Beacon{}
	n.scans = Scans{last: f.now.Add(-time.Duration(f.rand.IntN(3)) * time.Second)}
}

func (n *node) keys() (keys [][32]byte) {
	for generation := int(n.secret); generation >= 0; generation-- {
		keys = append(keys, [32]byte{byte(generation)})
	}
	return keys
}

func (n *node) distance(o *node) float64 { return math.Hypot(n.x-o.x, n.y-o.y) }

func (n *node) hears(o *node) bool { return n != o && n.on && o.on && n.distance(o) <= radioRange }

// host returns the node over whose hotspot n can exchange packets, or nil.
func (f *field) host(n *node) *node {
	i := slices.IndexFunc(f.nodes, func(o *node) bool { return o.name == n.link.BSSID })
	if i < 0 || !n.hears(f.nodes[i]) || n.link.Password != f.nodes[i].name {
		return nil
	}
	return f.nodes[i]
}

func (f *field) step() {
	f.now = f.now.Add(time.Second)
	for _, i := range f.rand.Perm(len(f.nodes)) {
		if n := f.nodes[i]; n.on {
			f.stepNode(n)
		}
	}
}

func (f *field) stepNode(n *node) {
	var scanned []Hotspot
	for _, o := range f.nodes {
		if n.scanning && n.hears(o) && f.rand.IntN(10) > 0 {
			h := Hotspot{BSSID: o.name, SSID: o.name, Signal: -45 - int(n.distance(o)/3), At: f.now.Add(-time.Second)}
			h.Beacon, h.Kind = n.read(o)
			n.table[o.name] = h
		}
		if h, ok := n.table[o.name]; ok {
			scanned = append(scanned, h)
		}
	}
	host := f.host(n)
	wasUp := n.up >= 2 || n.up < 0
	switch {
	case host != nil:
		n.up = max(n.up, 0) + 1
	case wasUp && n.up > -3:
		n.up = min(n.up, 0) - 1
	default:
		n.up = 0
	}
	if host != nil && n.up > 5 && !host.revoked && !n.revoked {
		n.secret = max(n.secret, host.secret)
		host.secret = n.secret
	}
	link := n.tree.Step(f.now, scanned, n.up >= 2 || n.up < 0)
	if link.BSSID != n.link.BSSID {
		n.up = 0
		n.joins++
	}
	n.link = link
	n.beacon, n.under = n.tree.Beacon(n.name), n.secret
	n.scanning = n.scans.Due(f.now, n.beacon)
}

// read is Read without the cost of the encryption.
func (n *node) read(o *node) (Beacon, Kind) {
	switch {
	case o.beacon.Path == nil:
		return Beacon{}, Plain
	case o.under > n.secret:
		return Beacon{}, Unreadable
	case o.under < n.secret:
		return o.beacon, Outdated
	}
	return o.beacon, Current
}

// groups numbers the groups of nodes that some relation connects, without the revoked ones.
func (f *field) groups(connects func(a, b *node) bool) []int {
	group := make([]int, len(f.nodes))
	for i, a := range f.nodes {
		group[i] = i
		for j, b := range f.nodes[:i] {
			if group[i] == group[j] || a.revoked || b.revoked || !connects(a, b) && !connects(b, a) {
				continue
			}
			from, to := max(group[i], group[j]), min(group[i], group[j])
			for k := range group[:i+1] {
				if group[k] == from {
					group[k] = to
				}
			}
		}
	}
	return group
}

// fault says how the links fall short of connecting all who are in range of each other, or "".
func (f *field) fault() string {
	taken := map[netip.Prefix]int{}
	for _, n := range f.nodes {
		if n.on && n.link != (Link{}) {
			taken[n.link.Address]++
		}
	}
	linked := f.groups(func(a, b *node) bool {
		return a.link.BSSID == b.name && a.hears(b) && a.up >= 2 && taken[a.link.Address] == 1
	})
	if possible := f.groups((*node).hears); !slices.Equal(linked, possible) {
		return fmt.Sprintf("linked groups are %v, want %v", linked, possible)
	}
	return ""
}

// settle lets three minutes pass. It returns when the last fault ended, and fails if that is later than limit.
func (f *field) settle(t *testing.T, what string, limit time.Duration) (took time.Duration) {
	t.Helper()
	last := ""
	for start := f.now; f.now.Sub(start) < 3*time.Minute; {
		f.step()
		if fault := f.fault(); fault != "" {
			took, last = f.now.Sub(start), fault
		}
	}
	if took > limit {
		t.Fatalf("%s: after %v, %s; want that within %v", what, took, last, limit)
	}
	return took
}

const target = 30 * time.Second

func eachSeed(t *testing.T, seeds uint64, play func(t *testing.T, f *field)) {
	for seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { play(t, newField(seed)) })
	}
}

func TestThreeNodesLinkAndSurviveTheLossOfAny(t *testing.T) {
	eachSeed(t, 40, func(t *testing.T, f *field) {
		f.add(0, 0)
		f.add(50, 0)
		third := f.add(500, 0)
		f.settle(t, "two at the start", target)
		third.x = 90
		f.settle(t, "one comes into range", target)
		for _, n := range f.nodes {
			n.on = false
			f.settle(t, "without "+n.name, target)
			f.start(n)
			f.settle(t, "with "+n.name+" back", target)
		}
	})
}

func TestANewcomerChangesNobodyElsesLink(t *testing.T) {
	eachSeed(t, 20, func(t *testing.T, f *field) {
		for i := range 4 {
			f.add(float64(10*i), 0)
		}
		f.settle(t, "the group", 2*target)
		for _, n := range f.nodes {
			n.joins = 0
		}
		f.add(0, 10)
		f.settle(t, "the newcomer", target)
		for _, n := range f.nodes[:4] {
			if n.joins != 0 {
				t.Errorf("%s changed its link %d times, want 0", n.name, n.joins)
			}
		}
	})
}

// Twelve nodes lie on a strip, so that chains and crowds occur. Then they move, fail and return.
func TestLinksConnectAllWhoAreInRange(t *testing.T) {
	var times []time.Duration
	eachSeed(t, 12, func(t *testing.T, f *field) {
		length := []float64{50, 250, 600}[f.rand.IntN(3)]
		for range 12 {
			f.add(length*f.rand.Float64(), 60*f.rand.Float64())
		}
		f.settle(t, "the start", 2*time.Minute)
		for event := range 8 {
			switch n := f.nodes[f.rand.IntN(len(f.nodes))]; {
			case !n.on:
				f.start(n)
			case event%2 == 0:
				n.on = false
			default:
				n.x = length * f.rand.Float64()
			}
			times = append(times, f.settle(t, fmt.Sprint("event ", event), 2*time.Minute))
		}
	})
	slices.Sort(times)
	t.Logf("%d events: median %v, 90th percentile %v, slowest %v", len(times), times[len(times)/2], times[len(times)*9/10], times[len(times)-1])
}

func TestANodeWithAnEarlierSecretIsVisited(t *testing.T) {
	eachSeed(t, 20, func(t *testing.T, f *field) {
		for i := range 3 {
			f.add(float64(80*i), 0).secret = 2
		}
		f.settle(t, "a chain", 2*target)
		returner := f.add(240, 0)
		f.settle(t, "one returns at its end", 3*target)
		if returner.secret != 2 {
			t.Errorf("it has secret %d, want 2", returner.secret)
		}
	})
}

func TestARevokedNodeIsLeftAndSeldomVisited(t *testing.T) {
	eachSeed(t, 10, func(t *testing.T, f *field) {
		for i := range 4 {
			f.add(float64(10*i), 0)
		}
		f.settle(t, "the group", 2*target)
		root := slices.IndexFunc(f.nodes, func(n *node) bool { return n.link == Link{} })
		f.nodes[root].revoked = true
		f.nodes[(root+1)%4].secret = 1
		var apart, firstWhole time.Duration
		for start := f.now; f.now.Sub(start) < time.Hour; f.step() {
			if f.fault() != "" {
				apart += time.Second
			} else if firstWhole == 0 {
				firstWhole = f.now.Sub(start)
			}
		}
		if firstWhole > 3*time.Minute || apart > 10*time.Minute {
			t.Errorf("the others are linked after %v, and apart for %v of an hour; want at most 3 and 10 minutes", firstWhole, apart)
		}
		revoked, other := f.nodes[root], f.nodes[(root+2)%4]
		for _, c := range []struct {
			reader, sender *node
			want           Kind
		}{{revoked, other, Unreadable}, {other, revoked, Outdated}} {
			element, err := c.sender.beacon.Element(c.sender.keys()[0], "s")
			if _, kind := Read(element, "s", c.reader.keys()); err != nil || kind != c.want {
				t.Errorf("%s reads the beacon of %s as kind %d (%v), want %d", c.reader.name, c.sender.name, kind, err, c.want)
			}
		}
	})
}

func TestChildrenLeaveAParentThatWithdrawsItsBeacon(t *testing.T) {
	now, r := time.Unix(1e9, 0), rand.New(rand.NewPCG(1, 0))
	child := New([3]byte{10, 64, 1}, r)
	parent := Hotspot{BSSID: "p", At: now, Kind: Current, Beacon: Beacon{Subnet: []byte{10, 64, 2}, Path: []ID{1}}}
	if link := child.Step(now, []Hotspot{parent}, false); link.BSSID != "p" || !ChildAddresses(netip.MustParseAddr("10.64.2.1")).Contains(link.Address.Addr()) {
		t.Fatalf("got %+v, want a child's address on the parent's hotspot", link)
	}
	if link := child.Step(now.Add(time.Second), []Hotspot{{BSSID: "p", At: now.Add(time.Second)}}, true); link != (Link{}) {
		t.Errorf("got %+v, want no link", link)
	}
}

func TestTheLargestBeaconFitsAndShowsNothing(t *testing.T) {
	most := ID(math.MaxUint32)
	b := Beacon{Password: strings.Repeat("secret ", 9), Subnet: []byte{10, 99, 98}, Slot: MaxChildren - 1,
		Path: slices.Repeat([]ID{most}, maxPath), Children: slices.Repeat([]ID{most}, MaxChildren)}
	keys := [][32]byte{{1}}
	element, err := b.Element(keys[0], "truck")
	if err != nil || len(element) > 2+255 || strings.Contains(string(element), "secret") {
		t.Fatalf("got %q and %v, want at most 257 bytes without the password", element, err)
	}
	if got, kind := Read(append([]byte{0, 2, 'a', 'b'}, element...), "truck", keys); kind != Current || !got.Equal(b) {
		t.Errorf("got %+v of kind %d, want %+v", got, kind, b)
	}
	if _, kind := Read(element, "another name", keys); kind != Unreadable {
		t.Errorf("under another name the kind is %d, want Unreadable", kind)
	}
}

// The input is used as it is, and as the plaintext of an element from a member.
func FuzzRead(f *testing.F) {
	keys := [][32]byte{{1}}
	element, _ := Beacon{Password: "password", Subnet: []byte{10, 64, 2}, Path: []ID{1, 2}, Children: []ID{0, 3}}.Element(keys[0], "s")
	f.Add(element)
	f.Add([]byte{0xa2, 2, 0x43, 10, 64, 2, 3, 0x81, 1})
	f.Fuzz(func(t *testing.T, data []byte) {
		body := slices.Concat(elementPrefix, identity.Seal(keys[0], data[:min(len(data), 200)], aad("s")))
		for _, elements := range [][]byte{data, append([]byte{vendorElement, byte(len(body))}, body...)} {
			h := Hotspot{BSSID: "b", At: time.Unix(1e9, 0)}
			h.Beacon, h.Kind = Read(elements, "s", keys)
			tree := New([3]byte{10, 64, 1}, rand.New(rand.NewPCG(1, 0)))
			tree.Step(h.At, []Hotspot{h}, false)
			tree.Step(h.At, []Hotspot{h}, true)
			if own := tree.Beacon(""); !own.valid() {
				t.Errorf("after hearing %+v the node announces %+v, which is not valid", h.Beacon, own)
			}
		}
	})
}
