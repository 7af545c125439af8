package topology

import (
	"maps"
	"math"
	"slices"
	"time"

	"outrider/mesh/identity"
)

const (
	// absentFor is how long a net remembers a member that it no longer hears.
	absentFor = 72 * time.Hour
	// maxRemembered bounds the absent members of a net.
	maxRemembered = 1024
)

// A Medium is what a node observes of one of its nets at one moment.
type Medium struct {
	Channel string // empty for links
	RateBps uint64
	Nodes   []identity.NodeID
}

// netName is the name of the medium's net, which has to fit an announcement.
func (m Medium) netName() string { return m.Channel[max(0, len(m.Channel)-maxNetName):] }

// observed is a node's memory of its own nets, by name.
type observed map[string]*observedNet

type observedNet struct {
	rate  uint32
	heard map[Name]time.Time // when each member was last in contact
}

func (o observed) net(name string) *observedNet {
	if o[name] == nil {
		o[name] = &observedNet{heard: map[Name]time.Time{}}
	}
	return o[name]
}

// restore takes the members of an announcement from before a restart as absent.
func (o observed) restore(a Announcement) {
	for _, n := range a.Nets {
		net := o.net(n.Name)
		net.rate = n.RateBps
		for _, name := range slices.Concat(n.Present, n.Absent) {
			net.heard[name] = a.Made
		}
	}
}

// update takes the media as they are now, and returns the nets that have members, sorted by name.
func (o observed) update(now time.Time, media []Medium) (nets []Net) {
	present := map[string][]Name{}
	for _, m := range media {
		net := o.net(m.netName())
		// The estimate moves all the time, and is a guess without neighbours.
		if rate := min(m.RateBps, math.MaxUint32); len(m.Nodes) > 0 && differs(uint64(net.rate), rate, 20) {
			net.rate = uint32(rate)
		}
		for _, id := range m.Nodes {
			net.heard[NameOf(id)] = now
			present[m.netName()] = append(present[m.netName()], NameOf(id))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(o)) {
		n := Net{Name: name, RateBps: o[name].rate, Present: slices.Compact(slices.SortedFunc(slices.Values(present[name]), compareNames))}
		n.Absent = o[name].absent(now, n.Present)
		if len(n.Present)+len(n.Absent) == 0 {
			delete(o, name)
			continue
		}
		nets = append(nets, n)
	}
	return nets
}

// absent forgets the members that have been away too long, and lists the other absent ones.
func (n *observedNet) absent(now time.Time, present []Name) (names []Name) {
	for _, name := range slices.SortedFunc(maps.Keys(n.heard), compareNames) {
		switch {
		case contains(present, name):
		case now.Sub(n.heard[name]) > absentFor || len(names) == maxRemembered:
			delete(n.heard, name)
		default:
			names = append(names, name)
		}
	}
	return names
}

// differs reports whether one of two rates exceeds the other by more than a percentage.
func differs(a, b, percent uint64) bool { return max(a, b)*100 > min(a, b)*(100+percent) }
