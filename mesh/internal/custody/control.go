package custody

import (
	"bytes"
	"slices"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/internal/frame"
	"outrider/mesh/internal/index"
	"outrider/mesh/internal/step"
)

const (
	maxJudging    = 256              // control objects that await a verdict
	maxDeferred   = 256              // control objects that await their dependencies
	deferredBytes = 1 << 20          // and their payload bytes together
	deferPeriod   = 10 * time.Second // between two attempts
	deferMax      = 10 * time.Minute // after which one is dropped; a neighbour will bring it again
	dailyNew      = 8                // new objects of one key that neighbours may bring in a day
)

// A VerdictCode is a Judge's answer.
type VerdictCode uint8

// The verdicts.
const (
	VerdictForged     VerdictCode = iota // chain or signature does not hold
	VerdictAccept                        // the newest of its key
	VerdictSuperseded                    // a newer one is known
	VerdictLater                         // what it depends on is not here yet
)

// A Judgement is a Verdict as the machine takes it: with a duration for a date.
type Judgement struct {
	Code   VerdictCode
	Key    [16]byte
	Number uint64
	Urgent bool
	Left   time.Duration // validity that is left, 0 for the header's lifetime
}

// A controlHead is the newest object of a key.
type controlHead struct {
	slot   uint32
	number uint64
	day    step.Time    // start of the day that the next two fields count
	today  int          // higher numbers
	swaps  int          // other headers around the same number
	undo   *controlHead // what it superseded, until it is stored
	at     index.Ref
}

// Judged handles the verdict on a control object.
func (cu *Custodian) Judged(t step.Token, v Judgement) {
	a := cu.judging[t]
	if a == nil {
		return
	}
	if a.stale && v.Code == VerdictLater { // what it lacked may have come since
		a.stale = false
		cu.env.Emit(step.JudgeControl{Token: a.Token})
		return
	}
	a.stale = false
	delete(cu.judging, t)
	switch v.Code {
	case VerdictAccept:
		cu.admitNewest(a, v)
	case VerdictSuperseded:
		cu.outdated(a)
	case VerdictLater:
		cu.postpone(a)
	default:
		cu.forged(a)
	}
}

// admitNewest stores a control object if it is the newest of its key.
func (cu *Custodian) admitNewest(a *Arrival, v Judgement) {
	head, known := cu.control[v.Key]
	if known && !cu.newer(a, v, head) {
		cu.outdated(a)
		return
	}
	if !a.own() && !v.Urgent && known && !dayOver(cu.env.Now, head) {
		spent := head.today
		if v.Number == head.number {
			spent = head.swaps // apart, so that re-wrapping does not stop a real update
		}
		if spent >= dailyNew {
			cu.postpone(a)
			return
		}
	}
	cu.admit(a, v)
}

// newer orders the objects of a key identically on all nodes: by number, lifetime, then id.
// Any member can wrap a payload in a new header. This order and the ban on purging keep that
// from expiring it early.
func (cu *Custodian) newer(a *Arrival, v Judgement, head controlHead) bool {
	cur := cu.idx.Entry(head.slot)
	life := cu.env.Lifetime(a.Head.Header)
	switch {
	case v.Number != head.number:
		return v.Number > head.number
	case life != cur.Life:
		return life > cur.Life
	}
	return bytes.Compare(a.Head.ID[:], cur.ID[:]) < 0
}

// dayOver reports whether the day that a head counts is over.
func dayOver(now step.Time, h controlHead) bool { return now.Sub(h.day) >= 24*time.Hour }

// outdated remembers a superseded object outside the set. Sets hold only the newest, so that
// they converge.
func (cu *Custodian) outdated(a *Arrival) {
	cu.env.Drop(step.DropSuperseded)
	if !a.own() && cu.idx.Find(a.Head.ID) == 0 && cu.idx.Len() < cu.env.Limits.Known && !cu.idx.Collides(a.Head.ID) {
		e := cu.idx.NewEntry(a.Head.ID, a.Head.Header, a.Head.Size, a.Head.Hop.Age)
		e.Ingress, e.State = a.Peer.Index, index.Superseded
		cu.addEntry(e)
	}
	cu.refuse(a, frame.CodeSuperseded, step.ErrRefused)
}

func (cu *Custodian) forged(a *Arrival) {
	if l := cu.links.Get(a.Link); l != nil {
		l.Penalize(step.DropForged)
		cu.links.Avoid(l.Peer, cu.idx.Short(a.Head.ID))
	} else {
		cu.env.Drop(step.DropForged)
	}
	cu.refuse(a, frame.CodeBad, step.ErrRefused)
}

// postpone keeps an object in memory until its dependencies may have arrived.
func (cu *Custodian) postpone(a *Arrival) {
	if a.own() {
		cu.refuse(a, frame.CodeLater, step.ErrLater)
		return
	}
	if a.begun == 0 {
		a.begun = cu.env.Now
		cu.links.Ack(a.Link, a.Head.Num, frame.CodeLater)
		a.Link = NoLink // it is answered
	}
	size := a.Head.Size
	for _, other := range cu.deferred {
		size += other.Head.Size
	}
	if len(cu.deferred) >= maxDeferred || size > deferredBytes || cu.env.Now.Sub(a.begun) > deferMax {
		cu.env.Drop(step.DropLater)
		cu.env.Free(a.Token)
		return
	}
	cu.deferred = append(cu.deferred, a)
	cu.judgeAt = min(cu.judgeAt, cu.env.Now.Add(deferPeriod))
}

