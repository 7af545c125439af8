package topology

import (
	"slices"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/identity"
)

const (
	// A path costs the airtime of a short message on each net, and hopCost to prefer fewer nets.
	usualMessage = 300
	hopCost      = time.Millisecond
	// doubtCost is added for a step that may not work. Any path without one is better.
	doubtCost = 1000 * time.Hour

	maxWitnesses = bundle.MaxHint / len(Name{})
)

// A view is a net as one node has described it.
type view struct {
	Net
	owner identity.NodeID
}

// A step is the last part of the best path to a node.
type step struct {
	from  Name
	via   *view
	first *view // the net on which the path leaves this node
	cost  time.Duration
}

func (s step) doubtful() bool { return s.cost >= doubtCost }

// A Map holds the best path from this node to each node that is known on some net. It does not
// change. A nil Map knows nobody.
type Map struct {
	self  Name
	views []*view
	best  map[Name]step
}

// newMap joins this node's nets with the announcements of others.
func newMap(self identity.NodeID, own []Net, others []Announcement) *Map {
	m := &Map{self: NameOf(self)}
	for _, a := range slices.Concat([]Announcement{{Bridge: self, Nets: own}}, others) {
		for _, n := range a.Nets {
			m.views = append(m.views, &view{n, a.Bridge})
		}
	}
	m.findPaths()
	return m
}

// findPaths relaxes the steps of all views until none improves a path (Bellman-Ford). A bridge
// reaches the members that it lists as present. That an absent member is reached is doubtful, and
// so is the step from a member to a bridge: the bridge may have gone since it announced.
func (m *Map) findPaths() {
	m.best = map[Name]step{m.self: {}}
	for improved := true; improved; {
		improved = false
		for _, v := range m.views {
			owner, cost := NameOf(v.owner), hopCost+v.airtime(usualMessage)
			for _, name := range v.Present {
				improved = m.relax(owner, name, v, cost) || improved
				improved = m.relax(name, owner, v, cost+doubtCost) || improved
			}
			for _, name := range v.Absent {
				improved = m.relax(owner, name, v, cost+doubtCost) || improved
			}
		}
	}
}

// relax records a step if it gives a better path, and reports whether it does.
func (m *Map) relax(from, to Name, via *view, cost time.Duration) bool {
	start, reached := m.best[from]
	if old, known := m.best[to]; !reached || known && old.cost <= start.cost+cost {
		return false
	}
	s := step{from: from, via: via, first: start.first, cost: start.cost + cost}
	if from == m.self {
		s.first = via
	}
	m.best[to] = s
	return true
}

// path calls visit for each step to a node, from the last to the first.
func (m *Map) path(to Name, visit func(step)) {
	for to != m.self {
		s := m.best[to]
		visit(s)
		to = s.from
	}
}

// Reaches reports whether all nodes have a path on which every node is in contact with the next.
func (m *Map) Reaches(nodes []identity.NodeID) bool {
	return m != nil && !slices.ContainsFunc(nodes, func(id identity.NodeID) bool {
		s, known := m.best[NameOf(id)]
		return !known || s.doubtful()
	})
}

// Witnesses names the channels that no path to the readers takes, each by a node that is on it and
// on no net that carries their mail. It returns nil if a reader's place is unknown.
func (m *Map) Witnesses(readers []identity.NodeID) (witnesses []Name) {
	carrying := m.needed(readers)
	if carrying == nil {
		return nil
	}
	informed, heardBefore := m.spread(carrying)
	var bordering []*view
	for _, v := range m.views {
		if !carrying[v] && informed[NameOf(v.owner)] {
			bordering = append(bordering, v)
		}
	}
	slices.SortStableFunc(bordering, func(a, b *view) int { return int(a.RateBps/8) - int(b.RateBps/8) })
	for _, v := range bordering {
		if len(witnesses) == maxWitnesses || slices.ContainsFunc(witnesses, func(w Name) bool { return contains(v.Present, w) }) {
			continue
		}
		candidates := slices.DeleteFunc(slices.Clone(v.Present), func(name Name) bool { return informed[name] })
		if len(candidates) > 0 {
			// One that was never on a carrying net is the least likely to appear there.
			i := slices.IndexFunc(candidates, func(name Name) bool { return !heardBefore[name] })
			witnesses = append(witnesses, candidates[max(i, 0)])
		}
	}
	return witnesses
}

