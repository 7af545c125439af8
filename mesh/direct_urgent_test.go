package mesh_test

import (
	"testing"
	"time"

	"outrider/mesh/bundle"
)

func TestAnUrgentMessageSoonTakesOtherPathsThanASilentLink(t *testing.T) {
	for _, precedence := range []bundle.Precedence{bundle.Routine, bundle.Priority, bundle.Immediate, bundle.Flash} {
		w := newWire(t, 100)
		w.bundle, _ = makeBundle(t, tagOf(9), 2, 100, precedence)
		w.reader.hold = true
		if err := w.author.submit(w.bundle, w.near()); err != nil {
			t.Fatal(err)
		}
		w.advance(time.Second)
		if got, want := w.left.store.Holds(w.bundle.ID()), precedence >= bundle.Immediate; got != want {
			t.Errorf("%v: at another neighbour after a second = %t, want %t", precedence, got, want)
		}
	}
}
