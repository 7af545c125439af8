package uplink

import (
	"context"
	"math"
	"os"
	"slices"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"outrider/mesh"
	"outrider/mesh/bundle"
	"outrider/node/internal/base/sleep"
	"outrider/offline/coresync"
)

const (
	verifyTick  = 500 * time.Millisecond
	verifyBatch = 128             // names in one request: 0.4 s of a 64 kb/s link
	verifyDelay = 2 * time.Second // after a reconnection, so that waiting mail goes first
	verifyRetry = 5 * time.Second // after an error, doubled up to catchUpMax
	maxChecks   = 65_536          // in one queue; a sweep finds the others

	// Routine checks are paid from a credit, which grows with the link's other traffic.
	creditPerMille = 15
	maxCredit      = 16 << 10 // bytes; checks of FLASH and IMMEDIATE may overdraw it by as much
	requestCost    = 450      // bytes, about
	nameCost       = 25
	// A quiet link earns little credit, and urgent checks may have spent it. So that a few open
	// bundles are still checked, up to freeChecks go without credit once in freeEvery.
	freeChecks = 16
	freeEvery  = 10 * time.Minute
	// receiptTime is the age before which the lack of a receipt is no reason for a check.
	receiptTime = 30 * time.Second

	// How many of the newest bundles, and as many purge records, a probe asks for.
	probeAfterCut   = 8
	probeAtStart    = 128 // after a restart, the ledger cannot tell uploads from downloads
	probeAfterReset = 512 // uploads since the mailbox service started over are among them

	sweepEvery = time.Hour // from the end of one sweep to the next
	sweepPage  = 4096      // items taken from the node's index at once
	sweepFile  = "sweep"   // exists while a sweep after a loss is unfinished
	// A core that keeps losing data gets an immediate sweep only this often, after a burst.
	lossEvery = 10 * time.Minute
	lossBurst = 8
)

// A check asks whether the core still has an item.
type check struct {
	coresync.Name
	downloaded bool // its file, if any, is left to the gateway that uploaded it
}

// acknowledged is what a verifier works on: the items that the core has acknowledged.
type acknowledged interface {
	// newest returns up to n items whose ledger rank is below a limit, the highest first, and the last one's rank.
	newest(n int, below uint32) (list []check, last uint32)
	// probe returns the n newest bundles and purge records, and the newest files.
	probe(n int) []check
	// repair asks the core for items, starts to upload the missing ones, and reports whether there were any.
	repair(ctx context.Context, list []check) (lost bool, err error)
}

// A verifier decides when the core is asked whether it still has what it acknowledged:
//
//   - Open bundles are checked when the mesh's schedule says so (mesh.Recheck).
//   - A probe checks the newest items after every cut. A core that was restored from a backup
//     has lost the newest first, so a few suffice however many there are.
//   - A sweep checks all items, also those that get no receipt. It runs at once if anything was
//     missing or the operator asks, and otherwise as the credit allows.
//
// It is safe for concurrent use.
type verifier struct {
	items  acknowledged
	status func() coresync.Status
	marker string // path of sweepFile
	losses *rate.Limiter
	idler  idler // must also be woken when Status.LostFeeds changes

	// These belong to run.
	credit    int64 // bytes
	earned    int64 // Status.Bytes up to which credit was given
	lostFeeds uint64
	lastFree  time.Time // of the last due checks that went without credit

	mu       sync.Mutex
	now      checkQueue // probes and forced checks, which need no credit
	due      [mesh.Precedences]checkQueue
	sweep    sweep
	checking bool // a batch that needs no credit is under way
}

// A sweep passes through the ledger from the newest entry to the oldest.
type sweep struct {
	start  time.Time // not before
	urgent bool      // it needs no credit
	below  uint32    // rank of the last item of page
	page   []check
}

// A checkQueue is a bounded FIFO without duplicates.
type checkQueue struct {
	list   []check
	queued map[check]bool
}

func (q *checkQueue) add(c check) {
	if q.queued == nil {
		q.queued = map[check]bool{}
	}
	if !q.queued[c] && len(q.list) < maxChecks {
		q.list, q.queued[c] = append(q.list, c), true
	}
}

// take appends to batch until that has n checks.
func (q *checkQueue) take(batch []check, n int) []check {
	n = min(n-len(batch), len(q.list))
	for _, c := range q.list[:n] {
		delete(q.queued, c)
	}
	batch, q.list = append(batch, q.list[:n]...), q.list[n:]
	return batch
}

// newVerifier must be called before anything is uploaded in this run.
func newVerifier(items acknowledged, status func() coresync.Status, marker string) *verifier {
	st := status()
	v := &verifier{items: items, status: status, marker: marker, losses: rate.NewLimiter(rate.Every(lossEvery), lossBurst), earned: st.Bytes, lostFeeds: st.LostFeeds}
	v.sweep = sweep{start: time.Now().Add(sweepEvery), below: math.MaxUint32}
	if _, err := os.Stat(marker); err == nil {
		v.sweepNow()
	}
	v.lastFree = time.Now()
	v.probe(probeAtStart)
	return v
}

// probe queues a check of the newest items. Call it when a connection has ended: uploads over
// the next one would hide a loss.
func (v *verifier) probe(n int) { v.checkNow(v.items.probe(n)...) }

func (v *verifier) checkNow(list ...check) {
	defer v.idler.wake()
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, c := range list {
		v.now.add(c)
	}
}

