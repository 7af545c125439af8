package mesh_test

import (
	"testing"
	"time"

	"outrider/mesh"
	"outrider/mesh/bundle"
	"outrider/mesh/cla"
)

// passBy is a contact of half a minute.
func (r *rig) passBy(a, b *rigNode, class cla.Class) {
	cut := r.connect(a, b, class)
	r.advance(30 * time.Second)
	cut()
}

// wanderer is a node whose neighbours come and go.
func (r *rig) wanderer(n byte, limits mesh.Limits) *rigNode {
	x := r.node(n, func(c *mesh.Config) { c.Limits = limits })
	r.passBy(x, r.node(n+100, nil), cla.LAN)
	r.passBy(x, r.node(n+200, nil), cla.LAN)
	return x
}

// lastReplica submits a bundle with no replica to give away.
func (x *rigNode) lastReplica(b bundle.Bundle) bundle.ID {
	x.r.t.Helper()
	if err := x.submit(b, mesh.SubmitOptions{Budget: 1}); err != nil {
		x.r.t.Fatal(err)
	}
	return b.ID()
}

// restartWithBudget sets a replica budget that cannot be submitted.
func (x *rigNode) restartWithBudget(id bundle.ID, budget uint8) {
	t := x.r.t
	t.Helper()
	rec, _, err := x.store.Load(t.Context(), id)
	if rec.Meta.Budget = budget; err == nil {
		err = x.store.Commit(t.Context(), []mesh.Op{mesh.SetMeta{ID: id, Meta: rec.Meta}})
	}
	if err != nil {
		t.Fatal(err)
	}
	x.start()
}

func TestSpareCopyTravelsBeyondTheBudget(t *testing.T) {
	r := newRig(t)
	a, b, c, reader := r.wanderer(1, mesh.Limits{}), r.wanderer(2, mesh.Limits{}), r.node(3, nil), r.node(4, nil)
	reader.watch(tagOf(9))
	id := a.lastReplica(msg(t, 1, 9000, bundle.Flash))
	r.passBy(a, b, cla.LAN)
	r.passBy(b, c, cla.LAN)
	r.passBy(c, reader, cla.Radio)
	if reader.arrivals(id) != 1 {
		t.Fatal("it has not arrived")
	}
	if x := b.Explain(r.now, id); x.Budget != 0 || x.Served != bundle.Routine || a.Explain(r.now, id).Budget != 1 {
		t.Fatalf("the spare copy: %+v", x)
	}
	if n := a.Explain(r.now, id).Replicas; n != 0 {
		t.Fatalf("%d spare copies count as custody", n)
	}
	// On a path it takes over the replica, and with that its precedence.
	r.advance(2 * time.Minute) // until the next query
	second := r.node(5, nil)
	second.watch(tagOf(9))
	r.connectWatching(b, second, cla.LAN, func(kind string) bool { return kind != "OFFER" })
	r.connect(a, b, cla.LAN)
	r.advance(10 * time.Second)
	if x := b.Explain(r.now, id); x.Budget != 1 || x.Served != bundle.Flash {
		t.Fatalf("on a path: %+v", x)
	}
}

func TestSpareCopiesNeedSpareCapacity(t *testing.T) {
	for name, c := range map[string]struct {
		class     cla.Class
		limits    mesh.Limits
		old, want bool
	}{
		"fast link":   {class: cla.LAN, want: true},
		"radio":       {class: cla.Radio},
		"small store": {class: cla.LAN, limits: mesh.Limits{Bytes: 5e6, BlobBytes: 100_000}},
		"older node":  {class: cla.LAN, old: true},
	} {
		r := newRig(t)
		a, b := r.wanderer(1, mesh.Limits{}), r.wanderer(2, c.limits)
		b.old = c.old
		holder := r.node(3, nil)
		data, d, file := giveBlob(t, holder, 20_000)
		holder.restartWithBudget(file.ID(), 1)
		id := a.lastReplica(msg(t, 1, 9000, bundle.Routine))
		r.passBy(a, b, c.class)
		r.passBy(holder, b, c.class)
		if b.store.Holds(id) != c.want || !c.old && b.hasBlob(d, data) != c.want { // release 1 fetches every file
			t.Errorf("%s: message %v, file %v", name, b.store.Holds(id), b.hasBlob(d, data))
		}
	}
}

