package router

import (
	"maps"
	"math/bits"
	"slices"
	"time"

	"outrider/mesh/blob"
	"outrider/mesh/bundle"
	"outrider/mesh/internal/frame"
	"outrider/mesh/internal/index"
	"outrider/mesh/internal/link"
	"outrider/mesh/internal/step"
	"outrider/mesh/routing"
)

// The bundle that names a blob floods, its leaves do not: they are most of what a
// network moves. Only its author, its recipients and invited carriers hold
// a replica. The budget of the blob bundle counts the replicas. Spare copies have none.
//
//	holder                       carrier
//	CARRY (invitation)       ->
//	                         <-  pulls the leaves, from whoever has them
//	                         <-  CARRY (here)
//	lowers its budget on disk
//	CARRY (replicas)         ->
//
// A neighbour without FeatureRoute pulls every blob, and needs no invitation.

// How long a neighbour that has answered is not invited again.
const (
	inviteAgain = 10 * time.Minute
	refusedFor  = time.Hour // it has no room, or carries the same already
)

// An invitation asks a neighbour to carry a bundle. It is open until answered.
type invitation struct {
	until step.Time // until then it counts against the number of open invitations
	again step.Time // earliest time of the next one; Never while open
	sent  bool      // the bundle was sent again, as the neighbour did not know it
}

// ReplicasShared records that both ends of a link now hold replicas of a bundle, so that
// an invitation would be declined.
func (rt *Router) ReplicasShared(l *link.Link, at index.Ref) {
	if inv := rt.on(l).invited[at]; inv.again != step.Never {
		inv.again = rt.env.Now.Add(refusedFor)
		rt.on(l).invited[at] = inv
	}
}

// FileBudget returns the default replica budget of a file, and 0 for nil.
func (rt *Router) FileBudget(d *blob.Descriptor) uint8 {
	if d == nil || rt.env.Config.Opsec {
		return 0
	}
	return routing.Copies(int(min(d.Length, 1<<30)))
}

// inviteAll invites every neighbour to carry the bundles of which it may get a replica.
func (rt *Router) inviteAll() {
	list := rt.carriedHere()
	for l := range rt.links.All() {
		maps.DeleteFunc(rt.on(l).invited, func(at index.Ref, _ invitation) bool { return rt.idx.At(at) == nil })
		maps.DeleteFunc(rt.on(l).accepted, func(at index.Ref, _ bool) bool { return rt.idx.At(at) == nil })
		rt.invite(l, list)
	}
}

// carriedHere lists the routed bundles that are complete on this node.
func (rt *Router) carriedHere() (list []index.Ref) {
	for slot, e := range rt.idx.AllRouted() {
		if rt.isRouted(e) && rt.files.Complete(slot) {
			list = append(list, rt.idx.Ref(slot))
		}
	}
	return list
}

// invite asks a neighbour to carry bundles that it already knows: files, and sprayed bundles
// that it received earlier.
func (rt *Router) invite(l *link.Link, list []index.Ref) {
	if !l.Ready || !l.Supports(frame.FeatureRoute) {
		return
	}
	for _, at := range list {
		e := rt.idx.At(at)
		if e == nil {
			continue
		}
		sprayed := rt.idx.Scope(e) == routing.Spray
		if sprayed && (e.Has&l.Bit == 0 || rt.freeCopy(l, e)) {
			continue // it is offered the bundle, or needs no replica to pass it on
		}
		if !sprayed && rt.files.KeptOff(l, at.Slot) {
			continue // it could never answer, and its open invitation would keep out a carrier that can
		}
		if again := rt.on(l).invited[at].again; rt.env.Now < again {
			if rt.onlyWay(l, e) {
				rt.queries.spread = min(rt.queries.spread, again)
			}
			continue
		}
		s := rt.Standing(l, e)
		if _, _, ok := routing.Split(e.Budget, s); !ok || s.Reads && !sprayed { // a recipient downloads without an invitation
			continue
		}
		if s.Stuck || rt.openInvitations(at) < max(bits.Len8(e.Budget)-1, 1) {
			rt.sendInvitation(l, at)
		}
	}
}

