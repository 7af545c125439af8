package setup

import (
	"testing"
	"time"

	"outrider/node/board"
)

func TestANewNodeDoesNotCountAsRestored(t *testing.T) {
	d, _ := boxed(t)
	p := founding
	p.Harden = true // signing a policy records where the directory lies
	_, err := d.apply(t.Context(), p, nil)
	must(t, err)
	if at, err := board.Restored(d.Dir, time.Now()); err != nil || !at.IsZero() {
		t.Errorf("got a restore at %v and error %v, want neither", at, err)
	}
}
