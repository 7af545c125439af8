// Package tree decides which other node's hotspot a node joins. A Raspberry Pi's radio has one
// station beside its hotspot, so the nodes within range of each other form a tree, in which each
// joins its parent. Start with [New] and [Tree.Step]. ../PROTOCOL.md has the format and the rules.
//
// Each node announces its path to the root in its [Beacon]. The tree with the lowest root absorbs
// every other that it meets, and a node never joins one whose path contains itself.
//
// The package has no clock and does no I/O. A Tree is not safe for concurrent use.
package tree

import (
	"bytes"
	"cmp"
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
	"time"

	"outrider/node/internal/base/backoff"
)

const (
	// MaxChildren is how many nodes join one hotspot. They take places from its phones.
	MaxChildren = 5
	// firstHost is the last byte of the address of slot 0. NetworkManager's DHCP server begins at 10.
	firstHost = 2
	// maxPath bounds the depth of a tree, so that a beacon fits in one element.
	maxPath = 12

	// heardFor is how long a beacon counts. It spans three scans.
	heardFor = 16 * time.Second
	// joinTimeout and lossTimeout are how long a station may be unassociated, before and after it first was.
	joinTimeout, lossTimeout = 10 * time.Second, 2 * time.Second
	// holdDown is how long paths through a lost node are ignored, while others still announce them.
	holdDown = 10 * time.Second
	// rootFirst is how long a child leaves a better tree to its root, whose move costs nobody a link.
	rootFirst = 5 * time.Second

	// A link below weakSignal is given up for one of at least goodSignal. Both are in dBm.
	weakSignal, goodSignal = -80, -68
)

// joinRetry is the pause after failing to join a hotspot.
var joinRetry = backoff.Exponential{Min: 10 * time.Second, Max: 5 * time.Minute}

// A Hotspot is what a scan has last heard of an access point.
type Hotspot struct {
	BSSID, SSID string
	Signal      int // dBm
	At          time.Time
	Kind        Kind
	Beacon      Beacon // for the kinds Outdated and Current
}

// A Link is a hotspot to join, and the address to take there. The zero value is none.
type Link struct {
	BSSID, SSID, Password string
	Address               netip.Prefix
}

func linkTo(h Hotspot, slot uint8) Link {
	return Link{BSSID: h.BSSID, SSID: h.SSID, Password: h.Beacon.Password, Address: h.Beacon.address(slot)}
}

// A Tree is one node's place in its tree.
type Tree struct {
	id     ID
	subnet []byte
	rand   *rand.Rand

	parent   *parent // nil for a root
	children [MaxChildren]ID
	better   time.Time // since when a better tree has been heard
	lost     map[ID]time.Time
	failed   backoffs
	visits   visits
}

type parent struct {
	Hotspot  // as last read
	slot     uint8
	deadline time.Time // for being associated
	joined   bool
	outdated time.Time // since when it has had an earlier network secret
}

// New returns a root without children. subnet has the first three bytes of its hotspot's address.
func New(subnet [3]byte, r *rand.Rand) *Tree {
	return &Tree{
		id: ID(max(r.Uint32(), 1)), subnet: subnet[:], rand: r, lost: map[ID]time.Time{},
		failed: newBackoffs(joinRetry), visits: newVisits(r),
	}
}

// Step takes the results of the scans, and whether the station is associated with the link that the
// last Step returned. It returns the link to use now. Call it about once a second.
func (t *Tree) Step(now time.Time, scanned []Hotspot, associated bool) Link {
	heard := slices.DeleteFunc(slices.Clone(scanned), func(h Hotspot) bool { return now.Sub(h.At) > heardFor })
	maps.DeleteFunc(t.lost, func(_ ID, at time.Time) bool { return now.Sub(at) > holdDown+heardFor })
	t.failed.forget(now)
	t.admitChildren(heard)
	outsiders := slices.DeleteFunc(slices.Clone(heard), func(h Hotspot) bool { return !t.isOutdatedOutsider(h) })
	if link, visiting := t.visits.step(now, outsiders, t.parent == nil); visiting {
		if t.parent != nil {
			t.parent.deadline = now.Add(joinTimeout) // for the return
		}
		return link
	}
	t.followParent(now, heard, associated)
	t.chooseParent(now, heard)
	if t.parent == nil {
		return Link{}
	}
	return linkTo(t.parent.Hotspot, t.parent.slot)
}

// Beacon returns what to announce after the last Step.
func (t *Tree) Beacon(password string) Beacon {
	b := Beacon{Password: password, Subnet: t.subnet, Path: []ID{t.id}, Children: slices.Clone(t.children[:])}
	if t.parent != nil {
		b.Path, b.Slot = slices.Concat(t.parent.Beacon.Path, b.Path), t.parent.slot
	}
	for len(b.Children) > 0 && b.Children[len(b.Children)-1] == 0 {
		b.Children = b.Children[:len(b.Children)-1]
	}
	return b
}

// ChildAddresses returns the addresses that other nodes take on a hotspot, whose own is given.
func ChildAddresses(hotspot netip.Addr) netip.Prefix { return netip.PrefixFrom(hotspot, 29).Masked() }

// admitChildren gives each slot to one of the nodes that claim it. Its holder keeps it.
func (t *Tree) admitChildren(heard []Hotspot) {
	var next [MaxChildren]ID
	for _, h := range heard {
		if h.Kind < Outdated || !h.Beacon.isChildOf(t.id) {
			continue
		}
		if slot := h.Beacon.Slot; next[slot] == 0 || h.Beacon.self() == t.children[slot] {
			next[slot] = h.Beacon.self()
		}
	}
	t.children = next
}

