package atak

import (
	"testing"
	"testing/synctest"
	"time"

	"outrider/atak/board"
	"outrider/mesh/wake"
)

func TestSessionTicksOnlyWhileSomethingWaits(t *testing.T) {
	n := world(t, "alpha")[0]
	for name, event := range map[string]func(*userSession){
		"last holder leaves": func(us *userSession) { us.clients.release() },
		"mark":               func(us *userSession) { us.marks.show(Message{ID: "m", Expires: time.Now().Add(time.Hour)}) },
		"track":              func(us *userSession) { us.people.Moved(t.Context(), board.Person{ID: "p"}, Position{}, nil) },
		"hush": func(us *userSession) {
			c := &client{clients: us.clients}
			us.clients.add(c)
			c.hush()
		},
	} {
		us := newSession(&n.srv.environment, n.user, nil, nil, nil, newSessionCache())
		isTimed := func() bool {
			return us.needsTick() || !us.marks.nextExpiry().IsZero() || !us.people.NextExpiry().IsZero()
		}
		if isTimed() {
			t.Fatal("idle session: got a tick, want none")
		}
		event(us)
		if woken := len(us.clients.timed) > 0; !woken || !isTimed() {
			t.Errorf("%s: got woken %t and tick %t, want both", name, woken, isTimed())
		}
	}
}

func TestSessionSleepsUntilItsFirstDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var clock wake.Signal
		timer := sessionTimer{cfg: &Config{Now: time.Now, Changed: clock.Next}}
		began := time.Now()
		for _, c := range []struct {
			repeat time.Time
			want   time.Duration
		}{{began.Add(3 * time.Second), 3 * time.Second}, {want: time.Hour}} {
			timer.sleep(c.repeat, began.Add(2*time.Hour), time.Time{}, began.Add(time.Hour))
			if got := (<-timer.tick).Sub(began); got != c.want {
				t.Errorf("got a tick after %v, want %v", got, c.want)
			}
		}
		clock.Notify()
		if !wake.Fired(timer.clockSet) {
			t.Error("got no wake-up when the clock was set, want one")
		}
	})
}
