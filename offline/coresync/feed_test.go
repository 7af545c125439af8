package coresync

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"outrider/mesh/bundle"
	"outrider/mesh/identity"
)

// A collector is a Reader that keeps the order of what it takes.
type collector struct {
	mu    sync.Mutex
	boxes Mailboxes
	order []itemKey
	got   map[itemKey]bool
	taken func(Parcel) // may be nil
}

func newCollector(tags ...identity.Tag) *collector {
	return &collector{boxes: Mailboxes{Tags: tags}, got: map[itemKey]bool{}}
}

func (c *collector) Mailboxes() Mailboxes { return c.boxes }
func (c *collector) Shared() bool         { return false }
func (c *collector) Settled() bool        { return true }

func (c *collector) Wants(names []Name) (wants []bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, n := range names {
		wants = append(wants, !c.got[itemKey{n.ID, n.Purge}])
	}
	return wants
}

func (c *collector) Take(_ context.Context, p Parcel) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.taken != nil {
		c.taken(p)
	}
	c.order, c.got[keyOf(p.item())] = append(c.order, keyOf(p.item())), true
	return nil
}

// await waits for items, and returns all that has come.
func (c *collector) await(t testing.TB, items ...Item) (order []itemKey) {
	t.Helper()
	keys := keysOf(items...)
	until(t, "the feed to deliver", func() bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		order = slices.Clone(c.order)
		return !slices.ContainsFunc(keys, func(k itemKey) bool { return !c.got[k] })
	})
	return order
}

// feeding runs a feed until stop is called or the test ends.
func feeding(t testing.TB, e *Edge, file string, r Reader) (f *Feed, stop func()) {
	t.Helper()
	_, core, err := e.Up(patiently(t))
	if err != nil {
		t.Fatal(err)
	}
	f = e.NewFeed(core, file, r)
	ctx, cancel := context.WithCancel(t.Context())
	var done sync.WaitGroup
	done.Go(func() {
		for ctx.Err() == nil {
			_ = f.Run(ctx)
			pause(ctx, ctx, retryWait)
		}
	})
	stop = func() {
		cancel()
		done.Wait()
	}
	t.Cleanup(stop)
	return f, stop
}

// backlog puts n routine texts.
func backlog(t testing.TB, e *Edge, tag identity.Tag, n int) (items []Item) {
	t.Helper()
	list := make([]bundle.Bundle, n)
	for i := range list {
		list[i] = mail(t, tag, 300)
		items = append(items, Item{Bundle: &list[i]})
	}
	putAll(t, e, list)
	return items
}

// putIndexed puts items, and waits until the mailbox service has read the last.
func putIndexed(t testing.TB, e *Edge, items ...Item) {
	t.Helper()
	for _, it := range items {
		put(t, e, it)
	}
	last := items[len(items)-1]
	h, _ := last.head()
	until(t, "the mailbox service to find it", func() bool {
		there, err := e.Present(patiently(t), []Name{{Tag: h.Tag, ID: last.ID(), Purge: last.Purge != nil}})
		return err == nil && there[0]
	})
}

func TestCoreFlashFirstBehindABacklog(t *testing.T) {
	upConf, upLink := behind(t, settings(t, "backlog-a"))
	downConf, downLink := behind(t, settings(t, "backlog-b"))
	a, tag := running(t, upConf), newTag()
	routine := backlog(t, a, tag, 2000)
	revocation, flash := control(t, tag, true), withPrecedence(t, tag, bundle.Flash)
	putIndexed(t, a, revocation, flash)
	c := newCollector(tag)
	feeding(t, running(t, downConf), "", c)
	if got := c.await(t, routine...); len(got) != len(routine)+2 || !slices.Equal(got[:2], keysOf(revocation, flash)) {
		t.Errorf("%d came, FLASH as number %d", len(got), slices.Index(got, keyOf(flash))+1)
	}
	unique := float64(len(routine) * len(routine[0].content()))
	for name, passed := range map[string]func() (int64, int64, int){"sender": upLink.Passed, "reader": downLink.Passed} {
		up, down, _ := passed()
		ratio := float64(up+down) / unique
		if t.Logf("the %s's link carried %.2f times the bundles", name, ratio); ratio > 1.3 {
			t.Fail()
		}
	}
}

