package atak

import (
	"testing"
	"time"

	"outrider/atak/board"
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
		if us.needsTick() {
			t.Fatal("idle session: got a tick, want none")
		}
		event(us)
		if woken := len(us.clients.timed) > 0; !woken || !us.needsTick() {
			t.Errorf("%s: got woken %t and tick %t, want both", name, woken, us.needsTick())
		}
	}
}