// recheck queues the bundles of a check by the mesh's schedule.
func (v *verifier) recheck(r mesh.Recheck) {
	defer v.idler.wake()
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, b := range r.Bundles {
		c := check{Name: coresync.Name{Tag: b.Tag, ID: b.ID}}
		switch {
		case r.Cause == mesh.RecheckForced:
			v.now.add(c)
		case b.Age >= receiptTime:
			v.due[b.Precedence].add(c)
		}
	}
}

// sweepNow starts a sweep that needs no credit, from the beginning.
func (v *verifier) sweepNow() {
	defer v.idler.wake()
	v.mu.Lock()
	defer v.mu.Unlock()
	v.sweep = sweep{urgent: true, below: math.MaxUint32}
}

// busy reports whether checks are unfinished that do not wait for credit.
func (v *verifier) busy() bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.checking || v.sweep.urgent || len(v.now.list) > 0
}

func (v *verifier) run(ctx context.Context) {
	for ctx.Err() == nil {
		st := v.status()
		v.credit = min(v.credit+(st.Bytes-v.earned)/1000*creditPerMille, maxCredit)
		v.earned += (st.Bytes - v.earned) / 1000 * 1000
		if st.LostFeeds != v.lostFeeds {
			v.lostFeeds = st.LostFeeds
			v.probe(probeAfterReset)
		}
		if !st.Up || time.Since(st.Since) < verifyDelay || !v.checkNext(ctx, st) {
			v.pause(ctx)
		}
	}
}

// pause waits for the next tick at which a check may be possible.
func (v *verifier) pause(ctx context.Context) {
	v.mu.Lock()
	queued := len(v.now.list) > 0 || slices.ContainsFunc(v.due[:], func(q checkQueue) bool { return len(q.list) > 0 })
	idle := !queued && !v.sweep.urgent && time.Until(v.sweep.start) > maxIdle
	v.mu.Unlock()
	if idle {
		v.idler.wait(ctx, verifyTick)
	} else {
		sleep.For(ctx, sleep.AlignedTick(verifyTick))
	}
}

// A batchSource is the queue from which a batch of checks comes.
type batchSource uint8

const (
	fromNow batchSource = iota
	fromDue
	fromSweep
	fromUrgentSweep
)

// checkNext checks one batch, and reports whether there was any.
func (v *verifier) checkNext(ctx context.Context, before coresync.Status) bool {
	batch, source := v.next()
	if len(batch) == 0 {
		return false
	}
	lost, err := v.items.repair(ctx, batch)
	for wait := verifyRetry; err != nil && ctx.Err() == nil; wait = min(2*wait, catchUpMax) {
		sleep.For(ctx, wait)
		var more bool
		more, err = v.items.repair(ctx, batch)
		lost = lost || more
	}
	cost := v.status().LookupBytes - before.LookupBytes
	v.earned += cost // checks earn no credit
	if source == fromDue || source == fromSweep {
		v.credit -= cost
	}
	if lost {
		v.foundLoss(source)
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	v.checking = false
	return true
}

// foundLoss has everything checked, since a core rarely loses just one item.
func (v *verifier) foundLoss(source batchSource) {
	_ = os.WriteFile(v.marker, nil, 0o600) // without it, a restart postpones the rest of the sweep
	v.mu.Lock()
	defer v.mu.Unlock()
	switch {
	case v.sweep.urgent && source != fromNow: // the same loss
	case !v.losses.Allow():
		v.sweep.start = time.Time{}
	case source == fromSweep:
		v.sweep.urgent = true
	default:
		v.sweep = sweep{urgent: true, below: math.MaxUint32}
	}
}

// next takes the most important batch that the credit allows.
func (v *verifier) next() (batch []check, source batchSource) {
	v.mu.Lock()
	defer v.mu.Unlock()
	waiting := 0
	for i := range v.due {
		waiting += len(v.due[i].list)
	}
	urgent := len(v.due[bundle.Flash].list) + len(v.due[bundle.Immediate].list)
	switch {
	case len(v.now.list) > 0:
		v.checking = true
		return v.now.take(nil, verifyBatch), fromNow
	case urgent > 0 && v.credit > -maxCredit:
		return v.takeDue(min(urgent, verifyBatch)), fromDue
	case v.sweep.urgent:
		batch = v.takeSweep()
		v.checking = len(batch) > 0
		return batch, fromUrgentSweep
	case waiting > 0 && v.affords(min(waiting, verifyBatch)):
		return v.takeDue(verifyBatch), fromDue
	case waiting > 0 && waiting <= freeChecks && time.Since(v.lastFree) >= freeEvery:
		v.lastFree = time.Now()
		return v.takeDue(waiting), fromNow
	case !time.Now().Before(v.sweep.start) && v.affords(verifyBatch):
		return v.takeSweep(), fromSweep
	}
	return nil, fromNow
}

func (v *verifier) affords(names int) bool { return v.credit >= int64(requestCost+names*nameCost) }

func (v *verifier) takeDue(n int) (batch []check) {
	for p := range slices.Backward(v.due[:]) {
		batch = v.due[p].take(batch, n)
	}
	return batch
}

// takeSweep returns the sweep's next batch, or nothing at its end.
func (v *verifier) takeSweep() (batch []check) {
	s := &v.sweep
	if len(s.page) == 0 {
		s.page, s.below = v.items.newest(sweepPage, s.below)
	}
	if len(s.page) == 0 {
		*s = sweep{start: time.Now().Add(sweepEvery), below: math.MaxUint32}
		_ = os.Remove(v.marker) // if it stays, the next start sweeps again
		return nil
	}
	n := min(verifyBatch, len(s.page))
	batch, s.page = s.page[:n], s.page[n:]
	return batch
}