func TestCoreFeedResumesWithoutEcho(t *testing.T) {
	a, b, tag := edge(t, "resume-a"), edge(t, "resume-b"), newTag()
	file, c := filepath.Join(t.TempDir(), "checkpoint"), newCollector(tag)
	_, stop := feeding(t, b, file, c)
	old := backlog(t, a, tag, 20)
	c.await(t, old...)
	backlog(t, b, tag, 5)
	put(t, b, withPrecedence(t, tag, bundle.Flash))
	if got := c.await(t, backlog(t, a, tag, 1)...); len(got) != 21 {
		t.Errorf("%d of the node's own uploads came back", len(got)-21)
	}
	stop()

	missed, c := backlog(t, a, tag, 3), newCollector(tag)
	f, _ := feeding(t, b, file, c)
	if got := c.await(t, missed...); len(got) != 3 {
		t.Errorf("%d came after a restart, want 3", len(got))
	}
	f.Retry(tag, 0)
	if got := c.await(t, old...); len(got) > 30 {
		t.Errorf("%d came of the mailbox's 30", len(got))
	}
}

func TestCoreFeedOfUrgentItemsOnly(t *testing.T) {
	a, b, ours, theirs := edge(t, "urgent-a"), edge(t, "urgent-b"), newTag(), newTag()
	file, c := filepath.Join(t.TempDir(), "checkpoint"), newCollector(ours)
	c.boxes.Urgent = []identity.Tag{theirs}
	routine := backlog(t, a, theirs, 3)
	waiting := withPrecedence(t, theirs, bundle.Immediate)
	putIndexed(t, a, waiting)
	_, stop := feeding(t, b, file, c)
	c.await(t, waiting)
	routine = append(routine, backlog(t, a, theirs, 3)...)
	flash := withPrecedence(t, theirs, bundle.Flash)
	putIndexed(t, a, flash)
	if got := c.await(t, append(backlog(t, a, ours, 1), flash)...); len(got) != 3 {
		t.Errorf("%d items came, want two urgent ones and one of the node's own mailbox", len(got))
	}
	stop()

	c = newCollector(ours, theirs) // the node takes the mailbox over
	feeding(t, b, file, c)
	c.await(t, routine...)
}

func TestCoreMeteredLink(t *testing.T) {
	const budget = 100_000
	conf, link := behind(t, settings(t, "metered-b"))
	conf.Metering = Metering{DailyBytes: budget}
	a, tag := edge(t, "metered-a"), newTag()
	d, chunks := file(t, 1000)
	put(t, a, Item{Chunk: &chunks[0]})
	backlog(t, a, tag, 1000)
	b, c := running(t, conf), newCollector(tag)
	feeding(t, b, "", c)
	until(t, "the budget to be spent", func() bool { return b.Status().Limited })
	for _, it := range []Item{withPrecedence(t, tag, bundle.Flash), control(t, tag, true)} {
		put(t, a, it)
		c.await(t, it)
	}
	put(t, b, withPrecedence(t, tag, bundle.Flash))
	_, err := b.Put(patiently(t), withPrecedence(t, tag, bundle.Immediate))
	wantErr(t, err, ErrMetered)
	ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
	defer cancel()
	_, err = b.Get(ctx, d, 0, []Holding{{Node: a.Node(), Chunks: []int{0}}})
	wantErr(t, err, context.DeadlineExceeded)
	if up, down, _ := link.Passed(); up+down < budget || up+down > budget*5/4 || b.Status().Pending < 600 {
		t.Errorf("%d bytes crossed, and %d items wait", up+down, b.Status().Pending)
	}
}

// instance runs a mailbox service that deletes files at once.
func (c *ownCore) instance(recreate bool) (service *MailboxService, stop func()) {
	c.t.Helper()
	if err := c.awaitListening(patiently(c.t)); err != nil {
		c.t.Fatal(err)
	}
	service, err := c.service(slog.New(slog.DiscardHandler))
	if err != nil {
		c.t.Fatal(err)
	}
	service.fileGrace, service.cfg.Recreate = 0, recreate
	ctx, cancel := context.WithCancel(context.Background())
	ready, ended := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(ended)
		err = service.Run(ctx, func() { close(ready) })
	}()
	stop = func() {
		cancel()
		<-ended
	}
	c.t.Cleanup(stop)
	select {
	case <-ready:
	case <-ended:
		c.t.Fatal(err)
	}
	return service, stop
}

func (c *ownCore) holds(t testing.TB, service *MailboxService, stream string, want int) {
	t.Helper()
	until(t, fmt.Sprintf("%s to hold %d messages", stream, want), func() bool {
		st, err := service.stream(patiently(t), stream)
		return err == nil && st.CachedInfo().State.Msgs == uint64(want)
	})
}

