package receipts

import (
	"math/rand/v2"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope"
	"outrider/node/chat/epochs"
)

// RadioPatience is how long receipts are gathered at most where they may cross a packet radio.
// There each takes a second or two of a channel that all share.
const RadioPatience = 15 * time.Minute

// minRadioPatience still gathers the receipts for a backlog of old messages.
const minRadioPatience = 3 * time.Minute

// radioWait is how long the receipt for a message waits for others; 0 unless it may have to cross
// a packet radio to reach the message's author. It is random, or all readers of a message would
// answer at once. The time that the author has waited already, age, counts towards it.
func radioWait(ep *epochs.Epochs, at envelope.Ref, p bundle.Precedence, age time.Duration) time.Duration {
	info, _ := ep.Ring.Info(at.Epoch)
	if p >= bundle.Immediate || !ep.PathAmong(info.Members...).Packet {
		return 0
	}
	if int(at.Slot) < len(info.Members) {
		if author := ep.PathAmong(info.Members[at.Slot]); author.Known && !author.Packet {
			return 0
		}
	}
	patience := max(RadioPatience-max(age, 0), minRadioPatience)
	return patience - rand.N(patience/3)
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
