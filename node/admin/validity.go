package admin

import (
	"context"
	"errors"
	"time"

	"outrider/mesh/identity"
	"outrider/node/internal/identity/credentials"
)

// maxBrowserLead is how far an admin's browser may be ahead of the node's clock and still be
// believed. The network's time has the same bound for a single source.
const maxBrowserLead = 400 * 24 * time.Hour

// errLinkExpired refuses an invitation that is useless by a provisional time. That time cannot date
// the invitation instead, or members could extend its life.
var errLinkExpired = errors.New("this node's clock is so far behind the network's time that the invitation would already have expired; invite from the admin page on a device with the right time, or run `outrider clock confirm` with today's date and try again")

// A validity is the period of a join link, or of a guest's access.
type validity struct{ begin, end time.Time }

// validityOf dates an invitation that is to last for ttl.
func (k Keys) validityOf(ctx context.Context, ttl time.Duration, guest bool) (validity, error) {
	now := k.now()
	start, provisional := k.lifetimeStart(ctx, now)
	// The begin is a signed date, which moves the clocks of other nodes. So it stays with this
	// node's clock, as far as the limit on a guest's certificate allows.
	v := validity{begin: now.Add(-Backdate), end: roundUpToMinute(start.Add(ttl))}
	if guest {
		v.end = guestEnd(start, v.end)
		if earliest := v.end.Add(-identity.GuestLease); earliest.After(v.begin) {
			v.begin = earliest
		}
	}
	if !v.end.After(provisional) {
		return validity{}, errLinkExpired
	}
	return v, nil
}

// lifetimeStart returns the time from which an invitation's lifetime counts: now, unless the clock
// is not trusted and the admin's browser shows a later time. If neither a trusted clock nor that
// browser supports the result, it also returns the time that other members report.
func (k Keys) lifetimeStart(ctx context.Context, now time.Time) (start, provisional time.Time) {
	if k.clock == nil || k.clock.Trusted() {
		return now, time.Time{}
	}
	if lead := credentials.AdminTime(ctx).Sub(now); lead > -Backdate && lead <= maxBrowserLead {
		return now.Add(max(0, lead)), time.Time{}
	}
	if k.provisionalTime == nil {
		return now, time.Time{}
	}
	return now, k.provisionalTime()
}

// roundUpToMinute rounds t up, because links store whole minutes and must not expire early.
func roundUpToMinute(t time.Time) time.Time {
	return t.Add(time.Minute - 1).Truncate(time.Minute)
}

// guestEnd returns the requested end of a guest's access, capped at the longest guest lease.
func guestEnd(now, requested time.Time) time.Time {
	if last := now.Add(identity.GuestLease - Backdate).Truncate(time.Minute); last.Before(requested) {
		return last
	}
	return requested
}
