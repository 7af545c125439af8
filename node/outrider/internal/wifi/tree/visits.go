package tree

import (
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"outrider/node/internal/base/backoff"
)

// A node with an earlier network secret cannot read the others' beacons, so it cannot join them. One
// of them joins it for a while instead, and the mesh hands the new secret over, unless it is revoked.

const (
	// handover is how long a link to a node with an earlier network secret lasts.
	handover = 30 * time.Second
	// visitorSlot follows the slots of the children.
	visitorSlot = MaxChildren
	// A child loses its own link during a visit. So it waits for up to maxVisitWait, in case another
	// node goes first, and visits at most once in childVisitPause.
	minVisitWait, maxVisitWait = 5 * time.Second, 25 * time.Second
	childVisitPause            = 2 * time.Minute
)

// visitRetry is the pause after a visit in vain.
var visitRetry = backoff.Exponential{Min: time.Minute, Max: time.Hour}

type visits struct {
	rand   *rand.Rand
	failed backoffs

	host     Link      // the visit in progress
	ends     time.Time // of that visit
	due      time.Time // when a child begins the next; zero while nobody needs one
	lastEnds time.Time
}

func newVisits(r *rand.Rand) visits {
	return visits{rand: r, failed: newBackoffs(visitRetry)}
}

// step returns the link of a visit, if one is in progress. outdated are the nodes that need one.
func (v *visits) step(now time.Time, outdated []Hotspot, isRoot bool) (Link, bool) {
	v.failed.forget(now)
	if v.host != (Link{}) {
		needed := slices.ContainsFunc(outdated, func(h Hotspot) bool { return h.BSSID == v.host.BSSID })
		if needed && now.Before(v.ends) {
			return v.host, true
		}
		if needed {
			v.failed.fail(v.host.BSSID, now)
			v.lastEnds = now
		}
		v.host = Link{}
		return Link{}, false
	}
	waiting := slices.DeleteFunc(outdated, func(h Hotspot) bool { return v.failed.bars(h.BSSID, now) })
	if len(waiting) == 0 {
		v.due = time.Time{}
		return Link{}, false
	}
	if v.due.IsZero() {
		v.due = now.Add(minVisitWait + time.Duration(v.rand.Int64N(int64(maxVisitWait-minVisitWait))))
	}
	if !isRoot && (now.Before(v.due) || now.Sub(v.lastEnds) < childVisitPause) {
		return Link{}, false
	}
	v.host, v.ends, v.due = linkTo(waiting[v.rand.IntN(len(waiting))], visitorSlot), now.Add(handover), time.Time{}
	return v.host, true
}

// backoffs bars hotspots for a time that doubles with each failure.
type backoffs struct {
	pauses  backoff.Exponential
	byBSSID map[string]barred
}

type barred struct {
	failures int
	until    time.Time
}

func newBackoffs(pauses backoff.Exponential) backoffs { return backoffs{pauses, map[string]barred{}} }

func (b backoffs) fail(bssid string, now time.Time) {
	failures := b.byBSSID[bssid].failures + 1
	b.byBSSID[bssid] = barred{failures, now.Add(b.pauses.After(failures))}
}

func (b backoffs) bars(bssid string, now time.Time) bool { return now.Before(b.byBSSID[bssid].until) }

func (b backoffs) clear(bssid string) { delete(b.byBSSID, bssid) }

// forget drops the hotspots that have not been tried for long.
func (b backoffs) forget(now time.Time) {
	maps.DeleteFunc(b.byBSSID, func(_ string, e barred) bool { return now.Sub(e.until) > b.pauses.Max })
}
