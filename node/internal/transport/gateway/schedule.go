package gateway

import (
	"slices"
	"time"

	"outrider/mesh/wake"
	"outrider/node/internal/base/sleep"
)

// A backlogWatch decides whether a gateway's backlog has to be counted again.
type backlogWatch struct {
	held, progressed <-chan struct{} // from the mesh agent and the backhaul
	changed          time.Time       // when one of them was last found closed
}

// rearm notes whether there was an event, and takes the channels for the next.
func (w *backlogWatch) rearm(now time.Time, held, progressed <-chan struct{}) {
	if w.changed.IsZero() || wake.Fired(w.held) || wake.Fired(w.progressed) {
		w.changed = now
	}
	w.held, w.progressed = held, progressed
}

// outdates reports whether a count may have missed a change. The backhaul's queues and its cached
// count follow an event with some delay.
func (w *backlogWatch) outdates(counted time.Time) bool {
	return counted.Before(w.changed.Add(countEvery))
}

// events returns the channels to wait for. They are nil while a count is scheduled anyway.
func (w *backlogWatch) events(counted time.Time) (held, progressed <-chan struct{}) {
	if w.outdates(counted) {
		return nil, nil
	}
	return w.held, w.progressed
}

// pause returns the time from the look at now until the next, unless an event comes first.
func (s *Service) pause(now time.Time, own status, gateways []*record, heartbeats bool) time.Duration {
	if s.backhaul == nil {
		return memberTick
	}
	a := &s.announcer
	next := now.Add(statusEvery)
	for _, at := range s.expiries(now, own, gateways) {
		if at.After(now) && at.Before(next) {
			next = at
		}
	}
	due := []time.Time{next}
	if s.post.open() {
		due = append(due, a.sent.Add(statusEvery))
		if heartbeats {
			due = append(due, a.sent.Add(heartbeat))
		}
		if a.recount || s.backlog.outdates(a.counted) {
			due = append(due, a.counted.Add(countEvery))
		}
		if a.owes(own) || s.post.sent.TokensAt(now) < 1 { // a rate limit has delayed a note
			due = append(due, now)
		}
	}
	for _, request := range s.handover.asked {
		due = append(due, request.at)
	}
	if s.version != s.post.table.version || len(s.heard) > 0 { // own notes to read, or links to ping
		due = append(due, now)
	}
	return sleep.Aligned(max(gatewayTick, time.Until(slices.MinFunc(due, time.Time.Compare))))
}

// expiries returns when a status, the last contact with the core or a pause in sending becomes too old to count.
func (s *Service) expiries(now time.Time, own status, gateways []*record) []time.Time {
	all := []time.Time{s.post.paused, now.Add(recentFor - time.Duration(own.Synced)*time.Second)}
	for _, r := range gateways {
		all = append(all, r.made.Add(heartbeatFor), r.made.Add(recentFor))
	}
	for _, at := range s.lost {
		all = append(all, at.Add(recentFor))
	}
	return all
}
