package broadcast

import (
	"cmp"
	"iter"
	"maps"
	"slices"
	"time"

	"outrider/mesh/internal/limit"
)

const (
	maxNeighbours = 127
	crowd         = 12 // neighbours, above which their lists could fill the channel
)

// A neighbour is a node that was heard lately.
type neighbour struct {
	name         Name
	met          Time          // when the contact began
	since, heard Time          // since: when it last came back from out of range, or met
	interval     time.Duration // its longest silence
	// confirmed: it has stated our name. So it hears us, and its frames are no recording
	// from before our start.
	confirmed bool
	probes    int // comparisons sent to it while it was not confirmed
	hears     map[Name]listing
	delivery  deliveryRatio // of its frames to this node
	grades    bool          // it states the grades of its links, and elects relays by them
	archive   bool
	patient   bool // its last frame had flagPatient
	silence   silence
	talks     bool // it knows the records of talk
	stream    stream
	calls     callLoad

	// On a packet radio:
	unproven bool            // its last frame was not signed
	covered  bool            // a faster way leads to it
	exposed  Time            // until when that is not believed
	yields   [setCount]uint8 // differences in a row that could be left to others

	// Of its last frame:
	seq         uint16
	lastAt      Time
	lastSize    int
	lastExcess  time.Duration // its delay above the lowest
	lastCarried int           // meter.carried after it

	rate     int64 // as it has measured
	delay    baseline
	busy     [Classes]Time // until when it has more of a class to send
	fetching uint8
	digest   [setCount]uint32
	delayed  [setCount]Time // since when a difference has been left to repairs; 0 if none is
	asked    Time           // its last request or comparison
	echoed   Time           // until when it needs no further echo

	repair, compares, echoes, rates, purges limit.Bucket // what it can make us do
}

// A listing is what a neighbour has last said about a node that it hears.
type listing struct {
	at    Time
	grade grade
}

// expires allows for four lost beacons.
func (n *neighbour) expires() Time { return n.heard + max(5*n.interval, 20*time.Second) }

// silent reports whether three beacons in a row are missing.
func (n *neighbour) silent(now Time) bool { return now-n.heard > 3*n.interval }

// busyUntil is until when it sends classes before end.
func (n *neighbour) busyUntil(end Class) (at Time) {
	for _, t := range n.busy[:end] {
		at = max(at, t)
	}
	return at
}

// reaches reports whether two neighbours are in range of each other, as either says.
func (n *neighbour) reaches(o *neighbour) bool {
	_, there := n.hears[o.name]
	_, back := o.hears[n.name]
	return n == o || there || back
}

// hearsOnly reports whether the neighbour lists one node and no other.
func (n *neighbour) hearsOnly(name Name) bool {
	_, listed := n.hears[name]
	return listed && len(n.hears) == 1
}

// listed takes a NEIGHBOURS record, and the body of its frame's GRADES, if there is one.
func (n *neighbour) listed(now Time, r *record, grades []byte) {
	maps.DeleteFunc(n.hears, func(_ Name, l listing) bool { return !r.partial || now-l.at > 64*n.interval })
	for i, name := range r.words {
		l := listing{at: now, grade: unknown}
		if n.grades {
			l.grade = gradeAt(grades, i)
		}
		if _, known := n.hears[Name(name)]; known || len(n.hears) < maxNeighbours {
			n.hears[Name(name)] = l
		}
	}
}

// neighbours is the two-hop neighbourhood, and the schedule for telling ours.
type neighbours struct {
	metric              // by which relays are elected
	all    []*neighbour // by name
	due    Time         // when the list needs a frame of its own
	repeat int          // how many more frames should carry it
	told   Time
	width  int    // of the list that was told then
	turn   int    // where a partial list goes on
	lost   []Time // when contacts have timed out, the oldest first; each new neighbour makes up for one

	loaded  bool // this node sees a backlog, or a load of loadedFrom
	newFrom Time // contacts that began after it are new
}

func (t *neighbours) search(name Name) (int, bool) {
	return slices.BinarySearchFunc(t.all, name, func(n *neighbour, name Name) int { return cmp.Compare(n.name, name) })
}

func (t *neighbours) get(name Name) *neighbour {
	if i, ok := t.search(name); ok {
		return t.all[i]
	}
	return nil
}

// add returns nil if the table is full of confirmed neighbours.
func (t *neighbours) add(now Time, name Name) *neighbour {
	if len(t.all) == maxNeighbours {
		i := slices.IndexFunc(t.all, func(n *neighbour) bool { return !n.confirmed })
		if i < 0 {
			return nil
		}
		t.remove(t.all[i])
	}
	t.lost = t.lost[:max(len(t.lost)-1, 0)]
	i, _ := t.search(name)
	t.all = slices.Insert(t.all, i, &neighbour{name: name, met: now, since: now, asked: -never, stream: newStream(), hears: map[Name]listing{}})
	return t.all[i]
}

func (t *neighbours) remove(n *neighbour) {
	t.all = slices.DeleteFunc(t.all, func(o *neighbour) bool { return o == n })
	t.tell(never)
}

// listenTime is how long a neighbour that has fallen silent is taken to be still listening.
const listenTime = time.Hour

// timedOut notes that a contact has ended in silence.
func (t *neighbours) timedOut(now Time) {
	t.lost = append(t.lost[max(0, len(t.lost)+1-maxNeighbours):], now)
}

