// Package reconciler keeps the bundle sets of neighbours equal. It compares root hashes, and
// finds a difference by cursor, power sums, rateless IBLT or a plain list. The algorithms are
// in mesh/reconcile.
package reconciler

import (
	"outrider/mesh/internal/frame"
	"outrider/mesh/internal/index"
	"outrider/mesh/internal/link"
	"outrider/mesh/internal/outbox"
	"outrider/mesh/internal/step"
	"outrider/mesh/internal/watch"
	"outrider/mesh/routing"
)

// A Reconciler finds out which bundles this node and each neighbour lack. It requests the
// former and queues the latter in the outbox.
type Reconciler struct {
	env      *step.Env
	links    *link.Table
	idx      *index.Index
	tags     *watch.List
	outbox   *outbox.Outbox
	router   Router
	custody  Custody
	transfer Transfers

	requests map[uint64]request // open requests by short id
	scanAt   step.Time          // earliest time of the next scan for timeouts
	formers  []former           // the latest first
	perLink  [link.Max]*linkState
}

// linkState is the reconciliation with one neighbour.
type linkState struct {
	urgent urgentOffer

	sentRoot   [16]byte    // our root as the neighbour knows it
	syncAt     step.Time   // when to send our root
	checkAt    step.Time   // when to compare the roots again
	sentCursor link.Cursor // as in our STATE
	sentSeq    uint64

	sessionEnd step.Time // when the session times out; Never without one
	decoding   [routing.Scopes]*decoding
	streaming  [routing.Scopes]*index.Snapshot
	listing    [routing.Scopes]bool // the neighbour is offering the whole scope
	symbols    []frame.Frame        // SYMBOLS that wait for the send window

	offers    map[uint64][]index.Ref // that await their PICK
	offerNum  uint64
	requests  int    // open requests
	wanted    int    // refused bundles requested in this contact
	sprayUpto uint64 // the spray cursor to adopt once no request is open

	gather   sumsState
	rotation rotation
}

// Router is what this package needs of a router.Router.
type Router interface {
	SeenElsewhere(slot uint32)
	SeenInSet(l *link.Link, slot uint32, short uint64)
	ForgetLeads(l *link.Link)
	TagsAdded(l *link.Link)
	Standing(l *link.Link, e *index.Entry) routing.Standing
}

// Custody is what this package needs of a custody.Custodian.
type Custody interface {
	HeldByPeer(l *link.Link, slot uint32)
}

// Transfers is what this package needs of a transfer.Manager.
type Transfers interface {
	SendOffsets(l *link.Link)
	Idle(l *link.Link) bool
	Sending(l *link.Link, at index.Ref) (sent, left int, ok bool)
	Upcoming(l *link.Link) (shorts []uint64)
}

// New returns a reconciler without links.
func New(
	e *step.Env, links *link.Table, idx *index.Index, tags *watch.List, out *outbox.Outbox,
	r Router, c Custody, t Transfers,
) *Reconciler {
	return &Reconciler{env: e, links: links, idx: idx, tags: tags, outbox: out, router: r, custody: c, transfer: t, requests: map[uint64]request{}}
}

func (rc *Reconciler) on(l *link.Link) *linkState { return rc.perLink[l.Slot] }

// leastSpareRoom is the space, in bytes, from which a node asks for spare copies.
const leastSpareRoom = 1 << 20

// LinkUp sends STATE on a new link. stored is the neighbour's cursor from the store, and heads
// are this node's revocation heads.
func (rc *Reconciler) LinkUp(l *link.Link, stored, heads []byte) {
	p := l.Peer
	if p.Cursor == (link.Cursor{}) {
		p.Cursor = link.ParseCursor(stored)
		p.SavedCursor = p.Cursor
	}
	ls := &linkState{
		sentRoot: rc.idx.CurrentRoot(), sentCursor: p.Cursor, sentSeq: rc.idx.SettledSeq(),
		syncAt: step.Never, checkAt: step.Never, sessionEnd: step.Never, offers: map[uint64][]index.Ref{},
		gather: sumsState{toldFull: rc.idx.FreeKiB() == 0}, rotation: rotation{announced: rc.env.Generation, deadline: step.Never},
	}
	rc.perLink[l.Slot] = ls
	features := rc.env.Features()
	if features&frame.FeatureSpare != 0 && rc.idx.SpareRoom() >= leastSpareRoom {
		features |= frame.FeatureSpareRoom
	}
	l.Send(frame.State{
		Min: frame.ProtocolMin, Max: frame.ProtocolMax, Heads: heads, Features: features,
		Generation: rc.env.Config.Generation, Mark: rc.env.Generation.Mark,
		Epoch: rc.env.Config.Epoch, Seq: ls.sentSeq, Root: ls.sentRoot, FreeKiB: rc.idx.FreeKiB(), AckEvery: l.Timing.AckEvery,
		KnownEpoch: p.Cursor.Epoch, KnownSeq: p.Cursor.Seq, KnownSpray: p.Cursor.Spray,
		KnownTags: watch.Digest(rc.env.Config.Salt, p.Tags, p.AllTags, p.Archive),
	})
}

