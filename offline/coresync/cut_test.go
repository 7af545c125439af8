package coresync

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"syscall"
	"testing"
	"time"

	"outrider/field-tests/core"
	"outrider/mesh/bundle"
	"outrider/mesh/identity"
)

// behind puts a backhaul between an edge and the servers.
func behind(t testing.TB, c Config) (Config, *core.Backhaul) {
	t.Helper()
	b, err := core.NewBackhaul(c.Servers)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = b.Close() })
	c.Servers = b.Addrs
	return c, b
}

// putAll puts bundles at once, as far as the window goes.
func putAll(t testing.TB, e *Edge, list []bundle.Bundle) {
	t.Helper()
	var all sync.WaitGroup
	errs := make([]error, len(list))
	for i, b := range list {
		all.Go(func() { _, errs[i] = e.Put(patiently(t), Item{Bundle: &b}) })
	}
	all.Wait()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// onTag counts what the core has under a tag, by name and under other names.
func onTag(t testing.TB, tag identity.Tag) (own, retried int) {
	t.Helper()
	n, err := cluster(t).Count(patiently(t), boxFilters(tag))
	if err != nil {
		t.Fatal(err)
	}
	r, err := cluster(t).Count(patiently(t), boxFilters(tag)[:len(boxFilters(tag))-1]+"*.r.*")
	if err != nil {
		t.Fatal(err)
	}
	return n - r, r
}

// Silent cuts in the middle lose nothing and double nothing, and cost no more
// sendings than the window, each. One that lost its state replays everything: all is
// refused as present.
func TestCoreCutsLoseAndDoubleNothing(t *testing.T) {
	t.Parallel()
	c, way := behind(t, settings(t, "cut-a"))
	reader := edge(t, "cut-b")
	tag := newTag()
	watch(t, reader, Mailboxes{Tags: []identity.Tag{tag}})
	in := pulling(t, reader)
	e := running(t, c)
	list := make([]bundle.Bundle, 1500)
	for i := range list {
		list[i] = mail(t, tag, 1000)
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		putAll(t, e, list)
	}()
	const cuts = 2
	for i := range cuts {
		way.Limit(400_000)
		until(t, fmt.Sprintf("cut %d", i+1), way.IsCut)
		until(t, "the edge to see it", func() bool { return !e.Status().Up })
		way.Restore()
	}
	<-done
	st := e.Status()
	// A busy machine ends connections of its own accord. What the core calls present
	// and does not show for seconds goes once more.
	_, _, connections := way.Passed()
	if st.Resent == 0 || st.Resent > uint64(connections-1)*maxItemsInFlight+st.Present {
		t.Errorf("%d resent over %d connections", st.Resent, connections)
	}
	if st.Stored+st.Present != uint64(len(list)) {
		t.Errorf("%d stored, %d present", st.Stored, st.Present)
	}
	again := running(t, c)
	putAll(t, again, list)
	if st := again.Status(); st.Present != uint64(len(list)) || st.Stored != 0 {
		t.Errorf("replayed: %+v", st)
	}
	if own, retried := onTag(t, tag); own != len(list) || retried != 0 {
		t.Errorf("the core has %d and %d, want %d", own, retried, len(list))
	}
	until(t, "all to arrive", func() bool { return in.len() == len(list) })
	for _, b := range list {
		if n := in.count(b.ID()); n != 1 {
			t.Errorf("%v was delivered %d times", b.ID(), n)
		}
	}
}

// The library fails what is under way first, and tells of the cut later. What waits
// must not be let into the cut meanwhile, and then count as sent again.
func TestCoreCutEndsTheSessionAtOnce(t *testing.T) {
	t.Parallel()
	e := edge(t, "cut-told-late")
	s, err := e.session(patiently(t))
	if err != nil {
		t.Fatal(err)
	}
	s.nc.SetClosedHandler(nil)
	s.nc.Close()
	b := mail(t, newTag(), 100)
	_, err = s.publish(patiently(t), streamBox, boxSubject(b.Header.Tag, b.ID()), b.Append(nil))
	wantErr(t, err, errCut)
	if s.ctx.Err() == nil {
		t.Fatal("the session goes on")
	}
	if f := put(t, e, Item{Bundle: &b}); f != Stored {
		t.Errorf("after the cut: %v", f)
	}
}

// A server killed hard in the middle loses nothing.
func TestCoreServerKilledInTheMiddle(t *testing.T) {
	e := edge(t, "kill-a")
	tag := newTag()
	list := make([]bundle.Bundle, 1500)
	for i := range list {
		list[i] = mail(t, tag, 1000)
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		putAll(t, e, list)
	}()
	until(t, "some are stored", func() bool { return e.Status().Stored > 200 })
	pid, ok := cluster(t).runningPID(0)
	if !ok {
		t.Fatal("server 1 does not run")
	}
	if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	<-done
	if own, _ := onTag(t, tag); own != len(list) {
		t.Errorf("the core has %d of %d", own, len(list))
	}
	t.Logf("%+v", e.Status())
	until(t, "the server to be back", func() bool {
		now, ok := cluster(t).runningPID(0)
		return ok && now != pid
	})
}

// A message whose answer is lost with the server that should have sent it is
// given up when later ones were answered, or when nothing comes at all.
func TestCoreLostAnswers(t *testing.T) {
	s := &session{inFlight: map[uint64]*pendingPublish{}, monitor: &connMonitor{opened: time.Now()}}
	gone := map[uint64]error{}
	start := time.Now()
	for num := uint64(1); num <= 3; num++ {
		s.inFlight[num] = &pendingPublish{size: 1000, sent: start, fail: func(err error) { gone[num] = err }}
	}
	s.seq = 3
	s.untrack(2, true)
	s.lastAnswer = start.Add(5 * time.Second)
	s.failLost(start.Add(time.Second))
	s.failLost(start.Add(time.Second + lostAfter/2))
	if len(gone) != 0 {
		t.Fatalf("given up too early: %v", gone)
	}
	s.failLost(start.Add(time.Second + lostAfter + time.Millisecond))
	if gone[1] == nil || gone[3] != nil {
		t.Fatalf("overtaken: %v", gone)
	}
	s.untrack(1, false)
	s.failLost(start.Add(quietAfter + 6*time.Second))
	if !errors.Is(gone[3], errLost) {
		t.Fatalf("quiet: %v", gone)
	}
	delete(gone, 3)
	s.inFlight[3].sent = start.Add(quietAfter + 6*time.Second)
	s.failLost(start.Add(2*quietAfter + 7*time.Second))
	if gone[3] != nil {
		t.Error("the second quiet time is no longer than the first")
	}
}

// BenchmarkUp: bundles of 1 KB a second, from one edge, stored by a majority
// of three servers that sync each write.
func BenchmarkUp(b *testing.B) {
	e := edge(b, "bench")
	tag := newTag()
	if _, _, err := e.Up(patiently(b)); err != nil {
		b.Fatal(err)
	}
	b.SetBytes(1000)
	b.ResetTimer()
	work := make(chan bundle.Bundle)
	var workers sync.WaitGroup
	for range maxItemsInFlight {
		workers.Go(func() {
			for m := range work {
				if _, err := e.Put(context.Background(), Item{Bundle: &m}); err != nil {
					b.Error(err)
				}
			}
		})
	}
	for range b.N {
		work <- mail(b, tag, 1000)
	}
	close(work)
	workers.Wait()
	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "bundles/s")
	b.ReportMetric(float64(e.Status().Resent), "resent")
}