// isOutdatedOutsider reports whether a node needs a visit to get the newest network secret.
func (t *Tree) isOutdatedOutsider(h Hotspot) bool {
	return h.Kind == Outdated && h.Beacon.Path[0] != t.Beacon("").Path[0] && !bytes.Equal(h.Beacon.Subnet, t.subnet)
}

// followParent takes over the parent's new path, or leaves a parent that no longer serves.
func (t *Tree) followParent(now time.Time, heard []Hotspot, associated bool) {
	p := t.parent
	if p == nil {
		return
	}
	if associated {
		p.deadline, p.joined = now.Add(lossTimeout), true
		t.failed.clear(p.BSSID)
	}
	if now.After(p.deadline) {
		if p.joined {
			t.lost[p.Beacon.self()] = now
		} else {
			t.failed.fail(p.BSSID, now)
		}
		t.parent = nil
		return
	}
	i := slices.IndexFunc(heard, func(h Hotspot) bool { return h.BSSID == p.BSSID })
	if i < 0 || heard[i].Kind == Unreadable { // this node is about to get the new secret over that link
		return
	}
	if !t.adopt(now, heard[i]) {
		t.parent = nil
	}
}

// adopt reads the parent's beacon, and reports whether the parent still serves.
func (t *Tree) adopt(now time.Time, h Hotspot) bool {
	p := t.parent
	if h.Kind == Plain {
		t.lost[p.Beacon.self()] = now
		return false
	}
	if h.Kind == Current {
		p.outdated = now
	} else if now.Sub(p.outdated) > handover { // it has not taken the new secret, so it is revoked
		t.visits.failed.fail(h.BSSID, now)
		t.lost[h.Beacon.self()] = now
		return false
	}
	if before := p.Beacon.Path; h.Beacon.Path[0] != before[0] {
		// A node of the old path that is the root now has lost the one above it.
		if at := slices.Index(before, h.Beacon.Path[0]); at > 0 {
			t.lost[before[at-1]] = now
		}
	}
	if holder := h.Beacon.holder(p.slot); holder != 0 && holder != t.id {
		p.slot, _ = t.freeSlot(h.Beacon)
	}
	p.Hotspot = h
	return t.fitsBelow(h.Beacon)
}

// fitsBelow reports whether this node can be a child of the one that has sent b.
func (t *Tree) fitsBelow(b Beacon) bool {
	_, hasRoom := t.freeSlot(b)
	return hasRoom && len(b.Path) < maxPath && !slices.Contains(b.Path, t.id) && !bytes.Equal(b.Subnet, t.subnet)
}

// freeSlot returns this node's slot in b, or else a random free one.
func (t *Tree) freeSlot(b Beacon) (slot uint8, ok bool) {
	var free []uint8
	for slot := range uint8(MaxChildren) {
		switch b.holder(slot) {
		case t.id:
			return slot, true
		case 0:
			free = append(free, slot)
		}
	}
	if len(free) == 0 {
		return 0, false
	}
	return free[t.rand.IntN(len(free))], true
}

// rank orders trees, the best first. A single node ranks below any group, so that its arrival
// changes nobody else's link.
func rank(b Beacon) uint64 {
	if len(b.Path) == 1 && !slices.ContainsFunc(b.Children, func(id ID) bool { return id != 0 }) {
		return 1<<32 | uint64(b.Path[0])
	}
	return uint64(b.Path[0])
}

// chooseParent joins a better tree, or replaces a weak link within the same.
func (t *Tree) chooseParent(now time.Time, heard []Hotspot) {
	own := t.Beacon("")
	candidates := slices.DeleteFunc(slices.Clone(heard), func(h Hotspot) bool { return !t.mayJoin(now, h) })
	if len(candidates) == 0 {
		t.better = time.Time{}
		return
	}
	best := slices.MinFunc(candidates, preferred)
	isBetter := rank(best.Beacon) < rank(own) && best.Beacon.Path[0] != own.Path[0]
	if !isBetter {
		t.better = time.Time{}
	} else if t.better.IsZero() {
		t.better = now
	}
	moves := isBetter && (t.parent == nil || now.Sub(t.better) >= rootFirst)
	strengthens := t.parent != nil && best.Beacon.Path[0] == own.Path[0] && t.parent.Signal < weakSignal && best.Signal >= goodSignal
	if moves || strengthens {
		slot, _ := t.freeSlot(best.Beacon)
		t.parent = &parent{Hotspot: best, slot: slot, deadline: now.Add(joinTimeout), outdated: now}
		t.better = time.Time{}
	}
}

func (t *Tree) mayJoin(now time.Time, h Hotspot) bool {
	if h.Kind != Current || !t.fitsBelow(h.Beacon) || t.failed.bars(h.BSSID, now) {
		return false
	}
	for _, id := range h.Beacon.Path {
		lostAt, isLost := t.lost[id]
		if id != h.Beacon.self() { // a beacon of its own shows at once that a node is back
			lostAt = lostAt.Add(holdDown)
		}
		if isLost && !h.At.After(lostAt) {
			return false
		}
	}
	return true
}

// preferred orders possible parents: by their tree, then those with a good signal by depth, then by signal.
func preferred(a, b Hotspot) int {
	depth := func(h Hotspot) int {
		if h.Signal < goodSignal {
			return maxPath
		}
		return len(h.Beacon.Path)
	}
	return cmp.Or(cmp.Compare(rank(a.Beacon), rank(b.Beacon)), cmp.Compare(depth(a), depth(b)), cmp.Compare(b.Signal, a.Signal))
}
