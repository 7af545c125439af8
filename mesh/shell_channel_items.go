package mesh

import (
	"slices"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/internal/broadcast"
	"outrider/mesh/internal/step"
)

// apply brings the engine up to date with the machine.
func (d *channelDriver) apply(n step.ChannelUpdate) {
	now := d.now()
	if n.Reset {
		d.started = true
		d.recheck()
		all := slices.Clone(n.All) // all channels get the same
		for i, it := range all {
			all[i] = d.ranked(it)
		}
		d.engine.Reset(now, d.host.bridge.queue.Rekey(all))
	}
	d.change(now, n.Changes)
	if n.Reset {
		d.deliver(now, d.auth.Reopen(now)) // the engine now has the keys of the new secret
	}
	for _, r := range n.Rechecks {
		if r.Cause == RecheckForced {
			d.host.bridge.queue.Named(r.Key)
		}
		if r.Cause != RecheckReconnected && r.Precedence >= bundle.Immediate { // digests find what a new neighbour lacks
			d.engine.Retry(now, r.Key, d.fallback != nil && len(d.fallback.Missing()) > 0)
		}
	}
	if n.Reset || n.Pieces {
		d.refetch = min(d.refetch, now+20*time.Millisecond)
	}
	d.cross()
}

// change applies the changes of one step. Removals come last, so that a position can take over
// the place in the queue of the one that it replaces.
func (d *channelDriver) change(now time.Duration, changes []step.ChannelChange) {
	queue := &d.host.bridge.queue
	for _, c := range changes {
		if c.Purged {
			queue.Purged(c.Key)
			d.engine.Purged(now, c.Key)
		}
		if c.Offered {
			d.offer(now, c.Item)
		}
	}
	for _, c := range changes {
		if !c.Offered && queue.Remove(c.Key) {
			d.engine.Remove(now, c.Key)
		}
	}
}

// noteOpened tells the channels that a reader may be about to confirm an urgent message.
func (s *Shell) noteOpened(h bundle.Header) {
	if h.Precedence >= bundle.Immediate && h.Kind != bundle.KindControl && h.Flags&bundle.FlagLive == 0 {
		s.onChannels(func(d *channelDriver) { d.engine.UrgentOpened(d.now()) })
	}
}

func (d *channelDriver) ranked(it broadcast.Item) broadcast.Item {
	if d.packet != nil {
		return shortFirst(it)
	}
	return it
}

// refresh tells the engine what to fetch, and on a packet radio what to offer and to whom.
func (d *channelDriver) refresh() {
	var only map[broadcast.Key]bool
	d.refetch = d.now() + refetchPeriod
	if d.packet != nil {
		d.cover()
		d.engine.SetOffers(d.now(), d.packet.offers(d.engine.Large()))
		only = d.packet.confirmed
	}
	pieces, kept, archive := d.host.missing(only)
	d.engine.SetArchive(archive)
	d.engine.Fetch(d.now(), broadcast.File, pieces)
	d.engine.Fetch(d.now(), broadcast.Kept, kept)
	d.cross()
}
