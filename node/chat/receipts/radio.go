package receipts

import (
	"math/rand/v2"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope"
	"outrider/mesh/wake"
	"outrider/node/chat/epochs"
	"outrider/node/chat/history"
)

// RadioPatience is how long receipts are gathered at most where they may cross a packet radio.
// There each takes a second or two of a channel that all share.
const RadioPatience = 15 * time.Minute

// minRadioPatience still gathers the receipts for a backlog of old messages.
const minRadioPatience = 3 * time.Minute

// radioWaits knows the authors whose receipts are being gathered for a packet radio, so that the
// wait can end when a faster path appears. The path may well appear a moment after their mail.
type radioWaits struct {
	epochs  *epochs.Epochs
	authors map[author]<-chan struct{} // closed when the path may have changed
}

// An author is a member of an epoch.
type author struct {
	epoch envelope.EpochID
	slot  int
}

// byPacketRadio reports whether a receipt may have to cross a packet radio to reach an author.
func (w *radioWaits) byPacketRadio(a author) bool {
	if !w.epochs.PathIn(a.epoch).Packet {
		return false
	}
	path := w.epochs.PathToMember(a.epoch, a.slot)
	return path.Packet || !path.Known
}

// begin returns how long the receipt for a message waits for others, and notes the wait within t.
// It is 0 unless the receipt may have to cross a packet radio. It is random, or all readers of a
// message would answer at once. The time that the author has waited already, age, counts towards it.
func (w *radioWaits) begin(t *history.Tx, at envelope.Ref, p bundle.Precedence, age time.Duration) time.Duration {
	a, changed := author{at.Epoch, int(at.Slot)}, w.epochs.Cfg.PathsChanged()
	if p >= bundle.Immediate || !w.byPacketRadio(a) {
		return 0
	}
	t.Then(func() { w.authors[a] = changed })
	patience := max(RadioPatience-max(age, 0), minRadioPatience)
	return patience - rand.N(patience/3)
}

// endNeedlessRadioWaits brings forward the receipts for the authors to whom a faster path has appeared.
func (rc *Receipts) endNeedlessRadioWaits(now time.Duration) {
	w := rc.radioWaits
	for a, changed := range w.authors {
		info, _ := rc.epochs.Ring.Info(a.epoch)
		riding, rides := rc.rides[a.epoch]
		tallyDue, tallied := rc.tallies.due[info.Group]
		if !rides && !tallied {
			delete(w.authors, a)
			continue
		}
		if !wake.Fired(changed) {
			continue
		}
		w.authors[a] = rc.Cfg.PathsChanged()
		if w.byPacketRadio(a) {
			continue
		}
		delete(w.authors, a)
		if rides {
			rc.rides[a.epoch] = ride{riding.what, now}
		}
		if tallied {
			rc.tallies.due[info.Group] = min(tallyDue, now+gatherTime(len(info.Members)))
		}
	}
}

// EndRadioWaits makes due what is being gathered for a packet radio, and reports whether there is any.
func (rc *Receipts) EndRadioWaits() (some bool) {
	for e, r := range rc.rides {
		if rc.epochs.EpochByRadio(e) {
			rc.owed[e] |= r.what
			rc.owedAt, some = 0, true
		}
	}
	for c := range rc.tallies.due {
		if e, _ := rc.epochs.Ring.Newest(rc.epochs.SealedAs(c)); rc.epochs.EpochByRadio(e) {
			rc.tallies.due[c], some = 0, true
		}
	}
	return some
}
