package uplink

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"outrider/mesh"
	"outrider/mesh/bundle"
	"outrider/mesh/cla/memcla"
	"outrider/mesh/identity"
	"outrider/mesh/memstore"
	"outrider/offline/coresync"
)

// fixedPlan gives this gateway all tags or none.
type fixedPlan struct {
	all   bool
	since time.Time
}

func (p fixedPlan) Handles(identity.Tag) bool { return p.all }
func (p fixedPlan) Shared() (time.Time, bool) { return p.since, true }

func unitBundle(t *testing.T, n byte, precedence bundle.Precedence, size int, life time.Duration) bundle.Bundle {
	b, err := bundle.New(bundle.Header{Version: 1, Tag: identity.Tag{n}, Precedence: precedence, Lifetime: life}, make([]byte, size), 0)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func TestAGatewayUploadsWhatAnotherDoesNot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		var uploaded []byte
		current := fixedPlan{since: time.Now()}
		s := &share{
			items: map[parcelKey]*deferred{}, own: func(bundle.ID) bool { return false }, found: func(coresync.Name) {},
			plan: func() plan { mu.Lock(); defer mu.Unlock(); return current },
			present: func(_ context.Context, names []coresync.Name) (there []bool, _ error) {
				for _, n := range names {
					there = append(there, n.Tag[0] >= 100) // the other gateway has uploaded these
				}
				return there, nil
			},
			upload: func(d *deferred, done func()) {
				mu.Lock()
				uploaded = append(uploaded, d.name.Tag[0])
				mu.Unlock()
				done()
			},
		}
		go s.run(t.Context())
		offer := func(n byte, precedence bundle.Precedence, age uint32, deferred bool) {
			t.Helper()
			b := unitBundle(t, n, precedence, 1, time.Hour)
			if b.Hop.Age = age; s.defers(coresync.Item{Bundle: &b}) != deferred {
				t.Fatalf("bundle %d: deferred is not %t", n, deferred)
			}
		}
		expect := func(after time.Duration, want ...byte) {
			t.Helper()
			time.Sleep(after)
			mu.Lock()
			defer mu.Unlock()
			if !slices.Equal(uploaded, want) {
				t.Fatalf("uploaded %v, want %v", uploaded, want)
			}
			uploaded = nil
		}
		offer(1, bundle.Routine, 0, true)
		offer(2, bundle.Flash, 0, true)
		expect(6*time.Second, 2)
		expect(time.Minute, 1)

		offer(3, bundle.Routine, 0, true)
		for n := range byte(30) { // the other works off a backlog, but never gets to this one
			offer(100+n, bundle.Routine, 0, true)
			expect(30 * time.Second)
		}
		expect(2*time.Minute, 3)

		offer(4, bundle.Routine, 0, true)
		offer(200, bundle.Routine, 0, true)
		mu.Lock()
		current = fixedPlan{true, time.Now()}
		mu.Unlock()
		expect(10*time.Second, 4)
		offer(5, bundle.Routine, 0, false)
		offer(201, bundle.Routine, 600, true)
		expect(time.Hour)
	})
}

// heldBundles is a core with one bundle under each tag.
type heldBundles struct {
	mailboxClient
	byTag map[identity.Tag]bundle.Bundle
}

func (c heldBundles) List(_ context.Context, m coresync.Mailboxes) (names []coresync.Name, _ error) {
	for _, tag := range m.Tags {
		names = append(names, coresync.Name{Tag: tag, ID: c.byTag[tag].ID()})
	}
	return names, nil
}

func (c heldBundles) Fetch(_ context.Context, n coresync.Name) (coresync.Parcel, error) {
	return coresync.Parcel{ID: n.ID, Bundle: new(c.byTag[n.Tag])}, nil
}

func TestAGatewayFetchesWhatWasWithheldOrEvicted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx := t.Context()
		start := func(id byte, bytes int64) *mesh.Shell {
			s := mesh.NewShell(mesh.ShellConfig{Self: identity.NodeID{id}, Store: memstore.New(1), Blind: true, Limits: mesh.Limits{Bytes: bytes}, Log: slog.New(slog.DiscardHandler)})
			go s.Run(ctx)
			return s
		}
		node, neighbour := start(1, 10_000), start(2, 0)
		came, withheld, evicted := unitBundle(t, 1, bundle.Flash, 1, 9*time.Hour), unitBundle(t, 2, 0, 1, 9*time.Hour), unitBundle(t, 3, 0, 4000, 9*time.Hour)
		near, far := memcla.Pipe(identity.NodeID{1}, identity.NodeID{2}, 1, memcla.Options{})
		linked, cut := context.WithCancel(ctx)
		defer cut()
		go node.AddLink(linked, near)
		go neighbour.AddLink(linked, far)
		for _, b := range []bundle.Bundle{came, evicted, unitBundle(t, 4, bundle.Flash, 4000, time.Minute)} {
			if err := neighbour.Submit(ctx, b, mesh.SubmitOptions{}); err != nil {
				t.Fatal(err)
			}
			time.Sleep(5 * time.Second)
		}
		if cut(); node.Explain(evicted.ID()).State != mesh.StateRefused {
			t.Fatal("nothing was evicted")
		}
		taken := make(chan bundle.ID, 9)
		go audit{
			core: heldBundles{byTag: map[identity.Tag]bundle.Bundle{{1}: came, {2}: withheld, {3}: evicted}}, node: node,
			has:     func(n coresync.Name) bool { return n.ID == evicted.ID() },
			take:    func(_ context.Context, p coresync.Parcel) error { taken <- p.ID; return nil },
			theirs:  func() []identity.Tag { return []identity.Tag{{1}, {2}} },
			allowed: func() bool { return true },
		}.run(ctx)
		time.Sleep(auditEvery + 3*auditGrace)
		if len(taken) != 1 || <-taken != withheld.ID() {
			t.Error("not exactly the withheld bundle was fetched")
		}
		if node.Explain(evicted.ID()).State != mesh.StateHeld {
			t.Error("the evicted bundle was not fetched again")
		}
	})
}
