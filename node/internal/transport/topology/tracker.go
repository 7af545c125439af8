package topology

import (
	"maps"
	"slices"
	"time"

	"outrider/mesh"
	"outrider/mesh/identity"
)

const (
	// After a reader has moved, hints may be wrong until its new place has reached all authors.
	// That is taken to last doubtTime and the airtime of doubtMessages on the slowest net.
	doubtTime     = 15 * time.Second
	doubtMessages = 40
	// maxBridges bounds the announcements in a map. The youngest count.
	maxBridges = 64
)

// A Tracker follows the nets of one node. It is for one goroutine.
type Tracker struct {
	self      identity.NodeID
	observed  observed
	announcer announcer
	started   bool

	own      []Net
	others   []Announcement
	current  *Map
	places   map[string]map[Name]place // by net
	doubtful map[string]bool           // nets behind which a node has appeared that authors may not know of
}

// NewTracker returns a tracker that knows no net.
func NewTracker(self identity.NodeID) *Tracker {
	return &Tracker{self: self, observed: observed{}, places: map[string]map[Name]place{}, doubtful: map[string]bool{}}
}

// A Result is what follows from one update.
type Result struct {
	Map *Map // nil while no bridge is known
	// Announce, if not nil, is to be sent. Call Tracker.Sent once it is on disk.
	Announce *Announcement
	Channels map[string]mesh.Bridging // by Medium.Channel
}

// Update takes this node's media and all valid announcements, its own included. Wall is the time
// that numbers announcements.
func (t *Tracker) Update(now, wall time.Time, media []Medium, announcements []Announcement) Result {
	own, others := t.newest(announcements)
	if own.Number > t.announcer.last.Number {
		t.announcer.last = own
	}
	if !t.started {
		t.started = true
		t.observed.restore(own)
	}
	nets := t.observed.update(now, media)
	t.remap(nets, others)

	r := Result{Map: t.current, Channels: map[string]mesh.Bridging{}}
	wanted := t.announcer.wanted(t.self, nets, others)
	send, unannounced := t.announcer.due(now, NameOf(t.self), wanted, len(others)+1)
	if send {
		r.Announce = &Announcement{Bridge: t.self, Number: max(wall.UnixMilli(), t.announcer.last.Number+1), Nets: wanted, Made: now}
	}
	for _, m := range media {
		if m.Channel != "" {
			r.Channels[m.Channel] = t.bridging(m.netName(), wanted)
		}
	}
	if !unannounced {
		clear(t.doubtful)
	}
	return r
}

// Sent notes that an announcement of Update has been stored.
func (t *Tracker) Sent(a Announcement) { t.announcer.sent(a, len(t.others)+1) }

// newest returns the last announcement of this node, and those of the other bridges, sorted.
func (t *Tracker) newest(announcements []Announcement) (own Announcement, others []Announcement) {
	newest := map[identity.NodeID]Announcement{}
	for _, a := range announcements {
		if old, known := newest[a.Bridge]; !known || a.Number > old.Number {
			newest[a.Bridge] = a
		}
	}
	own = newest[t.self]
	delete(newest, t.self)
	others = slices.DeleteFunc(slices.Collect(maps.Values(newest)), func(a Announcement) bool { return len(a.Nets) == 0 })
	slices.SortFunc(others, func(a, b Announcement) int { return b.Made.Compare(a.Made) })
	others = others[:min(len(others), maxBridges)]
	slices.SortFunc(others, func(a, b Announcement) int { return a.Bridge.Compare(b.Bridge) })
	return own, others
}

// remap makes a new map if anything has changed, and notes the nets behind which nodes have appeared.
func (t *Tracker) remap(nets []Net, others []Announcement) {
	same := func(a, b Announcement) bool { return a.Bridge == b.Bridge && a.Number == b.Number }
	if equalNets(nets, t.own) && slices.EqualFunc(others, t.others, same) {
		return
	}
	t.own, t.others, t.current = nets, others, nil
	before := t.places
	t.places = map[string]map[Name]place{}
	if len(nets) < 2 && len(others) == 0 {
		return
	}
	t.current = newMap(t.self, nets, others)
	for i, n := range nets {
		if !n.isChannel() {
			continue
		}
		t.places[n.Name] = t.current.places(&nets[i])
		for name, now := range t.places[n.Name] {
			if now > before[n.Name][name] {
				t.doubtful[n.Name] = true
			}
		}
	}
}

// hearsUnannouncedWitness reports whether a channel has a member that this node has not announced
// there, but that an announcement lists on some channel. Authors may use it to name that channel as
// unneeded, even if it is this one as another bridge describes it.
func (t *Tracker) hearsUnannouncedWitness(channel string, wanted []Net) bool {
	heard, announced := netNamed(wanted, channel), netNamed(t.announcer.last.Nets, channel)
	if heard == nil || announced == nil {
		return false
	}
	return slices.ContainsFunc(heard.Present, func(member Name) bool {
		lists := func(a Announcement) bool { return a.listsOnAChannel(member) }
		return !contains(announced.Present, member) && (lists(t.announcer.last) || slices.ContainsFunc(t.others, lists))
	})
}

// bridging returns how a channel is to treat bundles from the other nets.
func (t *Tracker) bridging(name string, wanted []Net) (b mesh.Bridging) {
	channel := netNamed(t.own, name)
	if channel == nil || len(t.own) < 2 {
		return b
	}
	b.On, b.Sole = true, true
	for _, other := range t.own {
		if other.Name != name && slices.ContainsFunc(other.Present, func(n Name) bool { return contains(channel.Present, n) }) {
			b.Sole = false
		}
	}
	b.Covered = len(channel.Present) > 0 && !slices.ContainsFunc(channel.Present, func(n Name) bool { return t.places[name][n] == behind })
	if t.doubtful[name] || t.hearsUnannouncedWitness(name, wanted) {
		b.Doubt = doubtTime + doubtMessages*t.current.slowestAirtime()
	}
	return b
}
