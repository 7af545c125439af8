package mesh_test

import (
	"slices"
	"testing"
	"time"

	"outrider/mesh"
	"outrider/mesh/blob"
	"outrider/mesh/bundle"
	"outrider/mesh/cla"
	"outrider/mesh/identity"
	"outrider/mesh/steer"
)

func lasting(t *testing.T, d blob.Descriptor, life time.Duration) bundle.Bundle {
	t.Helper()
	x := blobBundle(t, d)
	x.Header.Lifetime = life
	x, err := bundle.New(x.Header, x.Payload, 0)
	if err != nil {
		t.Fatal(err)
	}
	return x
}

func (x *rigNode) steer(d blob.Descriptor, c steer.Change) {
	x.r.t.Helper()
	if err := x.ask(func(req uint64) mesh.Input { return mesh.Steered{Req: req, Root: d.Root, Change: c} }); err != nil {
		x.r.t.Fatal(err)
	}
}

// atLeaf is a filter that does something when so many pieces of leaves have gone.
func atLeaf(n int, do func()) func(string) bool {
	return func(kind string) bool {
		if kind == "LEAF" {
			if n--; n == 0 {
				do()
			}
		}
		return true
	}
}

func TestPauseAtEitherEnd(t *testing.T) {
	for _, c := range []struct {
		name string
		who  int
		old  bool // the other end
	}{{"sender", 0, false}, {"reader", 1, false}, {"sender, old reader", 0, true}, {"reader, old sender", 1, true}} {
		t.Run(c.name, func(t *testing.T) {
			r := newRig(t)
			n := readers(r, 2)
			a, b, who, other := n[0], n[1], n[c.who], n[1-c.who]
			other.old = c.old
			data, d, _ := giveBlob(t, a, 1<<20)
			cut := r.connectWatching(a, b, cla.Radio, atLeaf(100, func() {
				who.input(mesh.Steered{Root: d.Root, Change: steer.Change{State: new(steer.Paused)}})
			}))
			r.advance(time.Minute)
			sent, most := a.leafBytes(), 4*blob.LeafSize
			if c.old && who == b {
				most = blob.GroupLeaves * blob.LeafSize // it cannot be told to stop its run
			}
			if holding := other.transfer(d).Holding; sent > most || !c.old && (len(holding) != 1 || holding[0] != who.id) {
				t.Fatalf("%d bytes went; the other end sees %v hold it", sent, holding)
			}
			cut()
			who.start()
			who.watch(tagOf(9))
			r.connect(a, b, cla.Radio)
			if r.advance(5 * time.Minute); a.leafBytes() != sent || who.transfer(d).Rule.State != steer.Paused {
				t.Fatal("a restart has ended the pause")
			}
			who.steer(d, steer.Change{State: new(steer.Going)})
			if r.advance(time.Minute); !b.hasBlob(d, data) || a.leafBytes() >= len(data)+blob.LeafSize || len(other.transfer(d).Holding) > 0 {
				t.Fatalf("complete %v, %d bytes sent, held by %v", b.hasBlob(d, data), a.leafBytes(), other.transfer(d).Holding)
			}
			r.noLeaks()
		})
	}
}

func TestCancelFreesTheSpace(t *testing.T) {
	r := newRig(t)
	n := readers(r, 2)
	a, b := n[0], n[1]
	data, d, _ := giveBlob(t, a, 1<<20)
	cut := r.connectWatching(a, b, cla.Radio, atLeaf(100, func() {
		b.input(mesh.Steered{Root: d.Root, Change: steer.Change{State: new(steer.Cancelled)}})
	}))
	r.advance(time.Minute)
	r.noLeaks()
	sent := a.leafBytes()
	cut()
	b.start()
	b.watch(tagOf(9))
	r.connect(a, b, cla.Radio)
	r.advance(time.Minute)
	if have, _ := b.store.OpenBlob(t.Context(), d); have.Count() > 0 || b.Status(r.now).BlobBytes != 0 || a.leafBytes() != sent || sent > 4*blob.LeafSize {
		t.Fatalf("%d leaves are kept; %d bytes went, then %d", have.Count(), sent, a.leafBytes())
	}
	b.steer(d, steer.Change{State: new(steer.Going)})
	if r.advance(time.Minute); !b.hasBlob(d, data) {
		t.Fatal("it cannot be had after all")
	}
}

