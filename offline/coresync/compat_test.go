package coresync

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"outrider/mesh/identity"
)

func TestRelease1LaterDeliversAgain(t *testing.T) {
	a, b := edge(t, "later-a"), edge(t, "later-b")
	tag := newTag()
	watch(t, b, Mailboxes{Tags: []identity.Tag{tag}})
	m := mail(t, tag, 100)
	put(t, a, Item{Bundle: &m})
	// After ackWait it would come again without being asked for.
	ctx, cancel := context.WithTimeout(t.Context(), ackWait*9/10)
	defer cancel()
	var deliveries atomic.Int32
	err := b.Pull(ctx, func(p Parcel) error {
		if deliveries.Add(1) == 1 {
			b.Later(p, time.Millisecond)
		} else {
			b.Ack(p)
			cancel()
		}
		return nil
	})
	if n := deliveries.Load(); n != 2 {
		t.Errorf("%d deliveries: %v", n, err)
	}
}