func (rt *Router) sendInvitation(l *link.Link, at index.Ref) {
	e := rt.idx.At(at)
	leaves := uint64(0)
	if d := rt.files.Descriptor(at.Slot); d != nil {
		leaves = min(d.Length, 1<<40)
	}
	inv := rt.on(l).invited[at]
	// Four times what the leaves take: others may send over the link, too.
	takes := min(4*leaves/max(l.BytesPerSecond(), link.MinRate), uint64(e.Life))
	inv.until, inv.again = rt.env.Now.Add(l.Timing.Stall+time.Duration(takes)*time.Second), step.Never
	rt.on(l).invited[at] = inv
	l.Send(frame.Carry{ID: e.ID, Word: frame.CarryInvite})
}

// inviteRecipients asks the recipients' nodes to carry a file after direct delivery failed, so
// that a user who logs in later finds it.
func (rt *Router) inviteRecipients(slot uint32, ends []directEnd) {
	e, at := rt.idx.Entry(slot), rt.idx.Ref(slot)
	if !e.Is(index.FlagOwn) || e.Kind != uint8(bundle.KindBlob) || !rt.hasReplicas(e) || !rt.files.Complete(slot) {
		return
	}
	hash := rt.tags.Hash(e.Tag)
	for _, end := range ends {
		l := rt.links.To(end.node)
		if l != nil && end.has && l.Supports(frame.FeatureRoute) && !l.Peer.Serves(hash) && rt.env.Now >= rt.on(l).invited[at].again {
			rt.sendInvitation(l, at)
		}
	}
}

// openInvitations counts the neighbours that may still answer.
func (rt *Router) openInvitations(at index.Ref) (n int) {
	for l := range rt.links.All() {
		if inv := rt.on(l).invited[at]; inv.again == step.Never && rt.env.Now < inv.until {
			n++
		}
	}
	return n
}

func (rt *Router) receivedCarry(l *link.Link, f frame.Carry) {
	slot := rt.idx.Find(f.ID)
	if slot == 0 || rt.env.Config.Opsec {
		if f.Word == frame.CarryInvite {
			l.Send(frame.Carry{ID: f.ID, Word: frame.CarryUnknown})
		}
		return
	}
	switch f.Word {
	case frame.CarryInvite:
		rt.answerInvitation(l, slot)
	case frame.CarryHere, frame.CarryNo, frame.CarryUnknown:
		rt.invitationAnswered(l, slot, f.Word)
	default:
		rt.takeReplicas(l, slot, f.Word)
	}
}

// invitationAnswered takes the answer to an invitation.
func (rt *Router) invitationAnswered(l *link.Link, slot uint32, word uint8) {
	at := rt.idx.Ref(slot)
	inv := rt.on(l).invited[at]
	if inv.again != step.Never {
		rt.env.Drop(step.DropUnexpected)
		return
	}
	inv.again = rt.env.Now.Add(inviteAgain)
	switch {
	case word == frame.CarryHere:
		rt.giveReplicas(l, at)
		if slices.Contains(rt.upstream, l.Peer.ID) {
			inv.again = rt.env.Now.Add(refusedFor)
		}
	case word == frame.CarryUnknown && !inv.sent: // it gets the bundle first
		inv.sent, inv.again = true, rt.env.Now.Add(rt.queryWait())
		rt.outbox.PushMissing(l, slot)
		rt.queries.await(inv.again)
	case rt.onlyWay(l, rt.idx.Entry(slot)): // it may still be storing the bundle
		waited := rt.env.Now.Sub(step.FromSecs(rt.idx.Entry(slot).Stored))
		inv.again = rt.env.Now.Add(min(max(waited, rt.queryWait()), refusedFor))
		rt.queries.spread = min(rt.queries.spread, inv.again)
	default:
		inv.again = rt.env.Now.Add(refusedFor)
		rt.spraySoon() // to somebody else
	}
	rt.on(l).invited[at] = inv
}

// answerInvitation accepts at once if the bundle is complete, or downloads its file first. It
// declines if the bundle is gone, already has replicas here, or does not fit.
func (rt *Router) answerInvitation(l *link.Link, slot uint32) {
	e := rt.idx.Entry(slot)
	answer := uint8(frame.CarryNo)
	switch {
	case e.State == index.Purged:
		rt.outbox.PushMissing(l, slot) // the neighbour lacks the purge record
	case e.State != index.Held || e.Budget > 0:
	case rt.files.Complete(slot):
		answer = frame.CarryHere
		rt.on(l).accepted[rt.idx.Ref(slot)] = true
	case rt.files.Carry(l, slot):
		return // FileFetched answers
	}
	l.Send(frame.Carry{ID: e.ID, Word: answer})
}