// The sender's way holds for who takes the file, too, until the sender lifts it.
func TestNotOverRadio(t *testing.T) {
	r := newRig(t)
	n := readers(r, 3)
	a, near, far := n[0], n[1], n[2]
	data, d, _ := giveBlob(t, a, 100_000)
	a.steer(d, steer.Change{Way: new(steer.NotOverRadio)})
	r.connect(a, far, cla.WiFi)
	r.connect(a, near, cla.LAN)()
	near.start()
	r.connect(near, far, cla.Radio)
	if r.advance(5 * time.Minute); !near.hasBlob(d, data) || far.transfer(d).Coming.Bytes > 0 || len(far.transfer(d).Holding) != 2 {
		t.Fatalf("by cable %v; by radio %+v", near.hasBlob(d, data), far.transfer(d))
	}
	a.steer(d, steer.Change{Way: new(steer.AnyWay)})
	if r.advance(time.Minute); !far.hasBlob(d, data) {
		t.Fatal("it does not go although it may")
	}
}

// The sender lifts its restriction while the relay is away, or keeps it.
func TestRelayFollowsTheSendersWayAfterAnAbsence(t *testing.T) {
	for _, c := range []struct {
		name            string
		way             steer.Way
		earlier, second bool // the relay does not ask; another relay lies between the two
	}{
		{"kept", steer.NotOverRadio, false, false},
		{"lifted", steer.AnyWay, false, false},
		{"earlier release", steer.AnyWay, true, false},
		{"second relay, kept", steer.NotOverRadio, false, true},
		{"second relay", steer.AnyWay, false, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := newRig(t)
			n := readers(r, 4)
			a, source, relay, far := n[0], n[0], n[2], n[3]
			data, d, _ := giveBlob(t, a, 100_000)
			a.steer(d, steer.Change{Way: new(steer.NotOverRadio)})
			if c.second {
				source = n[1]
				r.connect(a, source, cla.LAN)
				r.advance(time.Minute)
			}
			cut := r.connect(source, relay, cla.LAN)
			r.advance(time.Minute)
			cut()
			r.connect(relay, far, cla.Radio)
			a.steer(d, steer.Change{Way: &c.way})
			r.advance(time.Minute)
			r.connectWatching(relay, source, cla.LAN, func(kind string) bool { return !c.earlier || kind != "BLOBASK" })
			r.advance(time.Minute)
			if got, want := far.hasBlob(d, data), c.way == steer.AnyWay; got != want {
				t.Errorf("crossed the radio = %t, want %t", got, want)
			}
		})
	}
}

func TestRadioNeighboursKeepNoCourierFromAFile(t *testing.T) {
	r := newRig(t)
	a := r.node(1, nil)
	data, d, _ := giveBlob(t, a, 1<<20)
	a.steer(d, steer.Change{Way: new(steer.NotOverRadio)})
	invitations := 0
	for i := range 2 {
		r.connectWatching(a, r.node(byte(2+i), nil), cla.Radio, func(kind string) bool {
			if kind == "CARRY" {
				invitations++
			}
			return true
		})
	}
	r.advance(time.Minute)
	if invitations > 0 {
		t.Errorf("%d invitations crossed the radios, want none", invitations)
	}
	courier := r.node(8, nil)
	r.connect(a, courier, cla.LAN)
	r.advance(time.Minute)
	if !courier.hasBlob(d, data) {
		t.Error("the courier lacks the file after a minute on a cable, want it complete")
	}
}

// The rule comes before the file, or while that goes straight to its reader.
func TestOnlyByStick(t *testing.T) {
	t.Run("before", func(t *testing.T) { onlyByStick(t, true) })
	t.Run("after", func(t *testing.T) { onlyByStick(t, false) })
}

