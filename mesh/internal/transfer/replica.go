package transfer

import (
	"outrider/mesh/internal/index"
	"outrider/mesh/internal/link"
	"outrider/mesh/internal/step"
	"outrider/mesh/routing"
)

// reserve lowers a bundle's budget on disk before a replica is sent. A crash can then lose a
// replica, but never add one or lose the bundle.
func (tr *Manager) reserve(l *link.Link, o *outgoing, e *index.Entry) {
	ls := tr.on(l)
	give, keep, ok := routing.Split(e.Budget, tr.router.Standing(l, e))
	if !ok {
		return
	}
	switch {
	case give == 0:
		give, o.spare = routing.SpareMark, true
	case give == routing.SpareMark: // would be taken for a spare copy
		give, keep = give-1, keep+1
	}
	o.give = give
	e.Has |= l.Bit // it may be picked once more before it goes
	if keep == e.Budget {
		ls.reserved[o.level] = append(ls.reserved[o.level], o) // it costs no replica
		return
	}
	e.Budget = keep
	o.spray = true
	ls.reserving++
	tr.idx.Commit(func(err error) { tr.reserved(l, o, err) }, step.SetMeta{ID: e.ID, Meta: tr.idx.Meta(o.at.Slot)})
}

func (tr *Manager) reserved(l *link.Link, o *outgoing, err error) {
	if tr.links.Get(l.ID) != l { // the link has ended, and its slot may be in use again
		tr.refund(o)
		return
	}
	tr.on(l).reserving--
	l.Dirty = true
	if err != nil {
		if e := tr.idx.At(o.at); e != nil {
			e.Has &^= l.Bit
		}
		tr.refund(o)
		return
	}
	tr.on(l).reserved[o.level] = append(tr.on(l).reserved[o.level], o)
}

// refund puts back a replica that did not reach the neighbour.
func (tr *Manager) refund(o *outgoing) {
	e := tr.idx.At(o.at)
	if !o.spray || e == nil || e.State != index.Held {
		return
	}
	o.spray = false
	e.AddReplicas(o.give)
	tr.idx.Commit(func(error) {}, step.SetMeta{ID: e.ID, Meta: tr.idx.Meta(o.at.Slot)})
}