func TestNoShareIsTakenForASpareCopy(t *testing.T) {
	r := newRig(t)
	a, b := r.node(1, nil), r.node(2, nil)
	id := a.lastReplica(msg(t, 1, 9000, bundle.Routine))
	a.restartWithBudget(id, 62)
	r.passBy(a, b, cla.LAN)
	if kept, given := a.Explain(r.now, id).Budget, b.Explain(r.now, id).Budget; kept != 32 || given != 30 {
		t.Fatalf("%d replicas kept, %d given", kept, given)
	}
}

// Spare copies take a small part of a store, and give it back, also after a restart.
func TestSpareCopiesGiveWay(t *testing.T) {
	for _, restart := range []bool{false, true} {
		r := newRig(t)
		a, b := r.wanderer(1, mesh.Limits{}), r.wanderer(2, mesh.Limits{Bytes: 13e6})
		for i := range uint64(30) {
			a.lastReplica(msg(t, i, 60_000, bundle.Routine))
		}
		r.passBy(a, b, cla.LAN)
		if st := b.Status(r.now); st.Held == 0 || st.Bytes > st.MaxRelayed/8 || st.Wanted != 0 {
			t.Fatalf("%d spare copies take %d of %d bytes, and %d more are wanted", st.Held, st.Bytes, st.MaxRelayed, st.Wanted)
		}
		if restart {
			b.start()
		}
		for i := range uint64(25) {
			b.lastReplica(msg(t, 100+i, 60_000, bundle.Routine))
		}
		if stored, _ := b.store.Len(); stored != 25 || b.Status(r.now).Bytes != b.Status(r.now).OwnBytes {
			t.Fatalf("restart %v: %d bundles are stored, want only its own 25", restart, stored)
		}
		r.noLeaks()
	}
}

func TestAcquaintanceCarriesASpareFile(t *testing.T) {
	const quota = 2 << 20
	r := newRig(t)
	a, reader := r.node(1, nil), r.node(4, nil)
	friend, stranger := r.wanderer(2, mesh.Limits{BlobBytes: quota}), r.wanderer(3, mesh.Limits{})
	reader.watch(tagOf(9))
	r.passBy(friend, reader, cla.LAN)
	r.advance(24 * time.Hour)
	data, d, file := giveBlob(t, a, 100_000)
	id := file.ID()
	a.restartWithBudget(id, 1)
	r.passBy(a, stranger, cla.LAN)
	r.passBy(a, friend, cla.LAN)
	r.passBy(friend, reader, cla.LAN)
	if stranger.hasBlob(d, data) || !reader.hasBlob(d, data) || a.Explain(r.now, id).Budget != 1 {
		t.Fatalf("at the stranger %v, at the reader %v", stranger.hasBlob(d, data), reader.hasBlob(d, data))
	}
	large, whole, _ := giveBlob(t, a, quota)
	r.passBy(a, friend, cla.LAN)
	if !friend.hasBlob(whole, large) || friend.hasBlob(d, data) {
		t.Fatal("the spare copy keeps out a file that the node is asked to carry")
	}
	r.noLeaks()
}

func TestSpareCopiesStayOffSharedChannels(t *testing.T) {
	r := newRig(t)
	a, b, holder := r.wanderer(1, mesh.Limits{}), r.node(2, nil), r.node(3, nil)
	id := a.lastReplica(msg(t, 1, 9000, bundle.Routine))
	if r.passBy(a, b, cla.LAN); !b.store.Holds(id) {
		t.Fatal("no spare copy")
	}
	b.input(mesh.HeardOnChannel(nodeID(7)))
	if r.passBy(a, b, cla.LAN); b.store.Holds(id) {
		t.Fatal("a node on a channel has a spare copy, which it would broadcast")
	}
	_, _, file := giveBlob(t, holder, 20_000)
	holder.restartWithBudget(file.ID(), 1)
	r.passBy(holder, b, cla.LAN)
	r.connect(a, b, cla.LAN)
	if a.sentFrames("BLOBASK") == 0 || b.FetchesByChannel(r.now) {
		t.Fatalf("%d requests for a spare copy; fetched by radio: %v", a.sentFrames("BLOBASK"), b.FetchesByChannel(r.now))
	}
	if a.watch(tagOf(9)); !b.FetchesByChannel(r.now) {
		t.Fatal("the file is not fetched for its recipient")
	}
}
