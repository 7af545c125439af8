package receipts

import (
	"outrider/mesh/envelope"
	"outrider/mesh/identity"
	"outrider/node/internal/base/paths"
)

// A Batch describes the receipts and tallies that are due on one channel.
type Batch struct {
	Channel paths.Channel // zero for paths without a thin channel
	Devices int           // in the largest conversation
	Urgent  bool          // they confirm an IMMEDIATE or FLASH message
}

// Join adds another batch on the same channel.
func (b Batch) Join(other Batch) Batch {
	return Batch{other.Channel, max(b.Devices, other.Devices), b.Urgent || other.Urgent}
}

// Channels selects batches by the name of their channel.
type Channels func(name string) bool

// AllChannels selects every batch.
func AllChannels(string) bool { return true }

// channelOf returns the thin channel that the receipts of an epoch enter, if there is one.
func (rc *Receipts) channelOf(e envelope.EpochID) paths.Channel {
	if c := rc.epochs.PathIn(e).Channel; c.Thin() {
		return c
	}
	return paths.Channel{}
}

func (rc *Receipts) newestEpoch(c identity.Conversation) envelope.EpochID {
	e, _ := rc.epochs.Ring.Newest(rc.epochs.SealedAs(c))
	return e
}

// DueBatches groups the receipts and tallies that are due by the name of the channel that they enter.
func (rc *Receipts) DueBatches() map[string]Batch {
	now := rc.Cfg.Clock.Elapsed()
	rc.endNeedlessRadioWaits(now)
	rc.endRides(now)
	batches := map[string]Batch{}
	add := func(e envelope.EpochID, c identity.Conversation) {
		info, _ := rc.epochs.Ring.Info(e)
		b := Batch{rc.channelOf(e), max(1, len(info.Members)), rc.urgent[c]}
		batches[b.Channel.Name] = batches[b.Channel.Name].Join(b)
	}
	if now >= rc.owedAt {
		for e := range rc.owed {
			add(e, rc.epochs.OfEpoch(e))
		}
	}
	for c, due := range rc.tallies.due {
		if now >= due {
			add(rc.newestEpoch(c), c)
		}
	}
	return batches
}

// Due returns the number of devices in the largest conversation in which receipts or a tally
// are due, 0 if none are. urgent is true if they confirm an IMMEDIATE or FLASH message.
func (rc *Receipts) Due() (devices int, urgent bool) {
	var all Batch
	for _, b := range rc.DueBatches() {
		all = all.Join(b)
	}
	return all.Devices, all.Urgent
}

// Spent ends a round of sending. It returns the bundles and their bytes of payload since the last.
func (rc *Receipts) Spent() (bundles, bytes int) {
	c := rc.cost
	rc.cost = cost{}
	rc.forgetUrgency()
	return c.bundles, c.bytes
}

// forgetUrgency unmarks the conversations in which nothing is left to send.
func (rc *Receipts) forgetUrgency() {
	if len(rc.urgent) == 0 {
		return
	}
	owes := map[identity.Conversation]bool{}
	for e := range rc.owed {
		owes[rc.epochs.OfEpoch(e)] = true
	}
	for c := range rc.urgent {
		if _, tally := rc.tallies.due[c]; !tally && !owes[c] {
			delete(rc.urgent, c)
		}
	}
}

type cost struct{ bundles, bytes int }

// sealBytes is about what sealing, signature and padding add to a body.
const sealBytes = 160

func (c *cost) add(body int) { c.bundles, c.bytes = c.bundles+1, c.bytes+sealBytes+body }