// NoLink marks an arrival that has been answered: no link has this number.
const NoLink = step.LinkID(1<<64 - 1)

// retryDeferred submits all deferred objects for verification again.
func (cu *Custodian) retryDeferred() {
	cu.judgeAt = step.Never
	again := cu.deferred
	cu.deferred = nil
	for _, a := range again {
		if len(cu.judging) >= maxJudging {
			cu.deferred = append(cu.deferred, a)
			cu.judgeAt = cu.env.Now.Add(deferPeriod)
			continue
		}
		cu.judging[a.Token] = a
		cu.env.Emit(step.JudgeControl{Token: a.Token})
	}
}

// DependenciesChanged retries the deferred objects, and those whose pending verdict turns out
// to be "later".
func (cu *Custodian) DependenciesChanged() {
	for _, a := range cu.judging {
		a.stale = true
	}
	cu.retryDeferred()
}

// Unverified returns how many control objects are deferred, and how many await a verdict.
func (cu *Custodian) Unverified() (deferred, judging int) { return len(cu.deferred), len(cu.judging) }

// Reconsider forgets superseded and expired control objects, except those that a failed write
// would restore. It returns the short ids to request again.
func (cu *Custodian) Reconsider() (lacking []uint64) {
	var gone []uint32
	for slot, e := range cu.idx.All() {
		if (e.State == index.Superseded || e.State == index.Expired && e.Kind == uint8(bundle.KindControl)) && !e.Is(index.FlagKept) {
			gone = append(gone, slot)
		}
	}
	for _, head := range cu.control {
		if head.undo != nil {
			gone = slices.DeleteFunc(gone, func(slot uint32) bool { return slot == head.undo.slot })
		}
	}
	for _, slot := range gone {
		if e := cu.idx.Entry(slot); e.Seq == 0 || e.State == index.Expired { // else a newer one has replaced it
			lacking = append(lacking, cu.idx.Short(e.ID))
		}
		cu.removeEntry(slot)
	}
	return lacking
}

// supersede makes an entry the newest of its key and returns what deletes the
// one before it, in the same transaction.
func (cu *Custodian) supersede(slot uint32, v Judgement) (ops []step.Op) {
	if v.Code != VerdictAccept {
		return nil
	}
	head := controlHead{slot: slot, number: v.Number, day: cu.env.Now, today: 1, at: cu.idx.Ref(slot)}
	if old, ok := cu.control[v.Key]; ok {
		if !dayOver(cu.env.Now, old) {
			head.day = old.day
			head.today = old.today
			head.swaps = old.swaps
			if v.Number == old.number {
				head.swaps++
			} else {
				head.today++
			}
		}
		head.undo = &old
		delete(cu.byEntry, old.slot)
		cu.env.Drop(step.DropSuperseded)
		cu.idx.RemoveFromSet(old.slot)
		ops = append(ops, step.DeleteBundle{ID: cu.idx.Entry(old.slot).ID})
		cu.idx.SetState(old.slot, index.Superseded)
	}
	cu.control[v.Key] = head
	cu.byEntry[slot] = v.Key
	return ops
}

// restoreSuperseded undoes supersede after a failed write.
func (cu *Custodian) restoreSuperseded(slot uint32) {
	key, ok := cu.byEntry[slot]
	if !ok || cu.control[key].slot != slot {
		return
	}
	undo := cu.control[key].undo
	delete(cu.byEntry, slot)
	delete(cu.control, key)
	if undo == nil {
		return
	}
	if old := cu.idx.At(undo.at); old != nil && old.State == index.Superseded {
		cu.control[key] = *undo
		cu.byEntry[undo.slot] = key
		cu.idx.SetState(undo.slot, index.Held)
		cu.idx.AddToSet(undo.slot)
	}
}

// confirmSupersede drops the undo record once the newer object is stored.
func (cu *Custodian) confirmSupersede(slot uint32) {
	if key, ok := cu.byEntry[slot]; ok {
		head := cu.control[key]
		head.undo = nil
		cu.control[key] = head
	}
}

// Verifying reports whether a control object awaits a verdict or is deferred.
func (cu *Custodian) Verifying(id bundle.ID) bool {
	for _, a := range cu.deferred {
		if a.Head.ID == id {
			return true
		}
	}
	for _, a := range cu.judging {
		if a.Head.ID == id {
			return true
		}
	}
	return false
}

// RejectedByPeer deletes a control object that a neighbour calls superseded or invalid, if
// this agent has no keys to verify it. Its sets would otherwise never converge. If the
// neighbour lies, the nodes that supplied the object still have it.
func (cu *Custodian) RejectedByPeer(slot uint32) {
	e := cu.idx.Entry(slot)
	key, ok := cu.byEntry[slot]
	if !cu.env.Config.Blind || !ok || e.State != index.Held {
		return
	}
	delete(cu.byEntry, slot)
	delete(cu.control, key)
	cu.idx.RemoveFromSet(slot)
	cu.idx.SetState(slot, index.Superseded)
	cu.idx.Commit(func(error) {}, step.DeleteBundle{ID: e.ID})
}
