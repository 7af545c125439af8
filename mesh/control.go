package mesh

import (
	"bytes"
	"slices"
	"time"

	"outrider/mesh/bundle"
)

const (
	maxJudging  = 256              // control objects that await a verdict
	maxLater    = 256              // control objects that await their dependencies
	laterBytes  = 1 << 20          // and their payload bytes together
	laterPeriod = 10 * time.Second // between two attempts
	laterMax    = 10 * time.Minute // after which one is dropped; a neighbour will bring it again
	dailyNew    = 8                // new objects of one key that neighbours may bring in a day
)

// A controlHead is the newest object of a key.
type controlHead struct {
	slot   uint32
	number uint64
	day    Time         // start of the day that the next two fields count
	today  int          // higher numbers
	swaps  int          // other headers around the same number
	undo   *controlHead // what it superseded, until it is stored
	at     ref
}

// judged handles the verdict on a control object.
func (cu *custodian) judged(t Token, v Judgement) {
	a := cu.judging[t]
	if a == nil {
		return
	}
	if a.stale && v.Code == VerdictLater { // what it lacked may have come since
		a.stale = false
		cu.env.emit(JudgeControl{a.token})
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
func (cu *custodian) admitNewest(a *arrival, v Judgement) {
	head, known := cu.control[v.Key]
	if known && !cu.newer(a, v, head) {
		cu.outdated(a)
		return
	}
	if !a.own() && !v.Urgent && known && !dayOver(cu.env.now, head) {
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
func (cu *custodian) newer(a *arrival, v Judgement, head controlHead) bool {
	cur := cu.idx.entry(head.slot)
	life := cu.env.lifetime(a.head.Header)
	switch {
	case v.Number != head.number:
		return v.Number > head.number
	case life != cur.life:
		return life > cur.life
	}
	return bytes.Compare(a.head.ID[:], cur.id[:]) < 0
}

// dayOver reports whether the day that a head counts is over.
func dayOver(now Time, h controlHead) bool { return now.Sub(h.day) >= 24*time.Hour }

// outdated remembers a superseded object outside the set. Sets hold only the newest, so that
// they converge.
func (cu *custodian) outdated(a *arrival) {
	cu.env.drop(DropSuperseded)
	if !a.own() && cu.idx.find(a.head.ID) == 0 && cu.idx.len() < cu.env.limits.Known && !cu.idx.collides(a.head.ID) {
		e := cu.idx.newEntry(a.head.ID, a.head.Header, a.head.Size, a.head.Hop.Age)
		e.ingress, e.state = a.peer.index, superseded
		cu.addEntry(e)
	}
	cu.refuse(a, CodeSuperseded, ErrRefused)
}

func (cu *custodian) forged(a *arrival) {
	if l := cu.links.get(a.link); l != nil {
		l.penalize(DropForged)
		cu.links.avoid(l.peer, cu.idx.short(a.head.ID))
	} else {
		cu.env.drop(DropForged)
	}
	cu.refuse(a, CodeBad, ErrRefused)
}

// postpone keeps an object in memory until its dependencies may have arrived.
func (cu *custodian) postpone(a *arrival) {
	if a.own() {
		cu.refuse(a, CodeLater, ErrLater)
		return
	}
	if a.begun == 0 {
		a.begun = cu.env.now
		cu.links.ack(a.link, a.head.Num, CodeLater)
		a.link = noLink // it is answered
	}
	size := a.head.Size
	for _, other := range cu.deferred {
		size += other.head.Size
	}
	if len(cu.deferred) >= maxLater || size > laterBytes || cu.env.now.Sub(a.begun) > laterMax {
		cu.env.drop(DropLater)
		cu.env.free(a.token)
		return
	}
	cu.deferred = append(cu.deferred, a)
	cu.judgeAt = min(cu.judgeAt, cu.env.now.Add(laterPeriod))
}

// noLink marks an arrival that has been answered: no link has this number.
const noLink = LinkID(1<<64 - 1)

// retryDeferred submits all deferred objects for verification again.
func (cu *custodian) retryDeferred() {
	cu.judgeAt = never
	again := cu.deferred
	cu.deferred = nil
	for _, a := range again {
		if len(cu.judging) >= maxJudging {
			cu.deferred = append(cu.deferred, a)
			cu.judgeAt = cu.env.now.Add(laterPeriod)
			continue
		}
		cu.judging[a.token] = a
		cu.env.emit(JudgeControl{a.token})
	}
}

// reconsider forgets superseded and expired control objects, except those that a failed write
// would restore. It returns the short ids to request again.
func (cu *custodian) reconsider() (lacking []uint64) {
	var gone []uint32
	for slot, e := range cu.idx.all() {
		if (e.state == superseded || e.state == expired && e.kind == uint8(bundle.KindControl)) && !e.is(flagKept) {
			gone = append(gone, slot)
		}
	}
	for _, head := range cu.control {
		if head.undo != nil {
			gone = slices.DeleteFunc(gone, func(slot uint32) bool { return slot == head.undo.slot })
		}
	}
	for _, slot := range gone {
		if e := cu.idx.entry(slot); e.seq == 0 || e.state == expired { // else a newer one has replaced it
			lacking = append(lacking, cu.idx.short(e.id))
		}
		cu.removeEntry(slot)
	}
	return lacking
}

// supersede makes an entry the newest of its key and returns what deletes the
// one before it, in the same transaction.
func (cu *custodian) supersede(slot uint32, v Judgement) (ops []Op) {
	if v.Code != VerdictAccept {
		return nil
	}
	head := controlHead{slot: slot, number: v.Number, day: cu.env.now, today: 1, at: cu.idx.ref(slot)}
	if old, ok := cu.control[v.Key]; ok {
		if !dayOver(cu.env.now, old) {
			head.day, head.today, head.swaps = old.day, old.today, old.swaps
			if v.Number == old.number {
				head.swaps++
			} else {
				head.today++
			}
		}
		head.undo = &old
		delete(cu.byEntry, old.slot)
		cu.env.drop(DropSuperseded)
		cu.idx.removeFromSet(old.slot)
		ops = append(ops, DeleteBundle{cu.idx.entry(old.slot).id})
		cu.idx.setState(old.slot, superseded)
	}
	cu.control[v.Key] = head
	cu.byEntry[slot] = v.Key
	return ops
}

// restoreSuperseded undoes supersede after a failed write.
func (cu *custodian) restoreSuperseded(slot uint32) {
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
	if old := cu.idx.at(undo.at); old != nil && old.state == superseded {
		cu.control[key] = *undo
		cu.byEntry[undo.slot] = key
		cu.idx.setState(undo.slot, held)
		cu.idx.addToSet(undo.slot)
	}
}

// confirmSupersede drops the undo record once the newer object is stored.
func (cu *custodian) confirmSupersede(slot uint32) {
	if key, ok := cu.byEntry[slot]; ok {
		head := cu.control[key]
		head.undo = nil
		cu.control[key] = head
	}
}

// verifying reports whether a control object awaits a verdict or is deferred.
func (cu *custodian) verifying(id bundle.ID) bool {
	for _, a := range cu.deferred {
		if a.head.ID == id {
			return true
		}
	}
	for _, a := range cu.judging {
		if a.head.ID == id {
			return true
		}
	}
	return false
}

// rejectedByPeer deletes a control object that a neighbour calls superseded or invalid, if
// this agent has no keys to verify it. Its sets would otherwise never converge. If the
// neighbour lies, the nodes that supplied the object still have it.
func (cu *custodian) rejectedByPeer(slot uint32) {
	e := cu.idx.entry(slot)
	key, ok := cu.byEntry[slot]
	if !cu.env.config.Blind || !ok || e.state != held {
		return
	}
	delete(cu.byEntry, slot)
	delete(cu.control, key)
	cu.idx.removeFromSet(slot)
	cu.idx.setState(slot, superseded)
	cu.idx.commit(func(error) {}, DeleteBundle{e.id})
}
