package delivery

import (
	"cmp"
	"context"
	"slices"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/epochs"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/repair"
	"outrider/node/chat/rooms"
)

// A resender acts on a reader's answer: it records what the reader has, and encrypts the rest again.
type resender struct {
	history.Owner
	hist          *history.History
	epochs        *epochs.Epochs
	rooms         *rooms.Rooms
	screens       *screens
	undelivered   *undelivered
	outbox        *outbox
	progress      *progress
	confirmations *confirmations
}

// A repairResult is what an answer has led to.
type repairResult struct {
	confirmed, resent int           // messages
	keyWait           time.Duration // for how long a key that the reader lacks may still be on its way
}

// A finding is what a reader's device has reported about one message.
type finding struct {
	repair.Entry
	chain      repair.Chain
	device     identity.DeviceID
	precedence bundle.Precedence
	recheck    bool // it overrides the device's earlier receipts
	stalled    bool // the device has answered several queries without progress
}

// apply acts on an answer, on urgent and old messages first.
func (rs *resender) apply(ctx context.Context, n repair.Received, stalled bool, pause pauseFunc) (result repairResult, err error) {
	var findings []finding
	for c, e := range n.Entries() {
		r, err := rs.hist.Known(rs.Device, uint64(e.Sent))
		if err != nil {
			return result, err
		}
		if r != nil {
			findings = append(findings, finding{*e, c, n.Device, r.Prec, n.Recheck(), stalled})
		}
	}
	slices.SortFunc(findings, func(a, b finding) int {
		return cmp.Or(cmp.Compare(b.precedence, a.precedence), cmp.Compare(a.Sent, b.Sent))
	})
	renewed := map[identity.Conversation]bool{}
	for _, f := range findings {
		if err := pause(); err != nil {
			return result, err
		}
		if err := rs.applyFinding(ctx, f, renewed, &result); err != nil {
			return result, err
		}
	}
	return result, nil
}

func (rs *resender) applyFinding(ctx context.Context, f finding, renewed map[identity.Conversation]bool, result *repairResult) error {
	r, err := rs.hist.Known(rs.Device, uint64(f.Sent))
	if r == nil || !r.Out || r.Synced || r.Gone || r.BurnedOn(f.device) {
		return err
	}
	i := slices.IndexFunc(r.Devices, func(d history.DeviceRecord) bool { return d.ID == f.device })
	if i < 0 {
		return nil // it was not addressed to this device
	}
	before := r.Devices[i]
	wasComplete := r.CompleteOn(before)
	rs.record(r, &r.Devices[i], f)
	complete := r.CompleteOn(r.Devices[i])
	if !complete && rs.mustResend(ctx, r, r.Devices[i], f, wasComplete) {
		result.resent++
		return rs.resend(ctx, r, f, renewed)
	}
	if !complete && rs.lacksLargeKey(r, f) {
		result.keyWait = max(result.keyWait, rs.keyWait(r, r.Devices[i]))
	}
	unchanged := r.Devices[i] == before && complete == wasComplete
	if r.Live() || unchanged {
		return nil
	}
	if complete && !wasComplete {
		result.confirmed++
	}
	return rs.save(ctx, r)
}

// record updates a device's receipts. Only a recheck takes any back, because an ordinary answer
// may be older than they are.
func (rs *resender) record(r *history.Record, d *history.DeviceRecord, f finding) {
	// A reader keeps no row of a reaction or of a replaced item. For other messages an opened index
	// proves nothing by itself, since a rollback here may have used the index twice.
	opened := f.Status == repair.Opened && (r.Remark() || d.Got)
	has := f.Status == repair.Stored || opened
	hasFile := has && (opened || f.Flags&repair.Complete != 0)
	if f.recheck && !hasFile {
		r.NoteFileLoss(d)
	}
	if has || f.recheck {
		d.Got = has
		d.Lost = d.Lost || !has
	}
	if r.File != nil && (hasFile || f.recheck) {
		d.Lost = d.Lost || !hasFile
		d.File = hasFile
		if r.Sole && d == &r.Devices[0] {
			r.File.Arrived = hasFile
		}
	}
	switch {
	case !d.Got:
		d.Read = false // d.Fetched stays: the person has had it
	case has && f.Flags&repair.Read != 0:
		rs.confirmations.noteReceipt(r, d, content.TypeRead)
	case has && f.Flags&repair.Fetched != 0:
		rs.confirmations.noteReceipt(r, d, content.KindFetched)
	}
}

