package custody

import (
	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/mesh/internal/index"
	"outrider/mesh/internal/step"
	"outrider/mesh/routing"
)

// SubmitOptions are local choices for a submitted bundle. Only Witnesses are transmitted.
type SubmitOptions struct {
	Budget uint8 // replica budget of a sprayed bundle, 0 for the default of its size
	Urgent bool  // a revocation or configuration: goes right behind FLASH
	// Near are the nodes of all recipients, which may include this one. If all of them are
	// neighbours, the bundle goes to them only, and to others when that takes too
	// long. Nil: not known.
	Near []identity.NodeID
	// NoReceipt marks a message that nobody confirms, such as an announcement. It is not
	// rechecked (see step.Recheck), and only comparing sets repairs its loss.
	NoReceipt bool
	// Witnesses name the channels that have no reader behind them, each by one of its nodes.
	// Bridges treat the bundle as a spare copy there. They count only below IMMEDIATE.
	Witnesses []routing.Witness
}

// Submit stores a bundle made on this node, and replies to its request.
func (cu *Custodian) Submit(a *Arrival) {
	a.Peer = cu.links.Peer(0)
	if err := cu.acceptable(a); err != nil {
		cu.env.Free(a.Token)
		cu.env.Emit(step.Reply{Req: a.Req, Err: err})
		return
	}
	if cu.idx.Scope(&index.Entry{Precedence: a.Head.Header.Precedence, Kind: index.KindByte(a.Head.Header.Kind), Size: uint32(a.Head.Size)}) == routing.Spray {
		a.Head.Hop.Budget = min(a.Options.Budget, bundle.MaxBudget)
		if a.Head.Hop.Budget == 0 {
			a.Head.Hop.Budget = cu.router.Budget(uint64(a.Head.Size))
		}
	}
	if a.Head.Blob != nil {
		a.Head.Hop.Budget = 0
		if !cu.env.Config.Opsec {
			a.Head.Hop.Budget = cu.router.Budget(a.Head.Blob.Length)
		}
	}
	if len(a.Options.Witnesses) > 0 && routing.TakesHint(a.Head.Header) && !cu.env.Config.Opsec {
		a.Head.Hop = a.Head.Hop.WithHint(routing.Hint(cu.env.Config.Salt, a.Head.Header, a.Options.Witnesses))
	}
	cu.Accept(a)
}

func (cu *Custodian) acceptable(a *Arrival) error {
	h := a.Head
	switch {
	case h.Header.Kind != bundle.KindControl && h.Header.Lifetime > cu.env.Limits.Ceiling:
		return step.ErrLifetime
	case h.Hop.Age >= cu.env.Lifetime(h.Header):
		return step.ErrLifetime
	case cu.idx.Collides(h.ID):
		cu.env.Drop(step.DropCollision)
		return step.ErrExists
	}
	if slot := cu.idx.Find(h.ID); slot != 0 && !cu.idx.Entry(slot).Wanted() {
		return step.ErrExists
	}
	return nil
}

// deliver emits Arrived for a control object, or for a bundle whose tag is watched.
func (cu *Custodian) deliver(slot uint32) {
	e := cu.idx.Entry(slot)
	here := e.State == index.Held || e.State == index.Purged && e.Is(index.FlagKept) && cu.tags.Archives(e)
	if !here || e.Is(index.FlagConsumed) || e.Deadline <= cu.env.Now.Secs() {
		return
	}
	if !cu.tags.Watched(e.Tag) && e.Kind != uint8(bundle.KindControl) {
		return
	}
	cu.env.Count.Delivered++
	arrived := step.Arrived{ID: e.ID, Tag: e.Tag, Kind: bundle.Kind(e.Kind), Precedence: e.Served()}
	if e.Is(index.FlagUrgent) {
		arrived.Precedence = bundle.Flash
	}
	if e.Is(index.FlagDirect) && !e.Is(index.FlagOwn) {
		arrived.From = cu.links.Peer(e.Ingress).ID
	}
	cu.env.Event(arrived)
}

// DeliverTags delivers the stored bundles of newly watched tags and fetches their files.
// With control set, it delivers the stored control objects too.
func (cu *Custodian) DeliverTags(tags []identity.Tag, control bool) {
	if len(tags) == 0 {
		return
	}
	added := make(map[identity.Tag]bool, len(tags))
	for _, t := range tags {
		added[t] = true
	}
	for slot, e := range cu.idx.All() {
		if added[e.Tag] || control && e.Kind == uint8(bundle.KindControl) {
			cu.deliver(slot)
			cu.files.Fetch(slot)
		}
	}
}

// DeliverKept delivers the purged bundles that were kept for an archive user on this node.
func (cu *Custodian) DeliverKept() {
	for slot, e := range cu.idx.All() {
		if e.State == index.Purged && e.Is(index.FlagKept) && cu.tags.Archives(e) {
			cu.deliver(slot)
		}
	}
}

// Consume marks bundles as delivered, so that Arrived is not repeated.
func (cu *Custodian) Consume(req uint64, ids []bundle.ID) {
	var ops []step.Op
	var marked []index.Ref
	control := false
	for _, id := range ids {
		slot := cu.idx.Find(id)
		if slot == 0 {
			continue // purged or expired meanwhile: there is nothing to announce
		}
		e := cu.idx.Entry(slot)
		control = control || e.Kind == uint8(bundle.KindControl)
		// What was evicted stays wanted: the caller may have come too late to read it.
		if e.Is(index.FlagConsumed) || e.State != index.Held && !(e.State == index.Purged && e.Is(index.FlagKept)) {
			continue
		}
		e.Set(index.FlagConsumed, true)
		marked = append(marked, cu.idx.Ref(slot))
		ops = append(ops, step.SetMeta{ID: id, Meta: cu.meta(slot)})
	}
	if control {
		cu.retryDeferred() // what waited for this object may be judged now
	}
	if len(ops) == 0 {
		cu.env.Emit(step.Reply{Req: req, Err: nil})
		return
	}
	cu.idx.Commit(func(err error) {
		for _, r := range marked {
			if e := cu.idx.At(r); err != nil && e != nil {
				e.Set(index.FlagConsumed, false)
			}
		}
		cu.env.Emit(step.Reply{Req: req, Err: err})
	}, ops...)
}
