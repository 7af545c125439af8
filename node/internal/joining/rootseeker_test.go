package joining

import (
	"context"
	"testing"
	"time"

	"outrider/mesh/identity"
)

// The record ends the enrolment, and with it the context of the call that brings it.
func TestARootThatEndsItsOwnCallIsTaken(t *testing.T) {
	root, _, err := identity.CreateRoot("eagle", identity.PresetStandard, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	ctx, end := context.WithCancel(t.Context())
	end()
	for by, room := range map[string]int{"the stick": 1, "a neighbour": 0} {
		s := RootSeeker{root.ID(), make(chan *identity.RootRecord, room)}
		if err := s.TakeRoot(ctx, root.Raw()); err != nil {
			t.Errorf("ended by %s: %v", by, err)
		}
	}
}
