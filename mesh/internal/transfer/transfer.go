// Package transfer sends and receives bundles. It splits them into frames, reassembles and
// resumes them, and tracks them until they are acknowledged.
package transfer

import (
	"maps"
	"slices"

	"outrider/mesh/bundle"
	"outrider/mesh/internal/custody"
	"outrider/mesh/internal/frame"
	"outrider/mesh/internal/index"
	"outrider/mesh/internal/link"
	"outrider/mesh/internal/outbox"
	"outrider/mesh/internal/step"
	"outrider/mesh/internal/watch"
	"outrider/mesh/routing"
)

const (
	maxUnacked   = 4096 // unacknowledged transfers per link
	maxReserving = 16   // replicas per link whose budget is being written
	maxHints     = 64   // resume offsets per link
	maxRefusals  = 1024 // own bundles per link of which a refusal is remembered
)

// A Manager moves bundles and purge records over links.
type Manager struct {
	env     *step.Env
	links   *link.Table
	idx     *index.Index
	tags    *watch.List
	outbox  *outbox.Outbox
	router  Router
	custody Custody

	partials []*partial
	perLink  [link.Max]*linkState
}

// linkState holds the outgoing transfers of one link.
type linkState struct {
	num       uint64                      // the last transfer number
	active    [routing.Levels]*outgoing   // partly sent
	reserved  [routing.Levels][]*outgoing // replicas that are ready to send
	reserving int                         // replicas whose budget is being written
	unacked   map[uint64]*outgoing
	hints     map[bundle.ID]int        // offsets at which the neighbour can resume
	refusals  map[index.Ref]frame.Code // own bundles that its store has refused
}

// Router is what this package needs of a router.Router.
type Router interface {
	ReplicasShared(l *link.Link, at index.Ref)
	DirectMark(e *index.Entry) uint8
	Acknowledged(l *link.Link, at index.Ref, isPurge bool, code frame.Code)
	Standing(l *link.Link, e *index.Entry) routing.Standing
}

// Custody is what this package needs of a custody.Custodian.
type Custody interface {
	Screen(l *link.Link, h frame.Head) (frame.Code, bool)
	Accept(a *custody.Arrival)
	RejectedByPeer(slot uint32)
	Lost(slot uint32)
	ReceivedPurge(l *link.Link, f frame.Purge)
}

// New returns a manager without transfers.
func New(e *step.Env, links *link.Table, idx *index.Index, tags *watch.List, out *outbox.Outbox, router Router, c Custody) *Manager {
	return &Manager{env: e, links: links, idx: idx, tags: tags, outbox: out, router: router, custody: c}
}

func (tr *Manager) on(l *link.Link) *linkState { return tr.perLink[l.Slot] }

// LinkUp creates the state of a new link, and tells the neighbour where it can resume.
func (tr *Manager) LinkUp(l *link.Link) {
	tr.perLink[l.Slot] = &linkState{unacked: map[uint64]*outgoing{}, hints: map[bundle.ID]int{}}
	tr.SendOffsets(l)
}

// LinkDown keeps what was partly received, and refunds the replicas that cannot have arrived
// because their last byte was not sent.
func (tr *Manager) LinkDown(l *link.Link) {
	ls := tr.on(l)
	tr.idlePartials(l.ID)
	for _, list := range ls.reserved {
		for _, o := range list {
			tr.refund(o)
		}
	}
	for _, num := range slices.Sorted(maps.Keys(ls.unacked)) {
		if o := ls.unacked[num]; o.next < o.size {
			tr.refund(o)
		}
	}
	tr.perLink[l.Slot] = nil
}

// Handle processes a frame of a bundle transfer, and reports whether it was one.
func (tr *Manager) Handle(l *link.Link, f frame.Frame, t step.Token) bool {
	switch f := f.(type) {
	case frame.Bundle:
		tr.receivedBundle(l, f, t)
	case frame.Begin:
		tr.receivedBegin(l, f, t)
	case frame.Data:
		tr.receivedData(l, f, t)
	case frame.Abort:
		tr.receivedAbort(l, f)
	case frame.Partial:
		tr.receivedPartial(l, f)
	case frame.Purge:
		tr.custody.ReceivedPurge(l, f)
	default:
		return false
	}
	return true
}

// Idle reports whether a link has no outgoing transfer.
func (tr *Manager) Idle(l *link.Link) bool {
	ls := tr.on(l)
	for _, list := range ls.reserved {
		if len(list) > 0 {
			return false
		}
	}
	return len(ls.unacked) == 0 && ls.reserving == 0
}

// Sending reports whether an entry has an unacknowledged transfer on a link, and how many of
// its bytes are sent and left.
func (tr *Manager) Sending(l *link.Link, at index.Ref) (sent, left int, ok bool) {
	for _, o := range tr.on(l).unacked { // at most one is of this bundle
		if o.at == at {
			return o.next, o.size - o.next, true
		}
	}
	return 0, 0, false
}

// Counts returns how many transfers a link has begun, and how many are unacknowledged.
func (tr *Manager) Counts(l *link.Link) (begun, unacked int) {
	return int(tr.on(l).num), len(tr.on(l).unacked)
}

// NumPartials returns the number of partly received bundles.
func (tr *Manager) NumPartials() int { return len(tr.partials) }

// Upcoming returns the short ids of what a neighbour is about to be sent, as many as fit into
// a frame.
func (tr *Manager) Upcoming(l *link.Link) (shorts []uint64) {
	add := func(at index.Ref) {
		if e := tr.idx.At(at); e != nil && len(shorts) < l.PerFrame(8) {
			shorts = append(shorts, tr.idx.ShortInSet(e))
		}
	}
	for level := range routing.Levels {
		if o := tr.on(l).active[level]; o != nil {
			add(o.at)
		}
		for _, o := range tr.on(l).reserved[level] {
			add(o.at)
		}
		for at := range tr.outbox.Queued(l, level) {
			if e := tr.idx.At(at); e != nil && e.Has&l.Bit == 0 {
				add(at)
			}
		}
	}
	return shorts
}
