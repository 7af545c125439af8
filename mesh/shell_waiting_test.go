package mesh_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"outrider/mesh"
	"outrider/mesh/bundle"
	"outrider/mesh/cla/memcla"
	"outrider/mesh/meshtest"
	"outrider/mesh/wake"
)

func TestUndeliveredIsOwnMailAndRelayedFlash(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		origin, relay := startNode(t, 1, meshtest.NewStore(1), nil), startNode(t, 2, meshtest.NewStore(2), nil)
		join(t, origin, relay, 1, memcla.Options{})
		check := func(after, wantOrigin, wantRelay string) {
			t.Helper()
			time.Sleep(time.Minute) // virtual time, in which the two exchange everything
			for n, want := range map[*testNode]string{origin: wantOrigin, relay: wantRelay} {
				got := "nothing"
				if highest, waits := n.Undelivered(time.Hour); waits {
					got = highest.String()
				}
				if got != want {
					t.Errorf("after %s: node %d has %s undelivered, want %s", after, n.id[0], got, want)
				}
			}
		}
		note, _ := makeBundle(t, tagOf(9), 1, 100, bundle.Immediate)
		if err := origin.Submit(t.Context(), note, mesh.SubmitOptions{NoReceipt: true}); err != nil {
			t.Fatal(err)
		}
		check("a note that nobody confirms", "nothing", "nothing")

		text, _ := makeBundle(t, tagOf(9), 2, 100, bundle.Routine)
		submit(t, origin, text)
		check("a text", bundle.Routine.String(), "nothing")

		flash, key := makeBundle(t, tagOf(9), 3, 100, bundle.Flash)
		submit(t, origin, flash)
		check("a FLASH", bundle.Flash.String(), bundle.Flash.String())

		if err := relay.Purge(t.Context(), bundle.NewPurgeRecord(flash, key)); err != nil {
			t.Fatal(err)
		}
		check("its confirmation", bundle.Routine.String(), "nothing")
	})
}

func TestOpsecHidesUndeliveredMail(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startNode(t, 1, meshtest.NewStore(1), func(c *mesh.ShellConfig) { c.Opsec = true })
		flash, _ := makeBundle(t, tagOf(9), 1, 100, bundle.Flash)
		submit(t, n, flash)
		if highest, waits := n.Undelivered(time.Hour); waits {
			t.Errorf("%v is undelivered, want nothing", highest)
		}
	})
}

func TestOldMailIsNotUndelivered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startNode(t, 1, meshtest.NewStore(1), nil)
		flash, _ := makeBundle(t, tagOf(9), 1, 100, bundle.Flash)
		submit(t, n, flash)
		time.Sleep(10 * time.Minute)
		for maxAge, want := range map[time.Duration]bool{9 * time.Minute: false, 11 * time.Minute: true} {
			if _, waits := n.Undelivered(maxAge); waits != want {
				t.Errorf("up to an age of %v, mail of 10 minutes waits = %v, want %v", maxAge, waits, want)
			}
		}
	})
}

func TestConsumingAFlashIsAChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		origin, reader := startNode(t, 1, meshtest.NewStore(1), nil), startNode(t, 2, meshtest.NewStore(2), nil)
		join(t, origin, reader, 1, memcla.Options{})
		flash, _ := makeBundle(t, tagOf(9), 1, 100, bundle.Flash)
		submit(t, origin, flash)
		time.Sleep(time.Minute)
		changed := reader.HeldChanged()
		if err := reader.Consumed(t.Context(), []bundle.ID{flash.ID()}); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		if _, waits := reader.Undelivered(time.Hour); waits || !wake.Fired(changed) {
			t.Errorf("mail waits = %v and a change is signalled = %v, want false and true", waits, wake.Fired(changed))
		}
	})
}

// A slowDisk takes a minute for each write.
type slowDisk struct{ mesh.Store }

func (d slowDisk) CommitEach(ctx context.Context, txns [][]mesh.Op) []error {
	time.Sleep(time.Minute)
	return d.Store.CommitEach(ctx, txns)
}

func TestMailIsUndeliveredWhileItIsWritten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startNode(t, 1, meshtest.NewStore(1), func(c *mesh.ShellConfig) { c.Store = slowDisk{c.Store} })
		flash, _ := makeBundle(t, tagOf(9), 1, 100, bundle.Flash)
		changed := n.HeldChanged()
		go func() { _ = n.Submit(t.Context(), flash, mesh.SubmitOptions{}) }()
		<-changed
		if _, waits := n.Undelivered(time.Hour); !waits {
			t.Error("nothing is undelivered when the change is signalled, want the FLASH")
		}
	})
}