func onlyByStick(t *testing.T, before bool) {
	r := newRig(t)
	n := readers(r, 2)
	a, b, stick := n[0], n[1], r.node(3, func(c *mesh.Config) { c.Blind = true })
	data := make([]byte, 100_000)
	d, rule := a.store.PutBlob(data), steer.Change{Way: new(steer.OnlyByStick)}
	if before {
		a.steer(d, rule)
	}
	asked := false
	r.connectWatching(b, a, cla.LAN, func(kind string) bool {
		if kind == "BLOBASK" && !before && !asked {
			asked = true
			a.input(mesh.Steered{Root: d.Root, Change: rule})
		}
		return true
	})
	if err := a.submit(blobBundle(t, d), mesh.SubmitOptions{Near: []identity.NodeID{b.id}}); err != nil {
		t.Fatal(err)
	}
	if r.advance(time.Second); a.leafBytes() > 0 {
		t.Fatal("it went by cable")
	}
	for i, x := range n {
		id := mesh.LinkID(100 + i)
		x.peers[id], stick.peers[id] = &rigEnd{node: stick, link: id}, &rigEnd{node: x, link: id}
		x.input(mesh.PeerUp{Link: id, Peer: stick.id, Info: cla.Info{Class: cla.LAN, Addr: mesh.StickAddr}})
		stick.input(mesh.PeerUp{Link: id, Peer: x.id, Info: cla.Info{Class: cla.LAN}})
		r.advance(time.Second)
		x.input(mesh.PeerDown{Link: id})
		stick.start()
	}
	if !b.hasBlob(d, data) || a.leafBytes() != len(data) || stick.leafBytes() != len(data) {
		t.Fatalf("complete %v; the stick gave %d bytes", b.hasBlob(d, data), stick.leafBytes())
	}
}

func TestHours(t *testing.T) {
	for who := range 2 {
		r := newRig(t)
		n := readers(r, 2)
		data, d, _ := giveBlob(t, n[0], 1<<20)
		n[who].steer(d, steer.Change{Hours: &steer.Hours{From: 22 * 60, To: 6 * 60, Offset: 120}})
		at := func(hour, minute int) { n[who].input(mesh.Daytime{Minute: hour*60 + minute}) }
		at(19, 59)
		r.connectWatching(n[0], n[1], cla.Radio, atLeaf(100, func() { at(4, 0) }))
		if r.advance(time.Minute); n[0].leafBytes() > 0 {
			t.Fatal("it went before its hours")
		}
		at(20, 0)
		if r.advance(time.Minute); n[0].leafBytes() == 0 || n[0].leafBytes() > 4*blob.LeafSize {
			t.Fatalf("%d bytes went in hours that ended after 100 pieces", n[0].leafBytes())
		}
		at(20, 0)
		if r.advance(time.Minute); !n[1].hasBlob(d, data) || n[0].leafBytes() != len(data) {
			t.Fatalf("the next night: complete %v, %d bytes sent", n[1].hasBlob(d, data), n[0].leafBytes())
		}
	}
}

// A small file passes a large one in the middle of a run, but not one of higher precedence.
func TestSmallestFirst(t *testing.T) {
	r := newRig(t)
	n := readers(r, 2)
	a, b := n[0], n[1]
	_, large, _ := giveBlob(t, a, 500_000)
	var roots []blob.Root
	var later []bundle.Bundle
	for _, f := range []struct {
		size int
		prec bundle.Precedence
	}{{400_000, bundle.Priority}, {50_000, bundle.Routine}, {90_000, bundle.Routine}} {
		d := a.store.PutBlob(make([]byte, f.size))
		x := blobBundle(t, d)
		x.Header.Precedence = f.prec
		x, err := bundle.New(x.Header, x.Payload, 0)
		if err != nil {
			t.Fatal(err)
		}
		roots, later = append(roots, d.Root), append(later, x)
	}
	r.connectWatching(a, b, cla.Radio, atLeaf(10, func() {
		for _, x := range slices.Backward(later) {
			a.submitOnly(x, mesh.SubmitOptions{})
		}
	}))
	r.advance(5 * time.Minute)
	var got []blob.Root
	count(b, func(e mesh.BlobComplete) bool { got = append(got, e.Root); return true })
	if want := append(roots, large.Root); !slices.Equal(got, want) {
		t.Fatalf("came in the order %.4s, want %.4s", got, want)
	}
}