// LinkReady starts reconciling after the neighbour's STATE. It returns false if it had to hang up.
func (rc *Reconciler) LinkReady(l *link.Link) bool {
	if p := l.Peer; p.Cursor.Epoch != l.Remote.Epoch { // its store is a new one
		p.Cursor = link.Cursor{Epoch: l.Remote.Epoch}
		p.ClearAvoided()
	}
	if !rc.checkGeneration(l) {
		return false
	}
	rc.beginContact(l)
	rc.scanSprayed(l)
	return true
}

// LinkDown ends a link's session, and moves its open requests to other neighbours.
func (rc *Reconciler) LinkDown(l *link.Link) {
	rc.reassignAll(l)
	rc.dropSession(l)
	rc.perLink[l.Slot] = nil
}

// LinkAlarm returns when the earliest timer of a link is due.
func (rc *Reconciler) LinkAlarm(l *link.Link) step.Time {
	ls := rc.on(l)
	return min(ls.syncAt, ls.checkAt, ls.sessionEnd, ls.rotation.deadline)
}

// WakeLink runs the timers of a link that are due.
func (rc *Reconciler) WakeLink(l *link.Link) {
	ls := rc.on(l)
	if rc.env.Now >= ls.sessionEnd {
		rc.endSession(l)
	}
	if rc.env.Now >= ls.syncAt {
		rc.sendRoot(l)
	}
	if rc.env.Now >= ls.checkAt {
		ls.checkAt = step.Never
		rc.compare(l)
	}
	if rc.env.Now >= ls.rotation.deadline {
		l.Hangup("neighbour stays at another generation of the network secret") // the next contact hands it over
	}
}

// Handle processes a reconciliation frame, and reports whether it was one.
func (rc *Reconciler) Handle(l *link.Link, f frame.Frame) bool {
	switch f := f.(type) {
	case frame.Sync:
		rc.receivedSync(l, f)
	case frame.Generation:
		rc.receivedGeneration(l, f)
	case frame.Level:
		rc.receivedLevel(l, f)
	case frame.Sums:
		rc.receivedSums(l, f)
	case frame.Tags:
		rc.tags.HandleTags(l, f)
		rc.outbox.ForgetKept(l, rc.on(l).offers) // what was declined may be wanted now
		if f.All || len(f.Add) > 0 {
			rc.router.TagsAdded(l)
		}
	case frame.Scopes:
		rc.receivedScopes(l, f)
	case frame.Differ:
		rc.receivedDiffer(l, f)
	case frame.Ask:
		rc.receivedAsk(l, f)
	case frame.Symbols:
		rc.receivedSymbols(l, f)
	case frame.Want:
		rc.receivedWant(l, f)
	case frame.List:
		rc.receivedList(l, f)
	case frame.Offer:
		rc.receivedOffer(l, f)
	case frame.Pick:
		rc.receivedPick(l, f)
	case frame.Gone:
		rc.receivedGone(l, f)
	default:
		return false
	}
	return true
}

// Send sends one SYMBOLS or OFFER, and reports whether there was any.
func (rc *Reconciler) Send(l *link.Link) bool {
	ls := rc.on(l)
	if len(ls.symbols) > 0 {
		l.SendCounted(frame.Append(nil, ls.symbols[0]), nil, 0, link.Stream{})
		ls.symbols = ls.symbols[1:]
		return true
	}
	return rc.sendOffer(l)
}

// SaveCursor writes a peer's cursor if it moved.
func (rc *Reconciler) SaveCursor(p *link.Peer) {
	if p.Cursor == p.SavedCursor {
		return
	}
	p.SavedCursor = p.Cursor
	rc.idx.Commit(func(error) {}, step.PutValue{Key: link.CursorKey(p.ID), Value: p.Cursor.Marshal()})
}
