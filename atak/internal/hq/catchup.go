package hq

import (
	"context"
	"maps"
	"slices"
	"time"

	"outrider/atak/cot"
	"outrider/atak/stream"
)

const (
	maxOutage     = 7 * 24 * time.Hour // older events are not fetched
	outageMargin  = time.Minute        // a pong may overtake events inside the server
	saveInterval  = 10 * time.Minute
	coveredRecord = "members"
)

// A catchUp fetches what the server has received for members while they had no connection.
type catchUp struct {
	members   *members
	election  *election
	server    *fileServer
	worker    *worker
	losses    *stream.Losses
	isTagged  func(*cot.Event) bool
	table     table[map[string]time.Time]
	cancelled func(uid string, at time.Time) // Config.Cancelled

	covered map[string]time.Time // by member: the server's time up to which a gateway has had their events
	saved   time.Time

	search   *archiveSearch // nil unless one is unfinished
	links    []*link        // the connections whose outages it covers
	transfer transfer
	missed   []missedEvent // its results that wait to be forwarded, oldest first
}

// step continues the search, and returns the next missed events. The caller must handle them before the next step.
func (cu *catchUp) step(ctx context.Context) (events []memberEvent) {
	if cu.search == nil && len(cu.missed) == 0 {
		for _, l := range cu.links {
			l.caughtUp = true
		}
		cu.begin()
	}
	cu.advance()
	if s := cu.search; s != nil && cu.worker.canStart(&cu.transfer) {
		cu.worker.start(ctx, &cu.transfer, func(ctx context.Context) error { return s.run(ctx, cu.server) }, cu.finish)
	}
	n := min(len(cu.missed), sendBurst)
	for _, e := range cu.missed[:n] {
		if m := cu.members.byUID[e.to]; m != nil && !cu.election.handled.has(e.key) {
			events = append(events, memberEvent{Event: e.Event, to: m, archived: true})
		}
	}
	cu.missed = slices.Delete(cu.missed, 0, n)
	return events
}

// begin prepares a search for the members who have a new connection.
func (cu *catchUp) begin() {
	cu.links = nil
	s := &archiveSearch{isTagged: cu.isTagged, handled: map[string]bool{}}
	var times []time.Time
	for uid, m := range cu.members.byUID {
		if since, known := cu.covered[uid]; known && m.online() && !m.link.caughtUp && m.link.archiveIsComplete() {
			cu.links = append(cu.links, m.link)
			s.members = append(s.members, m.party())
			s.to = m.link.serverTime().Add(outageMargin)
			times = append(times, since.Add(-outageMargin))
		}
	}
	if len(times) > 0 {
		s.from = s.to.Add(-min(maxOutage, s.to.Sub(slices.MinFunc(times, time.Time.Compare))))
		cu.search, cu.transfer = s, transfer{}
	}
}

// finish ends a search. If the server refuses its archive, the senders just get no receipts.
func (cu *catchUp) finish(Refusal) {
	s := cu.search
	cu.search = nil
	cu.missed = slices.DeleteFunc(s.found, func(e missedEvent) bool { return s.handled[e.key] })
	slices.Reverse(cu.missed)
	for uid, last := range s.alerts {
		if last.cancelled {
			cu.cancelled(uid, last.time)
		}
	}
	for range s.dropped {
		cu.losses.Add(stream.Other, stream.Full, 1)
	}
}

// advance updates covered from the members' connections and the other gateways' beacons.
func (cu *catchUp) advance() {
	next := map[string]time.Time{}
	var held []time.Time
	for uid, m := range cu.members.byUID {
		until := cu.covered[uid]
		if m.online() && (m.link.caughtUp || until.IsZero()) { // nobody could write to a member before their first connection
			m.link.caughtUp = true
			until = m.link.Covered()
		} else if other := cu.election.peerCovered(m.subject()); other.After(until) {
			until = other
		}
		if !until.IsZero() {
			next[uid] = until
		}
		if cu.election.holds(m.subject()) {
			held = append(held, until)
		}
	}
	if len(held) > 0 {
		cu.election.covered = slices.MinFunc(held, time.Time.Compare)
	}
	sameMembers := maps.EqualFunc(next, cu.covered, func(_, _ time.Time) bool { return true })
	cu.covered = next
	if !sameMembers || time.Since(cu.saved) >= saveInterval {
		cu.saved = time.Now()
		cu.table.set(coveredRecord, next)
	}
}