// needed returns the nets on the paths to the readers, or nil if one has no path. A reader who is
// not in contact may be listening on any channel that has heard it. If none has, its radio may
// have been silent from the start, so this node's own channels count too.
func (m *Map) needed(readers []identity.NodeID) map[*view]bool {
	if m == nil || len(readers) == 0 {
		return nil
	}
	nets := map[*view]bool{}
	mark := func(s step) { nets[s.via] = true }
	for _, id := range readers {
		reader := NameOf(id)
		s, known := m.best[reader]
		if !known {
			return nil
		}
		m.path(reader, mark)
		if !s.doubtful() {
			continue
		}
		heard := m.channelsOf(reader)
		if len(heard) == 0 {
			heard = m.viewsOwnedBy(m.self)
		}
		for _, v := range heard {
			nets[v] = true
			m.path(NameOf(v.owner), mark)
		}
	}
	return nets
}

// channelsOf returns the reachable channels that have a node as their owner or as a member.
func (m *Map) channelsOf(node Name) []*view {
	return slices.DeleteFunc(slices.Clone(m.views), func(v *view) bool {
		_, reached := m.best[NameOf(v.owner)]
		return !reached || !v.isChannel() || !contains(v.Present, node) && !contains(v.Absent, node) && NameOf(v.owner) != node
	})
}

func (m *Map) viewsOwnedBy(node Name) []*view {
	return slices.DeleteFunc(slices.Clone(m.views), func(v *view) bool { return NameOf(v.owner) != node })
}

// spread adds the links of all nodes that get a bundle to the nets that carry it. It returns those
// nodes, and the absent members of those nets.
func (m *Map) spread(carrying map[*view]bool) (informed, absent map[Name]bool) {
	informed, absent = map[Name]bool{m.self: true}, map[Name]bool{}
	done := map[*view]bool{}
	for more := true; more; {
		more = false
		for _, v := range m.views {
			if done[v] || !carrying[v] && (v.isChannel() || !informed[NameOf(v.owner)]) {
				continue
			}
			done[v], carrying[v], more = true, true, true
			informed[NameOf(v.owner)] = true
			for _, name := range v.Present {
				informed[name] = true
			}
			for _, name := range v.Absent {
				absent[name] = true
			}
		}
	}
	return informed, absent
}

// Slowest returns the slowest channel on those paths to some nodes that take several nets: the node
// that has described the channel, and its rate. The rate is 0 if there is none.
func (m *Map) Slowest(nodes []identity.NodeID) (at identity.NodeID, rateBps uint64) {
	if m == nil {
		return at, 0
	}
	for _, id := range nodes {
		if s, known := m.best[NameOf(id)]; !known || s.from == m.self {
			continue
		}
		m.path(NameOf(id), func(s step) {
			if rate := uint64(s.via.RateBps); s.via.isChannel() && rate > 0 && (rateBps == 0 || rate <= rateBps) {
				at, rateBps = s.via.owner, rate
			}
		})
	}
	return at, rateBps
}

// Beyond returns the neighbour through which a node is in contact, and whether the way from that
// neighbour crosses a channel. ok is false for a neighbour, and for a node that may not be reached.
func (m *Map) Beyond(node identity.NodeID) (neighbour identity.NodeID, byRadio, ok bool) {
	if !m.Reaches([]identity.NodeID{node}) {
		return neighbour, false, false
	}
	m.path(NameOf(node), func(s step) {
		if s.from != m.self { // a step without doubt leads from the owner of its view
			neighbour, ok = s.via.owner, true
			byRadio = byRadio || s.via.isChannel()
		}
	})
	return neighbour, byRadio, ok
}

// slowestAirtime is how long a short message takes on the slowest net that is in reach.
func (m *Map) slowestAirtime() (d time.Duration) {
	for _, v := range m.views {
		if _, reached := m.best[NameOf(v.owner)]; reached && len(v.Present) > 0 {
			d = max(d, v.airtime(usualMessage))
		}
	}
	return d
}

// A place says how a node is related to one of this node's channels.
type place uint8

const (
	beside place = iota + 1 // it is on the channel, but its best path takes another net
	behind                  // its best path begins with the channel
)

// places returns the nodes that are on or behind a channel of this node.
func (m *Map) places(channel *Net) map[Name]place {
	places := map[Name]place{}
	for _, name := range channel.Present {
		places[name] = beside
	}
	for name, s := range m.best {
		// A path that begins with another node's view may begin with any channel of this one.
		if s.first != nil && (s.first.Name == channel.Name || NameOf(s.first.owner) != m.self) {
			places[name] = behind
		}
	}
	return places
}
