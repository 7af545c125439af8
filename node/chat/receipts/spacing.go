package receipts

import (
	"maps"
	"time"

	"outrider/mesh/airtime"
	"outrider/mesh/identity"
	"outrider/node/internal/base/paths"
)

// Every member of a room answers every text, so on a radio channel tallies would cost several times
// as much as the talk. The ledger only keeps them from filling the channel. While a room is busy, each
// device also spaces its routine tallies, so that one confirms several messages.

// maxSpacing bounds the wait for a tick. It keeps a tally well within its author's patience.
const maxSpacing = 45 * time.Second

// spacedBytes is the cost of a tally with its frame and repair.
const spacedBytes = 450

// spacing is the least time from a tally to the next routine one on a path.
func spacing(p paths.Path) time.Duration {
	if !p.Channel.Thin() || p.Channel.Packet {
		return 0
	}
	channel := paths.Path{RateBps: p.Channel.RateBps}
	round := channel.Airtime(spacedBytes) * time.Duration(p.Channel.Nodes)
	return min(round*100/airtime.RoutineTallies, maxSpacing)
}

// spacingLeft returns how long a routine tally for a room still has to wait after the last one.
func (ts *tallies) spacingLeft(c identity.Conversation, p paths.Path) time.Duration {
	last, sent := ts.sent[c]
	if !sent {
		return 0
	}
	return max(last+spacing(p)-ts.Cfg.Clock.Elapsed(), 0)
}

// noteSent starts a room's spacing, and forgets those that are over.
func (ts *tallies) noteSent(c identity.Conversation) {
	now := ts.Cfg.Clock.Elapsed()
	maps.DeleteFunc(ts.sent, func(_ identity.Conversation, at time.Duration) bool { return now-at > maxSpacing })
	ts.sent[c] = now
}

// EndSpacing makes due the tallies that wait only for the spacing. They would otherwise wait for the next login.
func (rc *Receipts) EndSpacing() {
	for c, last := range rc.tallies.sent {
		if due, owed := rc.tallies.due[c]; owed && due <= last+maxSpacing {
			rc.tallies.due[c] = 0
		}
	}
}
