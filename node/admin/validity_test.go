package admin

import (
	"errors"
	"testing"
	"time"

	"outrider/node/internal/identity/credentials"
)

// A stoppedClock has not been confirmed since a boot.
type stoppedClock struct{ rightClock }

func (stoppedClock) Trusted() bool { return false }

func TestOnlyTheAdminsBrowserMovesAnInvitationsEnd(t *testing.T) {
	const day = 24 * time.Hour
	now := time.Now().Truncate(time.Minute)
	right, stopped := rightClock{now}, stoppedClock{rightClock{now}}
	for _, c := range []struct {
		name             string
		clock            Clock
		browser, members time.Duration // ahead of the clock
		guest            bool
		begin, end       time.Duration
		err              error
	}{
		{name: "a board that was off", clock: stopped, browser: 20 * day, members: 20 * day, begin: -Backdate, end: 22 * day},
		{name: "a guest", clock: stopped, browser: 20 * day, guest: true, begin: 15 * day, end: 22 * day},
		{name: "a member is ahead", clock: stopped, browser: -time.Minute, members: 90 * day, begin: -Backdate, end: 2 * day},
		{name: "a trusted clock", clock: right, browser: 20 * day, members: 20 * day, begin: -Backdate, end: 2 * day},
		{name: "a browser far ahead", clock: stopped, browser: maxBrowserLead + day, begin: -Backdate, end: 2 * day},
		{name: "a browser behind", clock: stopped, browser: -day, members: 20 * day, err: errLinkExpired},
	} {
		k := Keys{Now: c.clock.Now, clock: c.clock, provisionalTime: func() time.Time { return now.Add(c.members) }}
		got, err := k.validityOf(credentials.WithAdminTime(t.Context(), now.Add(c.browser)), 2*day, c.guest)
		if !errors.Is(err, c.err) {
			t.Errorf("%s: error %v, want %v", c.name, err, c.err)
		}
		if want := (validity{now.Add(c.begin), now.Add(c.end)}); err == nil && got != want {
			t.Errorf("%s: from %v to %v, want %v to %v", c.name, got.begin, got.end, want.begin, want.end)
		}
	}
}