// FileFetched accepts the invitation for which a file was downloaded.
func (rt *Router) FileFetched(l *link.Link, slot uint32) {
	rt.on(l).accepted[rt.idx.Ref(slot)] = true
	l.Send(frame.Carry{ID: rt.idx.Entry(slot).ID, Word: frame.CarryHere})
}

// FileAdopted gives this node a replica of a file from a USB drive or the core, so that it looks
// for the recipient. It has none if the file's bundle had come another way.
func (rt *Router) FileAdopted(slot uint32) {
	e := rt.idx.Entry(slot)
	if e.Budget == 0 && rt.isRouted(e) && !rt.tags.Watched(e.Tag) {
		e.Budget = 1
		rt.idx.Commit(func(error) {}, step.SetMeta{ID: e.ID, Meta: rt.idx.Meta(slot)})
	}
}

// FileComplete starts routing a file that can now be passed on.
func (rt *Router) FileComplete(slot uint32) {
	e := rt.idx.Entry(slot)
	if rt.hasReplicas(e) {
		rt.querySoon()
	}
	if rt.stuck(e) || len(rt.upstream) > 0 {
		rt.spraySoon()
	}
}

// FileRescheduled ends the direct delivery of a file that a schedule now restricts.
func (rt *Router) FileRescheduled(slot uint32, restricted bool) {
	if restricted && rt.direct.bySlot[slot] != nil {
		rt.fallBack(slot)
	}
}

// ScheduleApplied looks for carriers again, which the new schedule may allow.
func (rt *Router) ScheduleApplied() {
	rt.querySoon()
	rt.spraySoon()
}

// giveReplicas passes replicas to a neighbour that has the leaves. The budget is lowered on
// disk first, so a failure can lose a replica but never add one.
func (rt *Router) giveReplicas(l *link.Link, at index.Ref) {
	e := rt.idx.At(at)
	if e == nil || !rt.hasReplicas(e) {
		return
	}
	give, keep, ok := routing.Split(e.Budget, rt.Standing(l, e))
	if !ok || keep == e.Budget {
		if slices.Contains(rt.upstream, l.Peer.ID) { // the way to a reader in the unit may lead through it too
			l.Send(frame.Carry{ID: e.ID, Word: 1})
		}
		return
	}
	e.Budget = keep
	rt.idx.Commit(func(err error) {
		e := rt.idx.At(at)
		switch {
		case e == nil || e.State != index.Held:
		case err == nil && rt.links.Get(l.ID) == l && !l.Closed:
			l.Send(frame.Carry{ID: e.ID, Word: give})
		default:
			e.AddReplicas(give)
			rt.idx.Commit(func(error) {}, step.SetMeta{ID: e.ID, Meta: rt.idx.Meta(at.Slot)})
		}
	}, step.SetMeta{ID: e.ID, Meta: rt.idx.Meta(at.Slot)})
	rt.spraySoon()
}

// takeReplicas receives the replicas that complete an invitation.
func (rt *Router) takeReplicas(l *link.Link, slot uint32, n uint8) {
	e, at := rt.idx.Entry(slot), rt.idx.Ref(slot)
	if !rt.on(l).accepted[at] || e.State != index.Held || rt.idx.Scope(e) != routing.Spray && e.Kind != uint8(bundle.KindBlob) {
		rt.env.Drop(step.DropUnexpected)
		return
	}
	delete(rt.on(l).accepted, at)
	if e.Is(index.FlagDemoted) && rt.idx.Scope(e) == routing.Spray { // a spare copy has not been charged yet
		e.Set(index.FlagDemoted, rt.links.Demote(l.Peer, e.Precedence, int(e.Size)))
	}
	e.Budget = max(e.Budget, min(min(e.Budget, bundle.MaxBudget)+n, bundle.MaxBudget))
	rt.idx.Commit(func(error) {}, step.SetMeta{ID: e.ID, Meta: rt.idx.Meta(slot)})
	rt.querySoon()
	rt.spraySoon() // along a path that is known
}
