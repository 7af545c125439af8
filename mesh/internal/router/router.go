// Package router decides which neighbours get a bundle. It delivers directly if all recipients
// are neighbours, floods small bundles along a spanning tree, and sprays a limited number of
// replicas of large ones. The stateless rules are in mesh/routing.
package router

import (
	"outrider/mesh/blob"
	"outrider/mesh/identity"
	"outrider/mesh/internal/frame"
	"outrider/mesh/internal/index"
	"outrider/mesh/internal/link"
	"outrider/mesh/internal/outbox"
	"outrider/mesh/internal/step"
	"outrider/mesh/internal/watch"
	"outrider/mesh/routing"
)

// A Router decides which neighbours get a bundle, and queues it for them in the outbox.
type Router struct {
	env    *step.Env
	links  *link.Table
	idx    *index.Index
	tags   *watch.List
	outbox *outbox.Outbox
	files  Files

	queries  queryTable
	direct   directTable
	checks   schedule
	near     map[uint32]routing.Lead // this node's leads by tag hash, cached for one step
	upstream []identity.NodeID       // the next hops to gateways
	perLink  [link.Max]*linkState
}

// linkState is the routing state of one link.
type linkState struct {
	asked       map[uint32]step.Time     // when the neighbour was asked for its lead, by tag hash
	leads       map[uint32]routing.Lead  // its answers
	accepted    map[index.Ref]bool       // its invitations that were accepted and await their replicas
	invited     map[index.Ref]invitation // invitations sent to it
	spare       step.Time                // until when another path to the neighbour is assumed
	queryTokens link.Bucket
}

// Files is what this package needs of a files.Table.
type Files interface {
	Relaying(slot uint32) bool
	Carry(l *link.Link, slot uint32) bool
	Complete(slot uint32) bool
	Descriptor(slot uint32) *blob.Descriptor
	Downloaded(slot uint32) (leaves int, open bool)
	Uploading(l *link.Link, slot uint32) bool
	Scheduled(d *blob.Descriptor) bool
	KeptOff(l *link.Link, slot uint32) bool
}

// New returns a router that knows no paths.
func New(e *step.Env, links *link.Table, idx *index.Index, tags *watch.List, out *outbox.Outbox, files Files) *Router {
	return &Router{
		env: e, links: links, idx: idx, tags: tags, outbox: out, files: files,
		queries: newQueryTable(), direct: newDirectTable(), checks: schedule{next: step.Never}, near: map[uint32]routing.Lead{},
	}
}

func (rt *Router) on(l *link.Link) *linkState { return rt.perLink[l.Slot] }

// BeginStep discards what was cached during the previous step.
func (rt *Router) BeginStep() { clear(rt.near) }

// LinkUp creates the state of a new link.
func (rt *Router) LinkUp(l *link.Link) {
	rt.perLink[l.Slot] = &linkState{asked: map[uint32]step.Time{}, leads: map[uint32]routing.Lead{}, invited: map[index.Ref]invitation{}, accepted: map[index.Ref]bool{}}
}

// LinkReady sends what waited for the neighbour, and schedules path queries.
func (rt *Router) LinkReady(l *link.Link) {
	rt.directUp(l.Peer)
	rt.querySoon()
}

// LinkDown ends the paths and direct deliveries that used a link.
func (rt *Router) LinkDown(l *link.Link) {
	rt.queries.linkDown(l.ID)
	rt.directDown(l.Peer)
	rt.perLink[l.Slot] = nil
}

// TagsAdded offers a neighbour the bundles for its tags, and forwards the open queries that
// it may be able to answer.
func (rt *Router) TagsAdded(l *link.Link) {
	rt.outbox.OfferRouted(l)
	for _, f := range rt.queries.openFor(rt.env.Now, l.Peer) {
		l.Send(f)
	}
}

// Handle processes a routing frame, and reports whether it was one.
func (rt *Router) Handle(l *link.Link, f frame.Frame) bool {
	switch f := f.(type) {
	case frame.Query:
		rt.receivedQuery(l, f)
	case frame.Path:
		rt.receivedPath(l, f)
	case frame.Leads:
		rt.receivedLeads(l, f)
	case frame.Carry:
		rt.receivedCarry(l, f)
	default:
		return false
	}
	return true
}

// NextAlarm returns when the router's earliest timer is due.
func (rt *Router) NextAlarm() step.Time {
	return min(rt.queries.next, rt.queries.spread, rt.direct.next, rt.checks.next)
}

// Wake sends the path queries and replicas that are due.
func (rt *Router) Wake() {
	if rt.env.Now >= rt.queries.next {
		rt.sendQueries()
	}
	if rt.env.Now >= rt.queries.spread {
		rt.sprayAll()
	}
}

// Purged updates the routing state of a bundle whose tombstone is now on disk. from is the
// neighbour that sent the purge record, or nil.
func (rt *Router) Purged(slot uint32, from *link.Peer) {
	e := rt.idx.Entry(slot)
	rt.directPurged(slot, from)
	rt.forgetAuthor(e)
	delete(rt.queries.heard, targetOf(e))
}

// Forward passes a newly stored bundle or tombstone on: directly, by spraying or by flooding.
func (rt *Router) Forward(slot uint32) {
	rt.scheduleCheck(slot)
	e := rt.idx.Entry(slot)
	if e.Is(index.FlagDirect) {
		rt.pushDirect(slot)
		return
	}
	if rt.idx.Scope(e) == routing.Spray && e.State != index.Purged {
		rt.spray(slot)
		return
	}
	if rt.hasReplicas(e) {
		rt.querySoon()
	}
	ready := rt.links.NumReady()
	for l := range rt.links.Ready() {
		if e.Has&l.Bit != 0 {
			continue
		}
		rt.floodOver(l, slot, ready)
	}
}
