package gateway

import (
	"encoding/binary"
	"math/bits"
	"slices"
	"time"

	"golang.org/x/time/rate"
)

const (
	statusEvery = 10 * time.Minute
	recentFor   = statusEvery * 5 / 2
	// Only gateways that share work and are no neighbours need heartbeats.
	heartbeat    = time.Minute
	heartbeatFor = heartbeat * 5 / 2

	// A change is announced at once, but on average only one in changeEvery, or in
	// takeoverEvery if another gateway has to act on it.
	changeEvery   = 2 * time.Minute
	takeoverEvery = 15 * time.Second
	changeBurst   = 8

	countEvery = 10 * time.Second // between two counts of what waits
	inPassing  = 16               // fewer items than this are no backlog on a working link
)

func (r *record) recent(now time.Time) bool { return now.Sub(r.made) < recentFor }

// A Link is the state of a node's own backhaul.
type Link struct {
	Up      bool
	Limited bool // it does not carry everything
	Core    [16]byte
	Reached time.Time // by Deps.Now; zero for never

	ServiceFails bool // it is not up, although the core's servers answer
}

func (l Link) status(now time.Time) (s status) {
	if !l.Reached.IsZero() {
		s.Synced = 1 + uint32(max(0, now.Sub(l.Reached)/time.Second))
	}
	s.ServiceFails = l.ServiceFails
	if l.Up {
		s.State, s.Core = stateUp, binary.BigEndian.Uint32(l.Core[:])
	}
	if l.Up && l.Limited {
		s.State = stateLimited
	}
	return s
}

// An announcer decides when a gateway sends its status.
type announcer struct {
	last               status
	sent, counted      time.Time
	unheard            bool // another gateway does not know that this one is near
	recount            bool // the last count found a backlog that is moving or not yet announced
	changes, takeovers *rate.Limiter
}

func newAnnouncer() announcer {
	return announcer{
		changes:   rate.NewLimiter(rate.Every(changeEvery), changeBurst),
		takeovers: rate.NewLimiter(rate.Every(takeoverEvery), changeBurst),
	}
}

func (a *announcer) linkDiffers(s status) bool {
	return s.State != a.last.State || s.Core != a.last.Core || s.ServiceFails != a.last.ServiceFails
}

// owes reports whether a change has yet to be announced.
func (a *announcer) owes(s status) bool {
	return a.linkDiffers(s) || a.unheard || !slices.Equal(s.Hears, a.last.Hears)
}

func (a *announcer) due(now time.Time, s status, heartbeats bool, waiting func() int) bool {
	changed := a.linkDiffers(s)
	switch silent := now.Sub(a.sent); {
	case silent >= statusEvery, heartbeats && silent >= heartbeat:
		return true
	case a.unheard, !slices.Equal(s.Hears, a.last.Hears), changed && len(s.Hears) > 0:
		return a.takeovers.AllowN(now, 1)
	case changed:
		return a.changes.AllowN(now, 1)
	case now.Sub(a.counted) < countEvery:
		return false
	}
	a.counted = now
	n := uint32(waiting())
	a.recount = s.State == stateUp && n > 0 || bits.Len32(n) != bits.Len32(a.last.Waiting)
	if s.State == stateUp && n < inPassing && a.last.Waiting == 0 {
		return false
	}
	// A new count leaves two tokens for changes of state.
	return bits.Len32(n) != bits.Len32(a.last.Waiting) && a.changes.TokensAt(now) >= 3 && a.changes.AllowN(now, 1)
}

// statusLife is short for most statuses, so that they do not pile up. A few live long enough
// for later contacts and USB drives.
func statusLife(own []*record, to address, now time.Time, ceiling time.Duration) time.Duration {
	for _, life := range []time.Duration{ceiling, 24 * time.Hour, 2 * time.Hour} {
		if !slices.ContainsFunc(own, func(r *record) bool { return r.tag == to.tag && r.life >= life && now.Sub(r.made) < life/3 }) {
			return life
		}
	}
	return recentFor
}