// mustResend decides whether a message that device d lacks is encrypted again now. If not, it stays
// unconfirmed, and a later query asks about it again.
func (rs *resender) mustResend(ctx context.Context, r *history.Record, d history.DeviceRecord, f finding, wasComplete bool) bool {
	if !rs.outbox.canReseal(r) || r.SealedInVain() || r.Repairs >= maxSealings || !rs.outbox.entitled(r)(d) {
		return false
	}
	if !rs.epochs.Reachable(r.To()) {
		return false
	}
	if r.Sealed.Epoch != f.chain.Epoch || r.Sealed.Index != f.Index {
		return false // it was encrypted again since the query
	}
	age := time.Duration(rs.Elapsed()-r.Sealed.At) * time.Second
	backoffElapsed := age >= repair.ResendPause.After(r.Repairs)
	switch {
	case rs.lacksLargeKey(r, f):
		return f.recheck || backoffElapsed && rs.keyWait(r, d) == 0
	case f.Status.Unreadable(), f.Status == repair.Opened:
		return f.recheck || backoffElapsed
	case f.Status == repair.Absent:
		stuck := f.stalled && age >= repair.AbsentPause.After(r.Repairs+1)
		gone := backoffElapsed && rs.vanished(ctx, r, r.Sealed)
		return f.recheck || stuck || gone
	case f.Status == repair.Stored: // only its file is incomplete
		gone := backoffElapsed && rs.vanished(ctx, r, r.Blob())
		return wasComplete || gone
	}
	return false
}

// lacksLargeKey reports whether the repair of a finding would replace a large room's key.
func (rs *resender) lacksLargeKey(r *history.Record, f finding) bool {
	return f.Status == repair.NoKey && rs.outbox.inNewestLargeEpoch(r)
}

// keyWait returns for how long the wraps that lead to r's epoch are still too young to have reached device d.
func (rs *resender) keyWait(r *history.Record, d history.DeviceRecord) time.Duration {
	lineage := rs.epochs.Ring.Lineage(r.Sealed.Epoch)
	if len(lineage) == 0 {
		return 0
	}
	key, _ := rs.epochs.Ring.Info(lineage[len(lineage)-1]) // the later ones are small steps
	pause := pathTo(rs.Cfg, len(key.Members), recipientOf(r, d)).KeyPause(r.Repairs)
	return max(pause-key.Age, 0)
}

// vanished reports whether the mesh no longer has a bundle of r. A sole reader's purge does not
// count, since that is the receipt.
func (rs *resender) vanished(ctx context.Context, r *history.Record, b *history.SealedRecord) bool {
	if b == nil || !b.Taken {
		return false
	}
	ex := rs.Cfg.Agent.Explain(ctx, b.ID)
	confirmed := ex.Purged && rs.outbox.purgeConfirms(r)
	return !ex.Held && !confirmed
}

// purgeConfirms reports whether an old purge of r's bundles still shows that its reader has it. It
// does not once that reader has answered a recheck without the message.
func (ob *outbox) purgeConfirms(r *history.Record) bool {
	if !r.Sole || len(r.Devices) == 0 {
		return false
	}
	return !r.Devices[0].Lost || !supportsRepair(ob.Cfg, recipientOf(r, r.Devices[0]))
}

// resend encrypts a message again. The first of a conversation starts a new epoch, and the room's
// operations go with it. In a large room, only a reader who lacks the newest epoch is worth that.
func (rs *resender) resend(ctx context.Context, r *history.Record, f finding, renewed map[identity.Conversation]bool) error {
	in := r.To()
	var err error
	if !renewed[in] {
		renewed[in] = true
		rooms.GiveAgain(rs.rooms, in, f.device)
		err = rs.epochs.Renew(in)
	}
	if f.Status == repair.NoKey && rs.outbox.inNewestLargeEpoch(r) {
		err = rs.epochs.Ring.Refresh(rs.epochs.SealedAs(in))
	}
	if err != nil {
		return err
	}
	r.Repairs++
	return rs.outbox.reseal(ctx, r)
}

func (ob *outbox) inNewestLargeEpoch(r *history.Record) bool {
	newest, _ := ob.epochs.Ring.Newest(ob.epochs.SealedAs(r.To()))
	return r.Sealed != nil && newest == r.Sealed.Epoch && ob.epochs.InLarge(r.To())
}

// save stores changed receipts.
func (rs *resender) save(ctx context.Context, r *history.Record) error {
	t := rs.hist.Begin()
	rs.progress.delivered(t, r)
	if !r.Settled() {
		rs.undelivered.reopen(t, r)
	}
	if err := rs.hist.Commit(ctx, t); err != nil {
		return err
	}
	if r.Sealed != nil && r.Settled() {
		rs.outbox.purgeBundles(ctx, r) // also a sole reader's, who may have it from an earlier bundle
	}
	rs.screens.Changed(r)
	return nil
}
