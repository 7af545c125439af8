package mesh_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"outrider/media/cascade"
	"outrider/mesh"
	"outrider/mesh/bundle"
	"outrider/mesh/cla"
	"outrider/mesh/cla/memcla"
	"outrider/mesh/identity"
	"outrider/mesh/meshtest"
)

func startLive(t *testing.T, n byte) (*testNode, *cascade.Bus) {
	bus := cascade.New(cascade.Config{Self: nodeID(n)})
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { bus.Run(ctx) })
	t.Cleanup(func() { cancel(); running.Wait() })
	return startNode(t, n, meshtest.NewStore(uint64(n)), func(c *mesh.ShellConfig) { c.Live = bus }), bus
}

func TestLivePacketsGoOnlyToWhoTakesThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, bus := startLive(t, 1)
		older := startNode(t, 2, meshtest.NewStore(2), nil)
		la, lb := memcla.Pipe(a.id, older.id, 1, lan)
		defer la.Close()
		go a.AddLink(t.Context(), la)
		go older.AddLink(t.Context(), lb)
		time.Sleep(time.Minute)
		before, _ := la.Counters()
		m, _ := bus.Join(cascade.Topic{1}, cascade.Handler{})
		_ = m.Send(cascade.Frame{Data: []byte("anybody?")})
		time.Sleep(time.Minute)
		if after, _ := la.Counters(); after != before || before == 0 {
			t.Errorf("%d B, then %d", before, after)
		}
	})
}

// All share one queue here, as where datagrams are blocked.
func TestFilesYieldToAVoiceAndFlashPasses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, busA := startLive(t, 1)
		b, busB := startLive(t, 2)
		events := b.Events()
		b.Watch([]identity.Tag{tagOf(9)}, nil)
		join(t, a, b, 1, memcla.Options{Class: cla.WiFi, RateBps: 256_000, Delay: 50 * time.Millisecond})
		delays := make(chan time.Duration, 1000)
		mouth, _ := busA.Join(cascade.Topic{1}, cascade.Handler{})
		_, _ = busB.Join(cascade.Topic{1}, cascade.Handler{Frame: func(f cascade.Frame) {
			delays <- time.Since(time.Unix(0, int64(binary.BigEndian.Uint64(f.Data))))
		}})
		time.Sleep(5 * time.Second)
		data := bytes.Repeat([]byte("leaf"), 500_000)
		d := a.store.PutBlob(data)
		payload, _ := d.MarshalBinary()
		file, err := bundle.New(bundle.Header{Version: 1, Tag: tagOf(9), Lifetime: time.Hour, Commitment: bundle.PurgeKey{}.Commit(tagOf(9)), Kind: bundle.KindBlob}, payload, 0)
		if err != nil {
			t.Fatal(err)
		}
		submit(t, a, file)
		time.Sleep(10 * time.Second)

		before := b.Status().BlobBytes
		var talk sync.WaitGroup
		talk.Go(func() {
			for range 500 {
				_ = mouth.Send(cascade.Frame{Class: cascade.Voice, Data: binary.BigEndian.AppendUint64(nil, uint64(time.Now().UnixNano()))})
				time.Sleep(60 * time.Millisecond)
			}
		})
		time.Sleep(25 * time.Second)
		flash, _ := makeBundle(t, tagOf(9), 1, 200, bundle.Flash)
		sent := time.Now()
		submit(t, a, flash)
		wait(t, events, func(e mesh.Arrived) bool { return e.ID == flash.ID() })
		took := time.Since(sent)
		talk.Wait()
		time.Sleep(time.Second)
		heard, slowest, moved := len(delays), time.Duration(0), b.Status().BlobBytes-before
		for i := range heard {
			if d := <-delays; i >= 17 { // what was in the queue before drains in the first second
				slowest = max(slowest, d)
			}
		}
		t.Logf("%d of 500 frames, the slowest after %v; FLASH in %v; %d B of the file meanwhile", heard, slowest, took, moved)
		if heard < 495 || slowest > 150*time.Millisecond || took > 200*time.Millisecond || moved < 100_000 {
			t.Error("the link is not shared as it should be")
		}
		time.Sleep(2 * time.Minute)
		if back, ok := b.store.Blob(d); !ok || !bytes.Equal(back, data) {
			t.Error("the file has not arrived after the call")
		}
	})
}
