package clocks

import (
	"testing"
	"time"

	"outrider/offline/roster"
)

// A clock that an admin's time agrees with is vouched for by no more than that, until
// the kernel says that something disciplines it.
func TestWhoVouches(t *testing.T) {
	now, synced := time.Date(2026, 1, 2, 10, 3, 1, 0, time.UTC), false
	c := New(roster.NewClock(func() time.Time { return now }, time.Time{}), func() bool { return synced }, Look)
	want := func(when string, by roster.Voucher) {
		t.Helper()
		if got := c.VouchedBy(); got != by {
			t.Errorf("%s: %v, want %v", when, got, by)
		}
	}
	want("nobody vouched", roster.VouchedNot)
	c.Observe(now.Add(-time.Minute))
	want("an admin signed a time", roster.VouchedAdmin)
	synced = true
	want("NTP came later", roster.VouchedTime)
	synced = false
	want("NTP went again", roster.VouchedTime)
	c.Observe(now.AddDate(1, 0, 0))
	want("an admin signed a time that NTP refutes", roster.VouchedTime)

	c = New(roster.NewClock(func() time.Time { return now }, time.Time{}), func() bool { return synced }, Look)
	c.Observe(now)
	c.Observe(now.AddDate(1, 0, 0))
	want("an admin signed a time that lies ahead", roster.VouchedNot)
	synced = true
	if _, date := c.Disputed(); !date.IsZero() {
		t.Errorf("NTP has come, and %v is still disputed", date)
	}
}
