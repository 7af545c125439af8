package mesh

import (
	"slices"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/mesh/internal/broadcast"
	"outrider/mesh/internal/crossing"
	"outrider/mesh/reconcile"
	"outrider/mesh/routing"
)

const (
	// hintLife is the age from which a bundle's hint is ignored. It has then come by a detour, and
	// its author may have been cut off from news of its readers.
	hintLife = 10 * time.Minute
	// freshFor is the age up to which no neighbour is expected to have a bundle from elsewhere.
	freshFor = time.Minute
	// maxHeard bounds the bundles that are remembered between their reception and their commit.
	maxHeard = 4096
)

// A Bridging says how a channel treats bundles that came to this node by another medium.
type Bridging struct {
	// On enables routing hints and the share for positions. Otherwise everything enters at once.
	On bool
	// Sole says that no other medium of this node reaches a neighbour on the channel. New bundles
	// are then sent without being offered first.
	Sole bool
	// Doubt, if positive, says that readers may have moved behind the channel. What was withheld
	// enters, and so does what is written within that time.
	Doubt time.Duration
	// Covered says that faster media reach every neighbour on the channel. This node's own positions
	// are then made at the pace of those media, and wait for the share like positions from elsewhere.
	Covered bool
}

// Bridge sets how a channel treats bundles from elsewhere. A channel starts with the zero Bridging.
func (s *Shell) Bridge(channel string, b Bridging) {
	s.onChannels(func(d *channelDriver) {
		if d.port.status.Name == channel {
			d.host.bridge.set(d.now(), b)
			d.cross()
		}
	})
}

// A bridge is the state of a channel whose node has other media too.
type bridge struct {
	Bridging
	queue   crossing.Queue
	trusted time.Duration          // hints of bundles written before this time are ignored
	heard   map[broadcast.Key]bool // received on this channel, and not yet on disk
}

func (b *bridge) set(now time.Duration, to Bridging) {
	if !b.On || !to.On || to.Doubt > 0 {
		b.queue.Release()
		b.trusted = max(b.trusted, now+to.Doubt)
	}
	b.Bridging = to
}

func (b *bridge) received(key broadcast.Key) {
	if b.heard == nil || len(b.heard) >= maxHeard {
		b.heard = map[broadcast.Key]bool{}
	}
	b.heard[key] = true
}

// unneeded reports whether the author of a bundle knows of no reader behind this channel.
func (h *channelHost) unneeded(b bundle.Bundle) bool {
	hint := b.Hop.Hint()
	if hint == nil || !routing.TakesHint(b.Header) {
		return false
	}
	var salt reconcile.Salt
	h.shell.look(func(m *Machine, _ Time) { salt = m.env.Config.Salt })
	named := func(id identity.NodeID) bool { return routing.Names(hint, salt, b.Header, routing.Witness(id[:])) }
	return named(h.shell.cfg.Self) || slices.ContainsFunc(h.neighbours, named)
}

// seriesOf identifies the series of a live position. One without a serial is a series of its own.
func seriesOf(key broadcast.Key, h bundle.Header) crossing.Series {
	if h.Serial.Number != 0 {
		first := h.Serial.Back(1).Key
		key = broadcast.Key(reconcile.Salt{}.Hash(slices.Concat(h.Tag[:], first[:])))
	}
	return crossing.Series(key | 1)
}

// offer gives the engine an item that is newly on disk, or queues it if it is to wait.
func (d *channelDriver) offer(now time.Duration, it broadcast.Item) {
	br := &d.host.bridge
	heard := br.heard[it.Key]
	delete(br.heard, it.Key)
	if br.queue.Holds(it.Key) {
		return
	}
	routed := slices.Contains([]broadcast.Class{broadcast.Mail, broadcast.Live, broadcast.Receipt, broadcast.Large}, it.Class)
	if heard || !br.On || !routed {
		d.engine.Add(now, d.ranked(it))
		return
	}
	b, ok := d.host.bundle(it.Key)
	age := b.Hop.AgeDuration()
	e := crossing.Entry{Item: it, Known: !ok || age > freshFor}
	e.Spare = ok && age < hintLife && now-age-time.Second >= br.trusted && d.host.unneeded(b) // ages are rounded down
	var series crossing.Series
	if it.Class == broadcast.Live {
		series = seriesOf(it.Key, b.Header)
	}
	pacedByAuthor := it.Own && !br.Covered
	paced := series != 0 && !pacedByAuthor && d.packet == nil // a packet radio has its own share for positions
	if !e.Spare && !paced || !br.queue.Add(now, e, series) {
		d.enter(now, e)
	}
}

// enter gives the engine an item from elsewhere.
func (d *channelDriver) enter(now time.Duration, e crossing.Entry) {
	if d.packet == nil {
		e.Own = e.Own || d.host.bridge.Sole && !e.Known // the engine pushes what no neighbour can have
		if e.Spare {
			e.Queue = max(e.Queue, broadcast.Large)
		}
	}
	d.engine.Add(now, d.ranked(e.Item))
}

// cross lets the items enter whose time has come.
func (d *channelDriver) cross() {
	if d.host.bridge.queue.Idle() {
		return
	}
	now := d.now()
	stats := d.engine.Stats(now)
	c := crossing.Channel{Rate: stats.Rate, Keying: stats.Keying, Load: stats.Load, Nodes: len(d.host.neighbours) + 1}
	enter, forget, next := d.host.bridge.queue.Poll(now, c)
	for _, key := range forget {
		d.engine.Remove(now, key)
	}
	for _, e := range enter {
		d.enter(now, e)
	}
	d.refetch = min(d.refetch, next)
}
