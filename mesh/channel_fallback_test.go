package mesh_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/cla"
	"outrider/mesh/cla/memcla"
	"outrider/mesh/identity"
)

// A mutedLink stays up, and loses all frames while muted is set.
type mutedLink struct {
	cla.Link
	muted *atomic.Bool
}

func (l mutedLink) Send(ctx context.Context, frame []byte) error {
	if l.muted.Load() {
		return nil
	}
	return l.Link.Send(ctx, frame)
}

func TestFlashTakesThePacketRadioWhenALinkCarriesNothing(t *testing.T) {
	onPacketRadios(t, func(t *testing.T, e *ether) {
		a, b := e.start(1), e.start(2)
		b.Watch([]identity.Tag{tagOf(9)}, nil)
		a.meets(1)
		b.meets(1)
		var muted atomic.Bool
		var linked sync.WaitGroup
		t.Cleanup(linked.Wait)
		la, lb := memcla.Pipe(a.id, b.id, 1, memcla.Options{Class: cla.WiFi})
		linked.Go(func() { a.AddLink(t.Context(), mutedLink{la, &muted}) })
		linked.Go(func() { b.AddLink(t.Context(), mutedLink{lb, &muted}) })
		time.Sleep(time.Minute)
		e.patience = 10 * time.Second
		flash := func(n uint64) {
			msg, _ := makeBundle(t, tagOf(9), n, 100, bundle.Flash)
			submit(t, a.testNode, msg)
			e.soon("FLASH arrives", func() bool { return b.store.Holds(msg.ID()) })
		}

		flash(1)
		time.Sleep(time.Minute)
		synctest.Wait()
		if got := a.Channels()[0].Airtime["urgent"]; got != 0 {
			t.Errorf("urgent airtime beside a working link = %v, want 0", got)
		}
		muted.Store(true)
		flash(2)
	})
}