func reconfigure(t *testing.T, service *MailboxService, stream string, change func(*jetstream.StreamInfo)) {
	t.Helper()
	st, err := service.stream(patiently(t), stream)
	if err == nil {
		change(st.CachedInfo())
		_, err = service.js.UpdateStream(patiently(t), st.CachedInfo().Config)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// The streams forbid deletion at first, as those of earlier releases do.
func TestCoreDeletesAndFailsOver(t *testing.T) {
	t.Parallel()
	c := newOwnCore(t)
	confA, errA := c.Add("a")
	confB, errB := c.Add("b")
	if err := errors.Join(errA, errB); err != nil {
		t.Fatal(err)
	}
	for i := range devServers {
		c.start(i)
	}
	old, stop := c.instance(false)
	for _, stream := range []string{streamBox, streamFiles} {
		reconfigure(t, old, stream, func(st *jetstream.StreamInfo) { st.Config.DenyDelete, st.Config.DenyPurge = true, true })
	}
	b := running(t, confB)
	_, stopFeed := feeding(t, b, "", newCollector())
	stop()
	service, stop := c.instance(true)
	if service.core == old.core {
		t.Fatal("recreated streams have the old id, so nodes upload nothing again")
	}
	until(t, "a connected node to learn the new id", func() bool { return b.Status().Core == service.core })
	stopFeed()
	a := running(t, confA)
	t.Run("mail and files", func(t *testing.T) { deletesFinished(t, c, service, a) })
	t.Run("full", func(t *testing.T) { receiptsFreeAFullCore(t, service, a, b) })

	tag := newTag()
	in, sent := newCollector(tag), 0
	feeding(t, b, "", in)
	crosses := func(when string, rounds int) {
		for range rounds {
			if sent += 20; len(in.await(t, backlog(t, a, tag, 20)...)) != sent {
				t.Fatalf("%s: something came twice", when)
			}
		}
	}
	crosses("one instance", 1)
	second, _ := c.instance(true)
	if second.core != service.core {
		t.Fatal("streams that allow deletion were recreated")
	}
	crosses("two instances", 8)
	stop()
	crosses("the feed's instance ended", 1)
	c.kill(c.leaders(second))
	crosses("the leader was killed", 2)
}

func deletesFinished(t *testing.T, c *ownCore, service *MailboxService, e *Edge) {
	tag := newTag()
	d, chunks := file(t, 600<<10)
	raw, err := d.MarshalBinary()
	if err != nil {
		t.Fatal(err)
	}
	first, forwarded := letter(t, tag, bundle.KindBlob, raw), letter(t, newTag(), bundle.KindBlob, raw)
	texts, expiring := backlog(t, e, tag, 2), withPrecedence(t, tag, bundle.Routine)
	expiring.Bundle.Hop.Age = uint32(expiring.Bundle.Header.Lifetime/time.Second) - 1
	replaced, newest := livePosition(t, tag, 1), livePosition(t, tag, 2)
	putIndexed(t, e, Item{Bundle: &first}, Item{Bundle: &forwarded}, Item{Chunk: &chunks[0]}, Item{Chunk: &chunks[1]},
		expiring, replaced, newest, purgeOf(texts[0]), purgeOf(Item{Bundle: &first}))
	want := append(keysOf(texts[1], newest, purgeOf(texts[0])), itemKey{first.ID(), true}, itemKey{replaced.ID(), true})
	until(t, "only what is still needed to be left", func() bool {
		names, _ := e.List(patiently(t), Mailboxes{Tags: []identity.Tag{tag}})
		return len(names) == len(want) && !slices.ContainsFunc(names, func(n Name) bool { return !slices.Contains(want, itemKey{n.ID, n.Purge}) })
	})
	if _, err := e.Get(patiently(t), d, 0, []Holding{{Node: e.Node(), Chunks: []int{0}}}); err != nil {
		t.Errorf("a file that another bundle names: %v", err)
	}
	put(t, e, purgeOf(Item{Bundle: &forwarded}))
	c.holds(t, service, streamFiles, 0)
	c.holds(t, service, streamBox, len(want)+1)
}

func receiptsFreeAFullCore(t *testing.T, service *MailboxService, a, b *Edge) {
	tag := newTag()
	large := mail(t, tag, 30_000)
	putIndexed(t, a, Item{Bundle: &large})
	reconfigure(t, service, streamBox, func(st *jetstream.StreamInfo) {
		st.Config = resized(st.Config, int64(st.State.Bytes), int64(st.State.Bytes))
	})
	waited, next := make(chan error, 1), withPrecedence(t, tag, bundle.Routine)
	go func() {
		_, err := a.Put(patiently(t), next)
		waited <- err
	}()
	until(t, "the core to be full", func() bool { return a.Status().Full })
	put(t, b, purgeOf(Item{Bundle: &large}))
	if err := errors.Join(<-waited, service.makeStreams(patiently(t))); err != nil {
		t.Fatal(err)
	}
}
