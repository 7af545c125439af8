package mesh_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"outrider/field-tests/tier"
	"outrider/mesh"
	"outrider/mesh/blob"
	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/mesh/meshtest"
	"outrider/mesh/steer"
)

func (e *ether) crosses(from, to *radioNode, n uint64, size int) (bundle.Bundle, bundle.PurgeKey) {
	e.t.Helper()
	b, key := makeBundle(e.t, tagOf(9), n, size, bundle.Routine)
	submit(e.t, from.testNode, b)
	e.soon(fmt.Sprint(size, " bytes arrive"), func() bool { return to.store.Holds(b.ID()) })
	return b, key
}

func (e *ether) must(err error) {
	e.t.Helper()
	if err != nil {
		e.t.Fatal(err)
	}
}

func TestChannelCarriesBundlesAndPurgesOverHops(t *testing.T) {
	for _, frame := range []int{200, 1400} {
		synctest.Test(t, func(t *testing.T) {
			e := newEther(t)
			e.frame, e.chain = frame, true
			a, b, c := e.start(1), e.start(2), e.start(3)
			for _, size := range []int{0, 300, 4097, min(50*frame, bundle.MaxPayload)} {
				msg, key := e.crosses(a, c, uint64(size), size)
				back, err := c.Load(t.Context(), msg.ID())
				if err != nil || back.Hop.Count != 2 {
					t.Fatalf("%d hops, %v", back.Hop.Count, err)
				}
				wait(t, a.events, func(x mesh.Carried) bool { return x.ID == msg.ID() && x.Peer == b.id })
				e.must(c.Purge(t.Context(), bundle.NewPurgeRecord(back, key)))
				e.soon("the author has the purge", func() bool { return a.store.Tombed(msg.ID()) })
			}
			if tag := tagOf(9); e.onAir(tag[:]) || e.onAir(a.id[:8]) {
				t.Error("a listener can read a tag or a node id")
			}
		})
	}
}

func (e *ether) share(from *radioNode, size int) blob.Descriptor {
	data := make([]byte, size)
	rand.NewChaCha8([32]byte{1}).Read(data)
	d := from.store.PutBlob(data)
	payload, err := d.MarshalBinary()
	e.must(err)
	b, err := bundle.New(bundle.Header{Version: 1, Tag: tagOf(9), Lifetime: 9 * time.Hour, Kind: bundle.KindBlob}, payload, 0)
	e.must(err)
	submit(e.t, from.testNode, b)
	return d
}

func complete(n *testNode, d blob.Descriptor) func() bool {
	return func() bool { return n.Transfer(d.Root).Coming.Bytes == d.Length }
}

func TestChannelRelaysALargeFileOnDemand(t *testing.T) {
	tier.Sweep(t)
	synctest.Test(t, func(t *testing.T) {
		e := newEther(t)
		e.chain = true
		a, b, c := e.start(1), e.start(2), e.start(3)
		d := e.share(a, 1_100_000)
		time.Sleep(2 * time.Minute)
		if b.Transfer(d.Root).Coming.Bytes > 0 {
			t.Fatal("a large file moves although nobody reads it")
		}
		c.Watch([]identity.Tag{tagOf(9)}, nil)
		e.soon("the file arrives", complete(c.testNode, d))
	})
}

func TestChannelKeepsToAFilesRuleAndFeedsLinks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newEther(t)
		a, b, behind := e.start(1), e.start(2), startNode(t, 3, meshtest.NewStore(3), nil)
		behind.Watch([]identity.Tag{tagOf(9)}, nil)
		join(t, b.testNode, behind, 1, lan)
		d := e.share(a, 50_000)
		e.must(a.Steer(t.Context(), d.Root, steer.Change{State: new(steer.Paused)}))
		time.Sleep(time.Minute)
		if b.Transfer(d.Root).Coming.Bytes > 0 {
			t.Fatal("a paused file moves")
		}
		e.must(a.Steer(t.Context(), d.Root, steer.Change{State: new(steer.Going)}))
		e.soon("the file arrives", complete(behind, d))
		large, _ := e.crosses(a, b, 1, 9000)
		back, _ := makeBundle(t, tagOf(8), 2, 100, bundle.Routine)
		submit(t, behind, back)
		e.soon("bundles cross both ways", func() bool { return behind.store.Holds(large.ID()) && a.store.Holds(back.ID()) })
	})
}

func TestChannelShutsOutARevokedNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newEther(t)
		a, b, thief := e.start(1), e.start(2), e.start(3)
		e.crosses(thief, a, 1, 100)
		e.locked(func() { e.revoked[thief.id] = true })
		a.RecheckChannels()
		b.RecheckChannels()
		forged, _ := makeBundle(t, tagOf(9), 2, 100, bundle.Flash)
		submit(t, thief.testNode, forged)
		time.Sleep(10 * time.Second)
		if a.store.Holds(forged.ID()) || slices.Contains(a.Linked(), thief.id) {
			t.Error("a revoked node is heard")
		}
		e.must(a.Take(a.id, secretOf(1)))
		later, _ := e.crosses(a, b, 3, 100)
		time.Sleep(5 * time.Minute)
		if len(thief.Keys()) > 1 || thief.store.Holds(later.ID()) || e.onAir(secretOf(1)) {
			t.Error("a revoked node got the new secret")
		}
	})
}

func TestChannelJoinsTwoNewSecrets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newEther(t)
		a, b := e.start(1), e.start(2)
		e.locked(func() { b.away = true })
		e.must(a.Take(a.id, secretOf(1)))
		e.must(b.Take(b.id, secretOf(2)))
		time.Sleep(time.Minute)
		e.locked(func() { b.away = false })
		if e.crosses(a, b, 1, 100); !bytes.Equal(a.Keys()[0], secretOf(2)) {
			t.Error("the nodes use different secrets")
		}
	})
}

func TestChannelBelievesNoRecording(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newEther(t)
		a, b := e.start(1), e.start(2)
		msg, _ := e.crosses(a, b, 1, 100)
		wait(t, a.events, func(mesh.Carried) bool { return true })
		a.stop()
		b.stop()
		var recording [][]byte
		e.locked(func() { recording = e.recorded })
		a = e.start(1)
		submit(t, a.testNode, msg)
		for range 50 {
			for _, frame := range recording {
				a.hear(frame)
				time.Sleep(50 * time.Millisecond)
			}
		}
		if c := a.Channels()[0]; a.Explain(msg.ID()).Replicas > 0 || len(a.Linked()) > 0 || c.Rejected == 0 {
			t.Errorf("a recording made a contact or took custody: %+v", c)
		}
	})
}

func TestChannelFeedsAnArchiveThatWasAway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newEther(t)
		a := e.start(1)
		msg, key := makeBundle(t, tagOf(9), 1, 100, bundle.Routine)
		msg.Header.Flags = bundle.FlagArchive
		msg, err := bundle.New(msg.Header, msg.Payload, 0)
		e.must(err)
		submit(t, a.testNode, msg)
		e.must(a.Purge(t.Context(), bundle.NewPurgeRecord(msg, key)))
		archive := e.start(2)
		archive.WatchArchive([]identity.Tag{tagOf(8)})
		e.soon("it knows of the purge", func() bool { return archive.store.Tombed(msg.ID()) })
		archive.WatchArchive([]identity.Tag{tagOf(9)}) // it learns the tag late
		e.soon("it has the bundle", func() bool { return archive.store.Holds(msg.ID()) })
	})
}

func TestChannelGetsLargeMailFromFarAlongLinks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newEther(t)
		reader, gateway := e.start(1), e.start(2)
		reader.Watch([]identity.Tag{tagOf(9)}, nil)
		author := gateway.testNode
		for n := byte(3); n < 6; n++ {
			next := startNode(t, n, meshtest.NewStore(uint64(n)), nil)
			join(t, author, next, 1, lan)
			author = next
		}
		e.locked(func() { reader.away = true })
		time.Sleep(time.Hour) // nodes that are always together give each other no replicas
		e.locked(func() { reader.away = false })
		e.soon("the file arrives", complete(reader.testNode, e.share(&radioNode{testNode: author}, 50_000)))
		e.crosses(&radioNode{testNode: author}, reader, 1, 9000)
	})
}

func TestKeyTimeRunsWhileALongBundleArrives(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newEther(t)
		e.bps, e.loss = 600, 0
		e.patience = 20 * time.Minute
		author, reader := e.start(1), e.start(2)
		e.crosses(author, reader, 1, 100)
		if got := reader.KeyTime(); got != 0 {
			t.Fatalf("KeyTime = %v after a short message, want 0", got)
		}
		long, _ := makeBundle(t, tagOf(9), 2, 3500, bundle.Priority)
		submit(t, author.testNode, long)
		e.soon("a part counts", func() bool { return reader.KeyTime() > 0 })
		first := reader.KeyTime()
		e.soon("a later part counts", func() bool { return reader.KeyTime() > first })
		if reader.store.Holds(long.ID()) {
			t.Error("the bundle is complete already")
		}
	})
}