// A part of a file goes up and comes down a line on which it takes longer than any
// ping or question may. The connection ends only when it is cut, once in the
// middle, and what had passed by then does not go again. A node of the first
// version reads what has come in pieces.
func TestCoreThinLine(t *testing.T) {
	t.Parallel()
	const rate, size = 16_000, 256 << 10 // bytes per second: 16 s
	ctx := patiently(t)
	from := edge(t, "thin-a")
	d, chunks := file(t, size)
	put(t, from, Item{Chunk: &chunks[0]})
	var both sync.WaitGroup
	for name, move := range map[string]func(e *Edge) error{
		"up": func(e *Edge) error { _, err := e.Put(ctx, Item{Chunk: &chunks[0]}); return err },
		"down": func(e *Edge) error {
			have, err := e.Have(ctx, d)
			if err == nil {
				_, err = e.Get(ctx, d, 0, have)
			}
			return err
		},
	} {
		c, way := behind(t, settings(t, "thin-"+name))
		e := running(t, c)
		if _, _, err := e.Up(ctx); err != nil {
			t.Fatal(err)
		}
		way.Thin(rate)
		half := make(chan struct{})
		both.Go(func() {
			defer close(half)
			for up, down, _ := way.Passed(); max(up, down) < size/2 && ctx.Err() == nil; up, down, _ = way.Passed() {
				pause(ctx, context.Background(), 100*time.Millisecond)
			}
			way.Drop()
		})
		both.Go(func() {
			began := time.Now()
			if err := move(e); err != nil {
				t.Errorf("%s: %v", name, err)
			}
			<-half
			up, down, connections := way.Passed()
			t.Logf("%s: %v, %d bytes up and %d down, %d connections", name, time.Since(began).Round(time.Second), up, down, connections)
			if max(up, down) > size*12/10 {
				t.Errorf("%s: %d bytes went for %d", name, max(up, down), size)
			}
		})
	}
	both.Wait()
	s, err := from.session(ctx)
	if err != nil {
		t.Fatal(err)
	}
	have, err := s.ask(ctx, question{Ask: askHave, Root: d.Root[:]})
	if err != nil || len(have.Holders) != 2 {
		t.Fatalf("%d have it, %v", len(have.Holders), err)
	}
	for _, h := range have.Holders {
		a, err := s.ask(ctx, question{Ask: askChunk, Root: d.Root[:], Node: h.Node})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := openChunk(d, 0, a.Data); err != nil {
			t.Error(err)
		}
	}
}

// BenchmarkRefusal is the time until a node learns that it may not publish on a subject.
// The servers send no reply, so a node that missed their error would wait for quietAfter.
func BenchmarkRefusal(b *testing.B) {
	s, err := edge(b, "refused").session(patiently(b))
	if err != nil {
		b.Fatal(err)
	}
	for b.Loop() {
		_, err := s.publish(b.Context(), streamBox, "$JS.API.STREAM.INFO.BOX", []byte("x"))
		wantErr(b, err, ErrRefused)
	}
	b.ReportMetric(b.Elapsed().Seconds()*1000/float64(b.N), "ms")
}