// mayListenSilently reports whether a node may hear this one without being heard, as in radio silence.
func (t *neighbours) mayListenSilently(now Time) bool {
	lostLately := len(t.lost) > 0 && now-t.lost[len(t.lost)-1] < listenTime
	return lostLately || slices.ContainsFunc(t.all, func(n *neighbour) bool { return n.silent(now) || !n.confirmed })
}

func (t *neighbours) tell(by Time) { t.due, t.repeat = min(t.due, by), 2 }

func (t *neighbours) names(keep func(*neighbour) bool) (names []Name) {
	for _, n := range t.all {
		if keep(n) {
			names = append(names, n.name)
		}
	}
	return names
}

// rate is the median of the neighbours' estimates, the higher of two.
func (t *neighbours) rate() int64 {
	rates := make([]int64, len(t.all))
	for i, n := range t.all {
		rates[i] = n.rate
	}
	slices.Sort(rates)
	return rates[len(rates)/2]
}

// within returns a test for hearing a sender as well as this node, or being gone.
func (t *neighbours) within(sender *neighbour) func(Name) bool {
	return func(name Name) bool {
		n := t.get(name)
		return n == nil || t.triesDirect(sender, n) || t.between(sender, n) <= t.outbound(n)
	}
}

// beyond lists the neighbours that a sender reaches better through this node than directly.
func (t *neighbours) beyond(sender *neighbour) []Name {
	return t.names(func(n *neighbour) bool {
		return n.confirmed && !t.triesDirect(sender, n) && t.through(sender, n) < t.between(sender, n)
	})
}

// triesDirect reports whether the link between two neighbours is left to repair whatever its grade,
// because the channel is loaded and one of them is new here. That is this node's own verdict, so it
// must not enter the order of relays, on which all nodes have to agree.
func (t *neighbours) triesDirect(from, to *neighbour) bool {
	return t.loaded && max(from.met, to.met) > t.newFrom && from.reaches(to)
}

// hearsAllWell reports whether a neighbour has good links from this node and from all its other neighbours.
func (t *neighbours) hearsAllWell(n *neighbour) bool {
	weak := func(o *neighbour) bool { return t.between(o, n) > good.transmissions() }
	return t.outbound(n) == good.transmissions() && !slices.ContainsFunc(t.all, weak)
}

// hidden reports whether a neighbour hears a node that this one does not.
func (t *neighbours) hidden() bool { return slices.ContainsFunc(t.all, t.leadsFurther) }

// relays reports whether this node is the best relay between two neighbours: the cheapest, then
// the widest if the metric says so, then the one with the lowest name. Names are compared after an XOR with mix.
func (t *neighbours) relays(mix Name, from, to *neighbour) bool {
	own := t.through(from, to)
	return !slices.ContainsFunc(t.all, func(n *neighbour) bool {
		if n == from || n == to {
			return false
		}
		cost := t.between(from, n) + t.between(n, to)
		order := cmp.Or(cmp.Compare(cost, own), t.compareWidth(n), cmp.Compare(n.name^mix, t.self^mix))
		return order < 0 && (n.grades || t.electsItself(n, mix, from, to))
	})
}

// compareWidth is negative if a neighbour is a wider relay than this node. Both count as they were
// last listed, so that all nodes agree on the order. An earlier release goes by names alone.
func (t *neighbours) compareWidth(n *neighbour) int {
	if !t.widest || !n.grades {
		return 0
	}
	return cmp.Compare(t.width, width(maps.Values(n.hears), func(l listing) grade { return l.grade }))
}

// width counts the good and fair links of a node. The lists of a crowd can be partial, so all its
// nodes have the same width.
func width[Link any](links iter.Seq[Link], gradeOf func(Link) grade) int {
	all, usable := 0, 0
	for l := range links {
		all++
		if gradeOf(l) <= fair {
			usable++
		}
	}
	if all > crowd {
		return crowd
	}
	return usable
}

// electsItself reports whether a neighbour that knows no grades will relay. It does so only between
// nodes that do not hear each other at all, and only if it has the lowest name of those that reach both.
func (t *neighbours) electsItself(relay *neighbour, mix Name, from, to *neighbour) bool {
	precedes := func(n *neighbour) bool { return n.name^mix < relay.name^mix && n.reaches(from) && n.reaches(to) }
	return !from.reaches(to) && relay.name^mix < t.self^mix && !slices.ContainsFunc(t.all, precedes)
}

// fill adds the list after a change, and after each period.
func (t *neighbours) fill(now Time, b *builder, period time.Duration) {
	space, nameBits := b.room()-1, 32
	if slices.ContainsFunc(t.all, func(n *neighbour) bool { return n.delivery.grade != good }) {
		space, nameBits = space-recordOverhead, nameBits+gradeBits
	}
	room := max(8*space/nameBits, 0)
	if t.repeat == 0 && now-t.told < period || room < min(len(t.all), 16) {
		return
	}
	r := record{kind: kindNeighbours, partial: room < len(t.all)}
	for i := range min(room, len(t.all)) {
		if n := t.all[(t.turn+i)%len(t.all)]; n.confirmed {
			r.words = append(r.words, uint32(n.name))
		} else {
			r.words, r.unsure = slices.Insert(r.words, 0, uint32(n.name)), r.unsure+1
		}
	}
	if grades, needed := t.gradesRecord(r.words); needed {
		b.add(grades)
	}
	if b.add(r) {
		t.due = never
		t.repeat = max(t.repeat-1, 0)
		t.told = now
		t.width = width(slices.Values(t.all), func(n *neighbour) grade { return n.delivery.grade })
		t.turn = (t.turn + len(r.words)) % max(len(t.all), 1)
	}
}
