package roster

import (
	"testing"
	"time"
)

// reboot restarts a node whose local clock has moved on by so much, and then loads its stored objects.
func (b *timed) reboot(clockRan time.Duration) {
	held, last := b.held, b.wall
	b.held, b.wall = nil, b.wall.Add(clockRan)
	b.restart()
	b.c.Rebooted(last)
	b.hear(held...)
}

func TestAStoredDateDoesNotVouchForAStoppedClock(t *testing.T) {
	n := newNetwork(t, "eagle")
	b := n.timed(today)
	b.hear(n.dated(today))
	want := func(when string, basis Basis, trusted bool) {
		t.Helper()
		if b.c.Basis() != basis || b.c.Trusted() != trusted {
			t.Errorf("%s: basis %d, trusted %v; want %d, %v", when, b.c.Basis(), b.c.Trusted(), basis, trusted)
		}
	}
	want("at first", BasisSigned, true)
	b.reboot(time.Minute)
	want("after a boot", BasisStopped, false)
	b.restart()
	b.hear(n.dated(today.Add(30 * time.Minute)))
	want("after a restart and a delayed date", BasisStopped, false)
	b.reboot(day)
	b.hear(n.dated(b.wall))
	want("with a clock that ran", BasisSigned, true)
	if b.c.Adopt(nextYear) {
		t.Error("the network moves a clock that is set, want it refused")
	}
}

func TestAnAdoptedTimeStandsInForTheLocalClock(t *testing.T) {
	b := newNetwork(t, "eagle").timed(today)
	date := today.AddDate(0, 0, 46)
	if !b.c.Adopt(date) || !b.c.Corroborated() {
		t.Fatal("the network's time is not corroborated, want it to be")
	}
	b.c.Receive(nextYear)
	adopted := b.c.Adopt(nextYear)
	b.hear(b.n.dated(nextYear))
	if !adopted || !b.c.Adopt(date) {
		t.Error("a wrong time is not taken back, want it corrected")
	}
	if b.c.Adopt(epoch.Add(-10 * time.Minute)) {
		t.Error("a time before a proven one is adopted, want it refused")
	}
	b.shows("adopted", date)
	if got := b.c.Basis(); got != BasisStopped {
		t.Errorf("after a restart the basis is %d, want %d", got, BasisStopped)
	}
	b.wall = date.Add(day)
	b.shows("the local clock is set", b.wall)
	b.c.Vouch()
	if b.c.Adopt(nextYear) {
		t.Error("the network overrules the node's own NTP, want it refused")
	}
	b.c.SetByOperator(today)
	if got := b.c.Now(); !got.Equal(today) {
		t.Errorf("set by the operator, it is %v, want %v", got, today)
	}
}
