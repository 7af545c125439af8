package receipts

import (
	"context"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/node/chat/epochs"
	"outrider/node/chat/history"
)

// Tallies of a small room are frequent, and nobody else can purge them. So each repeats and
// purges the one before for as long as it stays short: relays and newcomers carry far fewer.
const (
	rollingBytes    = 96 // of the body: one step of padding more than the shortest tally
	rollingMessages = 32 // each is a row that its author writes again
)

// A lastTally is the newest that this device has sent in an epoch.
type lastTally struct {
	Sealed history.SealedRecord `cbor:"1,keyasint"`
	Body   []byte               `cbor:"2,keyasint"`
}

// rolled returns a body that says what two do; nil if that would be too long.
func rolled(bodies ...[]byte) []byte {
	var sum content.Tally
	left := rollingMessages
	for _, body := range bodies {
		t, err := content.ParseTally(body)
		if err != nil {
			return nil
		}
		if t.Removal != [8]byte{} {
			sum.Removal = t.Removal
		}
		for _, m := range t.Ticks {
			for n := range epochs.News(m.Ranges, nil) {
				left--
				if left < 0 {
					return nil
				}
				add(&sum, m.Kind, envelope.Ref{Epoch: m.Epoch, Slot: m.Slot, Index: n})
			}
		}
	}
	body, err := sum.Encode()
	if err != nil || len(body) > rollingBytes {
		return nil
	}
	return body
}

// sendAlone sends a tally as a message of this device. It lives as long as the network
// permits, since no later one may repeat it.
func (ts *tallies) sendAlone(ctx context.Context, e envelope.EpochID, body []byte) error {
	ep, name := ts.below.Epochs, history.RecNewest+e.String()+"/t/"
	var last lastTally
	var both []byte
	if ep.ArchiveFlags(e) == 0 && ts.below.Recs.Read(name, &last) { // an archive would record each reading again
		both = rolled(last.Body, body)
	}
	if both != nil {
		body = both
	}
	reported, err := content.ClientReport{Idle: ts.activity.idle()}.AddTo(body)
	if err != nil {
		return err
	}
	b, err := ep.SendControl(ctx, e, content.TypeTally, reported, bundle.Routine, ts.Cfg.MaxTTL)
	if err != nil {
		return err
	}
	ts.cost.add(len(reported))
	if b.Sole || len(body) > rollingBytes {
		return nil
	}
	if both != nil {
		withdraw(ctx, ep, last.Sealed)
	}
	t := ts.below.Hist.Begin()
	ts.below.Recs.Set(t, name, lastTally{b.Rec, body})
	return ts.below.Hist.CommitRows(ctx, t)
}
