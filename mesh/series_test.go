package mesh_test

import (
	"testing"
	"testing/synctest"
	"time"

	"outrider/mesh"
	"outrider/mesh/bundle"
	"outrider/mesh/cla"
	"outrider/mesh/identity"
	"outrider/mesh/meshtest"
)

// positions returns a series, and the purge keys of its bundles.
func positions(t *testing.T, track, n int) (bs []bundle.Bundle, keys []bundle.PurgeKey) {
	t.Helper()
	end := bundle.Serial{Number: uint8(n + 1), Key: bundle.PurgeKey{byte(track)}}
	for i := range uint8(n) {
		key := end.Back(i + 2).Key
		b := reheaded(t, bundle.Bundle{Payload: make([]byte, 150)}, func(h *bundle.Header) {
			*h = bundle.Header{
				Version: 1, Tag: tagOf(9), Lifetime: 5 * time.Hour, Commitment: key.Commit(tagOf(9)), Kind: bundle.KindMessage,
				Flags: bundle.FlagLive, Serial: end.Back(i + 1),
			}
		})
		bs, keys = append(bs, b), append(keys, key)
	}
	return bs, keys
}

func reheaded(t *testing.T, b bundle.Bundle, change func(*bundle.Header)) bundle.Bundle {
	t.Helper()
	change(&b.Header)
	b, err := bundle.New(b.Header, b.Payload, 0)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func (x *rigNode) post(bs ...bundle.Bundle) {
	x.r.t.Helper()
	for _, b := range bs {
		if err := x.submit(b, mesh.SubmitOptions{}); err != nil {
			x.r.t.Fatal(err)
		}
	}
}

// wantStored checks that a store has just these bundles, and so many tombstones.
func wantStored(t *testing.T, s *meshtest.Store, tombstones int, bs ...bundle.Bundle) {
	t.Helper()
	records, tombs := 0, 0
	for range s.Records() {
		records++
	}
	for range s.Tombstones() {
		tombs++
	}
	if records != len(bs) || tombs != tombstones {
		t.Errorf("%d bundles and %d tombstones, want %d and %d", records, tombs, len(bs), tombstones)
	}
	for _, b := range bs {
		if !s.Holds(b.ID()) {
			t.Errorf("position %d is missing", b.Header.Serial.Number)
		}
	}
}

// wantQuiet checks that the nodes agree, so that nothing more is compared or sent.
func (r *rig) wantQuiet() {
	r.t.Helper()
	sent := func() (n int) {
		for _, x := range r.nodes {
			n += len(x.frames)
		}
		return n
	}
	r.advance(10 * time.Minute)
	before := sent()
	if r.advance(2 * time.Hour); sent() != before {
		r.t.Errorf("%d more frames", sent()-before)
	}
	r.noLeaks()
}

func TestPositionsReplaceEachOtherWithoutPurgeRecords(t *testing.T) {
	for _, class := range []cla.Class{cla.LAN, cla.Radio} {
		r := newRig(t)
		a, b, c := r.node(1, nil), r.node(2, nil), r.node(3, nil)
		r.connect(a, b, class)
		cut := r.connect(b, c, class)
		bs, keys := positions(t, 1, 20)
		for i, p := range bs {
			if a.post(p); i > 0 {
				if err := a.purge(bundle.NewPurgeRecord(bs[i-1], keys[i-1])); err != nil {
					t.Fatal(err)
				}
			}
			if r.advance(30 * time.Second); i == 5 {
				cut()
			}
		}
		r.connect(b, c, class)
		r.wantQuiet()
		for _, x := range r.nodes {
			if wantStored(t, x.store, 0, bs[19]); x.sentFrames("PURGE") > 0 {
				t.Error("a purge record was sent")
			}
		}
	}
}

func TestReplacedPositionDoesNotComeBack(t *testing.T) {
	for _, recalled := range []bool{false, true} {
		r := newRig(t)
		a, away := r.node(1, nil), r.node(2, nil)
		bs, keys := positions(t, 1, 9)
		away.post(bs[2])
		a.post(bs...)
		want, tombs := bs[8:], 0
		if recalled {
			if err := a.purge(bundle.NewPurgeRecord(bs[8], keys[8])); err != nil {
				t.Fatal(err)
			}
			want, tombs = nil, 2
		}
		a.start() // it forgets what was replaced
		a.watch(tagOf(9))
		r.connect(a, away, cla.LAN)
		r.wantQuiet()
		wantStored(t, a.store, tombs, want...)
		wantStored(t, away.store, tombs, want...)
		if a.arrivals(bs[2].ID()) > 0 {
			t.Error("a replaced position was delivered")
		}
	}
}

func TestCrashLeavesOnePosition(t *testing.T) {
	r := newRig(t)
	a := r.node(1, func(c *mesh.Config) { c.Blind = true })
	bs, _ := positions(t, 1, 5)
	a.post(bs...)
	a.config.Blind = false
	a.start()
	r.run()
	wantStored(t, a.store, 0, bs[4])
}

// A blind agent stands for an earlier release here: it neither states the feature nor replaces.
func TestNeighbourWithoutSeriesGetsPurgeRecords(t *testing.T) {
	r := newRig(t)
	a, b, old := r.node(1, nil), r.node(2, nil), r.node(3, func(c *mesh.Config) { c.Blind = true })
	bs, _ := positions(t, 1, 9)
	r.connect(a, b, cla.LAN)
	cut := r.connect(b, old, cla.LAN)
	a.post(bs[:3]...)
	r.advance(time.Minute)
	wantStored(t, old.store, 2, bs[2])
	for _, p := range [][]bundle.Bundle{bs[3:6], bs[6:]} {
		cut()
		a.post(p...)
		cut = r.connect(b, old, cla.LAN)
		r.advance(time.Minute)
	}
	r.wantQuiet()
	for _, x := range r.nodes {
		wantStored(t, x.store, 4, bs[8]) // none for those that it never had
	}
}

func TestOnlyTheAuthorReplacesAPosition(t *testing.T) {
	r := newRig(t)
	a := r.node(1, nil)
	bs, _ := positions(t, 1, 3)
	forged := []bundle.Bundle{
		reheaded(t, bs[1], func(h *bundle.Header) { h.Serial.Number++ }),
		reheaded(t, bs[1], func(h *bundle.Header) { h.Lifetime += time.Hour; h.Commitment[0]++ }), // the same serial
		reheaded(t, bs[2], func(h *bundle.Header) { h.Tag = tagOf(8) }),
	}
	a.post(bs[1])
	a.post(forged...)
	wantStored(t, a.store, 0, append(forged, bs[1])...)
	a.post(bs[2]) // its key does not fit the copy of the serial
	wantStored(t, a.store, 0, append(forged, bs[2])...)
}

func TestPositionReplacesOneThatThereWasNoRoomFor(t *testing.T) {
	r := newRig(t)
	a, full := r.node(1, nil), r.node(2, func(c *mesh.Config) { c.Limits.Bytes = 4000 })
	own, _ := makeBundle(t, tagOf(8), 1, 3400, bundle.Flash)
	full.post(own)
	r.connect(a, full, cla.LAN)
	bs, _ := positions(t, 1, 2)
	a.post(bs[0])
	r.advance(time.Minute)
	if full.state(bs[0].ID()) != "refused" {
		t.Fatal(full.state(bs[0].ID()))
	}
	a.post(bs[1])
	r.advance(time.Minute)
	if full.state(bs[0].ID()) == "refused" {
		t.Error("a replaced position is still wanted")
	}
}

func TestDirectPositionFollowsOneThatHasSpread(t *testing.T) {
	r := newRig(t)
	a, reader, relay := r.node(1, nil), r.node(2, nil), r.node(3, nil)
	reader.watch(tagOf(9))
	r.connect(a, reader, cla.LAN)
	r.connect(a, relay, cla.LAN)
	bs, _ := positions(t, 1, 9)
	a.post(bs[0])
	for _, p := range bs[1:] {
		if err := a.submit(p, mesh.SubmitOptions{Near: []identity.NodeID{reader.id}}); err != nil {
			t.Fatal(err)
		}
		r.advance(3 * time.Second)
		for _, x := range r.nodes {
			wantStored(t, x.store, 0, p)
		}
	}
	r.wantQuiet()
}

func TestMemoryOfReplacedPositionsIsBounded(t *testing.T) {
	r := newRig(t)
	a := r.node(1, nil)
	var first, last bundle.ID
	for track := range 40 {
		bs, _ := positions(t, track, bundle.MaxSerial)
		if a.post(bs...); track == 0 {
			first = bs[0].ID()
		}
		last = bs[0].ID()
	}
	if a.state(first) != "unknown" || a.state(last) != "superseded" {
		t.Errorf("the first is %s, a late one %s", a.state(first), a.state(last))
	}
}

func TestChannelReplacesPositionsWithoutPurgeRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newEther(t)
		a, b, c := e.start(1), e.start(2), e.start(3)
		bs, keys := positions(t, 1, 20)
		send := func(bs []bundle.Bundle, to ...*radioNode) {
			for _, p := range bs {
				submit(t, a.testNode, p)
				for _, n := range to {
					e.soon("a position arrives", func() bool { return n.store.Holds(p.ID()) })
				}
			}
		}
		send(bs[:5], b, c)
		e.locked(func() { c.away = true })
		send(bs[5:9], b)
		e.locked(func() { c.away = false })
		send(bs[9:10], b, c)
		time.Sleep(time.Minute)
		for _, n := range e.radios {
			wantStored(t, n.store, 0, bs[9])
		}

		// The successor is gone, so only the key can tell the node that was away.
		e.locked(func() { c.away = true })
		send(bs[10:], b)
		e.must(a.Purge(t.Context(), bundle.NewPurgeRecord(bs[19], keys[19])))
		e.soon("the purge arrives", func() bool { return b.store.Tombed(bs[19].ID()) })
		e.locked(func() { c.away = false })
		e.soon("the old position goes", func() bool { return !c.store.Holds(bs[9].ID()) })
	})
}
