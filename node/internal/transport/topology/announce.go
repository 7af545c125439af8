package topology

import (
	"slices"
	"time"

	"outrider/mesh/airtime"
	"outrider/mesh/identity"
)

const (
	// Life is the lifetime of an announcement. A bridge renews it after half of that.
	Life = 24 * time.Hour

	// A node that has joined a net is announced after joinDelay, in which others often follow.
	// Any other change has to last for minorDelay.
	joinDelay  = 5 * time.Second
	minorDelay = time.Minute
	// Of bridges between the same nets, each waits turnDelay longer than the one with the next
	// lower name, whose announcement usually makes its own needless.
	turnDelay = 10 * time.Second
	maxTurns  = 6

	// All announcements together take airtime.Announcements of a channel, after announceBurst of each bridge.
	announceBurst    = 3
	announceOverhead = 350 // bytes of signature, bundle, frame and purge
)

// A change is how the nets of a node differ from what it has announced.
type change uint8

const (
	unchanged change = iota
	minor            // a member has left, a rate has changed, or the announcement is old
	joined           // a member is present that others take for absent or do not know
)

// An announcer decides when a node announces its nets.
type announcer struct {
	last  Announcement
	since [joined + 1]time.Time // from when a change of each kind has been waiting
	paid  time.Time             // when the airtime of the earlier announcements is earned
}

// wanted returns what a node should have announced: its nets if it is a bridge that no other
// announcement describes, or else nothing.
func (a *announcer) wanted(self identity.NodeID, nets []Net, others []Announcement) []Net {
	announcing := len(a.last.Nets) > 0
	if len(nets) < 2 || !announcing && !joinsDifferentNets(nets) {
		return nil
	}
	nets = announceable(nets)
	for _, o := range others {
		if (!announcing || o.Bridge.Compare(self) < 0) && describes(o, nets) {
			return nil
		}
	}
	return nets
}

// joinsDifferentNets reports whether some neighbours of a node are not on all of its working nets.
func joinsDifferentNets(nets []Net) bool {
	working := slices.DeleteFunc(slices.Clone(nets), func(n Net) bool { return len(n.Present) == 0 })
	return slices.ContainsFunc(working, func(n Net) bool { return !slices.Equal(n.Present, working[0].Present) })
}

// describes reports whether another bridge is on all of some nets, and has announced all their members.
func describes(other Announcement, nets []Net) bool {
	bridge, working := NameOf(other.Bridge), 0
	for _, n := range nets {
		if len(n.Present) == 0 {
			continue
		}
		working++
		members := slices.DeleteFunc(slices.Clone(n.Present), func(name Name) bool { return name == bridge })
		same := func(o Net) bool {
			return o.isChannel() == n.isChannel() && (containsAll(o.Present, members) || !o.isChannel() && len(o.Present) == maxLinked)
		}
		if n.isChannel() && !contains(n.Present, bridge) || !slices.ContainsFunc(other.Nets, same) {
			return false
		}
	}
	return working > 1
}

// compare classifies the difference between the last announcement and the wanted one.
func (a *announcer) compare(now time.Time, wanted []Net) change {
	c := unchanged
	if len(wanted) != len(a.last.Nets) || len(wanted) > 0 && now.Sub(a.last.Made) > Life/2 {
		c = minor
	}
	for _, n := range wanted {
		old := netNamed(a.last.Nets, n.Name)
		switch {
		case old == nil && len(n.Present) > 0, old != nil && !containsAll(old.Present, n.Present):
			return joined
		case old == nil, len(old.Present) != len(n.Present), differs(uint64(old.RateBps), uint64(n.RateBps), 50):
			c = minor
		}
	}
	return c
}

// due reports whether the wanted nets are to be announced now, and whether a member that has joined
// is still unannounced.
func (a *announcer) due(now time.Time, self Name, wanted []Net, bridges int) (send, unannounced bool) {
	c := a.compare(now, wanted)
	for kind := minor; kind <= joined; kind++ {
		if c < kind {
			a.since[kind] = time.Time{}
		} else if a.since[kind].IsZero() {
			a.since[kind] = now
		}
	}
	if c == unchanged {
		return false, false
	}
	delay := minorDelay
	if c == joined {
		delay = joinDelay
	}
	if len(a.last.Nets) == 0 {
		delay += turnDelay * time.Duration(min(lowerBridges(self, wanted), maxTurns))
	}
	affordable := !now.Before(a.paid.Add(-(announceBurst - 1) * pause(wanted, bridges)))
	return now.Sub(a.since[c]) >= delay && affordable, c == joined
}

// lowerBridges counts the nodes with a lower name that are on all working nets of this one.
func lowerBridges(self Name, nets []Net) (count int) {
	working := slices.DeleteFunc(slices.Clone(nets), func(n Net) bool { return len(n.Present) == 0 })
	if len(working) == 0 {
		return 0
	}
	for _, name := range working[0].Present {
		missing := func(n Net) bool { return !contains(n.Present, name) }
		if compareNames(name, self) < 0 && !slices.ContainsFunc(working, missing) {
			count++
		}
	}
	return count
}

// pause is the time in which a bridge earns the airtime of one announcement on its slowest net.
func pause(nets []Net, bridges int) (d time.Duration) {
	size := len(Announcement{Nets: nets}.Encode()) + announceOverhead
	for _, n := range nets {
		d = max(d, n.airtime(size))
	}
	return d * time.Duration(max(bridges, 1)) * 100 / airtime.Announcements
}

// sent notes an announcement that is on disk.
func (a *announcer) sent(own Announcement, bridges int) {
	if a.paid.Before(own.Made) {
		a.paid = own.Made
	}
	a.paid = a.paid.Add(pause(own.Nets, bridges))
	a.last, a.since = own, [joined + 1]time.Time{}
}
