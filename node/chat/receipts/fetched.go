package receipts

import (
	"cmp"
	"math"
	"slices"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/node/chat/epochs"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// rideTime is how long the news that a client has fetched a message waits for a receipt to
// travel in. A read receipt within that time replaces it.
func rideTime(ep *epochs.Epochs, e envelope.EpochID, p bundle.Precedence) time.Duration {
	if p >= bundle.Immediate || !ep.PathIn(e).Scarce() {
		return 0
	}
	return maxRide
}

const maxRide = 2 * time.Minute

// fetchedRanges bounds what receipts repeat of one author's messages, which may never be read.
const fetchedRanges = 64

// skipsFetched reports whether a member of an epoch is not known to understand KindFetched.
func skipsFetched(roster chat.Roster, m envelope.Member) bool {
	return !chat.DeviceUnderstands(roster, m.User, m.Device, uint64(content.KindFetched))
}

// ConfirmFetched adds to a tx that the author of a message is to be told that a client has it.
func (rc *Receipts) ConfirmFetched(t *history.Tx, r *history.Record) {
	rc.activity.note()
	if r.Revised != nil {
		rc.ConfirmFetched(t, r.AsChange())
	}
	e := r.Sealed.Epoch
	oldDeviceOfAuthor := func(m envelope.Member) bool { return m.User == r.By() && skipsFetched(rc.Cfg.Roster, m) }
	if info, held := rc.epochs.Ring.Info(e); !held || slices.ContainsFunc(info.Members, oldDeviceOfAuthor) {
		return
	}
	at := envelope.Ref{Epoch: e, Slot: r.Sealed.Slot, Index: r.Sealed.Index}
	if rc.tallies.note(t, Note{Kind: content.KindFetched, At: at, Prec: r.Prec}) {
		return
	}
	rc.changeIndex(t, history.RecFetched, r, func(ranges []envelope.Range, n uint32) []envelope.Range {
		return epochs.AddIndex(ranges[max(0, len(ranges)+1-fetchedRanges):], n)
	})
	rc.oweWithin(t, e, oweFetched, max(rideTime(rc.epochs, e, r.Prec), rc.radioWaits.begin(t, at, r.Prec, 0)))
}

// A ride is what waits to travel with the next receipt of an epoch.
type ride struct {
	what  owing
	until time.Duration // by Elapsed
}

// oweWithin is owe for what may wait for another receipt.
func (rc *Receipts) oweWithin(t *history.Tx, e envelope.EpochID, what owing, wait time.Duration) {
	if wait == 0 {
		rc.owe(t, e, what)
		return
	}
	rc.storeOwed(t, e, what)
	t.Then(func() {
		rc.rides[e] = ride{rc.rides[e].what | what, cmp.Or(rc.rides[e].until, rc.Cfg.Clock.Elapsed()+wait)}
	})
}

func (rc *Receipts) forgetFetched(t *history.Tx, r *history.Record) {
	if rc.recs.Has(bandName(history.RecFetched, r.Sealed.Epoch, int(r.Sealed.Slot))) {
		rc.changeIndex(t, history.RecFetched, r, epochs.WithoutIndex)
	}
}

// endRides makes a receipt due where none has come by in time.
func (rc *Receipts) endRides(now time.Duration) {
	for e, r := range rc.rides {
		if now >= r.until {
			rc.owed[e] |= r.what
			delete(rc.rides, e)
		}
	}
}

// adapt fits the ticks of KindFetched to the readers of an epoch, and reports whether anything
// is left to send. If all understand them, they replace the delivery ticks and cost nothing.
// Earlier releases skip them in a single tally, but could not verify a joint one.
func (ts *tallies) adapt(tally *content.Tally, info envelope.EpochInfo, alone bool) bool {
	first := slices.IndexFunc(tally.Ticks, func(m content.Tick) bool { return m.Kind == content.KindFetched }) // they sort last
	old := func(m envelope.Member) bool { return skipsFetched(ts.Cfg.Roster, m) }
	switch {
	case first < 0:
	case !slices.ContainsFunc(info.Members, old):
		for _, m := range slices.Clone(tally.Ticks[first:]) {
			for n := range epochs.News(m.Ranges, nil) {
				updateTick(tally, content.TypeReceipt, envelope.Ref{Epoch: m.Epoch, Slot: m.Slot, Index: n}, epochs.WithoutIndex)
			}
		}
	case !alone:
		tally.Ticks = tally.Ticks[:first]
		return first > 0 || tally.Removal != [8]byte{}
	}
	return true
}

// activity knows when a client of the user last fetched or read a message in this session.
type activity struct {
	history.Owner
	heard bool
	at    time.Duration // by Elapsed
}

func (a *activity) note() { a.heard, a.at = true, a.Cfg.Clock.Elapsed() }

// idle is the value of content.ClientReport.Idle.
func (a *activity) idle() uint16 {
	minutes := (a.Cfg.Clock.Elapsed() - a.at) / time.Minute
	if !a.heard || minutes >= math.MaxUint16 || a.Cfg.Policies.Policy(a.User).NoLastSeen != "" {
		return 0
	}
	return uint16(minutes) + 1
}
