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

// DueBatches groups the receipts and tallies that are due by the channel that they enter.
func (rc *Receipts) DueBatches() map[string]Batch {
	now := rc.Cfg.Clock.Elapsed()
	rc.endRides(now)
	rc.selection = selection{epochs: map[envelope.EpochID]string{}, rooms: map[identity.Conversation]string{}}
	batches := map[string]Batch{}
	add := func(e envelope.EpochID, c identity.Conversation) (channel string) {
		info, _ := rc.epochs.Ring.Info(e)
		b := Batch{Devices: max(1, len(info.Members)), Urgent: rc.urgent[c]}
		if on := rc.epochs.PathAmong(info.Members...).Channel; on.Thin() {
			b.Channel = on
		}
		batches[b.Channel.Name] = batches[b.Channel.Name].Join(b)
		return b.Channel.Name
	}
	if now >= rc.owedAt {
		for e := range rc.owed {
			rc.selection.epochs[e] = add(e, rc.epochs.OfEpoch(e))
		}
	}
	for c, due := range rc.tallies.due {
		if now >= due {
			e, _ := rc.epochs.Ring.Newest(rc.epochs.SealedAs(c))
			rc.selection.rooms[c] = add(e, c)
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

// A selection limits a round of sending to one batch. The zero value selects everything.
type selection struct {
	epochs map[envelope.EpochID]string      // the channels of the receipts that DueBatches found
	rooms  map[identity.Conversation]string // and of the tallies
	only   *string
}

func selects[K comparable](channels map[K]string, only *string, key K) bool {
	channel, found := channels[key]
	return only == nil || found && channel == *only
}

func (s selection) hasEpoch(e envelope.EpochID) bool     { return selects(s.epochs, s.only, e) }
func (s selection) hasRoom(c identity.Conversation) bool { return selects(s.rooms, s.only, c) }

// Select limits SendDue and SendTallies to the batch of DueBatches on a channel, until Spent.
func (rc *Receipts) Select(channel string) { rc.selection.only = &channel }

// Spent ends a round of sending. It returns the bundles and their bytes of payload since the last.
func (rc *Receipts) Spent() (bundles, bytes int) {
	c := rc.cost
	rc.cost, rc.selection.only = cost{}, nil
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
