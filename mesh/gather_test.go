package mesh_test

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	poll "outrider/field-tests/wait"
	"outrider/mesh"
	"outrider/mesh/bundle"
	"outrider/mesh/cla"
	"outrider/mesh/cla/memcla"
	"outrider/mesh/memstore"
)

// A countedLink counts the frames that go out.
type countedLink struct {
	cla.Link
	frames *atomic.Int64
}

func (l countedLink) Send(ctx context.Context, frame []byte) error {
	l.frames.Add(1)
	return l.Link.Send(ctx, frame)
}

// Many small bundles with their answers make few frames, between nodes that both
// take several in one; an old neighbour gets each by itself.
func TestSmallBundlesTravelTogether(t *testing.T) {
	const mail = 100
	for _, old := range []bool{false, true} {
		a := startNode(t, 1, memstore.New(1), nil)
		b := startNode(t, 2, memstore.New(2), func(c *mesh.ShellConfig) { c.Blind = old })
		for i := range mail {
			x, _ := makeBundle(t, tagOf(2), uint64(i), 60, bundle.Routine)
			submit(t, a, x)
		}
		got := b.Events()
		b.Watch(nil, nil)
		var frames atomic.Int64
		la, lb := memcla.Pipe(a.id, b.id, 1, lan)
		var serving sync.WaitGroup
		serving.Go(func() { a.AddLink(context.Background(), countedLink{la, &frames}) })
		serving.Go(func() { b.AddLink(context.Background(), countedLink{lb, &frames}) })
		wait(t, got, func(mesh.LinkUp) bool { return true })
		poll.Until(t, "all bundles", func() bool { return b.Status().Held >= mail })
		if n := frames.Load(); old && n < mail || !old && n > mail/2 {
			t.Errorf("%d frames for %d bundles, old neighbour %v", n, mail, old)
		}
		la.Close()
		lb.Close()
		serving.Wait()
		a.stop()
		b.stop()
	}
}

// A neighbour of the first release is spoken to as ever: roots by SYNC, and every
// bundle pushed or offered.
func TestOldNeighbourIsSpokenToAsBefore(t *testing.T) {
	r := newRig(t)
	a, old := r.node(1, nil), r.node(2, func(c *mesh.Config) { c.Blind = true }) // tells no feature
	r.connect(a, old, cla.LAN)
	for n := range uint64(5) {
		x := msg(t, n, 600, bundle.Routine)
		a.submitOnly(x, mesh.SubmitOptions{})
		if n%2 == 0 {
			old.submitOnly(x, mesh.SubmitOptions{}) // comes twice
		}
		r.run()
		if old.state(x.ID()) != "held" {
			t.Errorf("bundle %d waits for a comparison", n)
		}
	}
	r.advance(time.Minute)
	for _, x := range []*rigNode{a, old} {
		if !slices.Contains(x.frames, "SYNC") || slices.Contains(x.frames, "LEVEL") || slices.Contains(x.frames, "SUMS") {
			t.Errorf("sent %v", x.frames)
		}
	}
}

// What nobody pushed is found by the next comparison, which makes the link one
// that is pushed over.
func TestUselessLinkMendsTheTree(t *testing.T) {
	r := newRig(t)
	a, b, c := r.node(1, nil), r.node(2, nil), r.node(3, nil)
	r.connect(a, b, cla.LAN)
	r.connect(b, c, cla.LAN)
	r.connect(a, c, cla.LAN)
	next := uint64(0)
	tell := func() bundle.Bundle {
		next++
		x := msg(t, next, 600, bundle.Routine)
		a.submitOnly(x, mesh.SubmitOptions{})
		r.run()
		return x
	}
	for range 3 {
		tell()
		r.advance(5 * time.Second)
	}
	a.frames, b.frames, c.frames = nil, nil, nil
	tell()
	r.advance(5 * time.Second)
	if n := a.sentFrames("BUNDLE") + b.sentFrames("BUNDLE") + c.sentFrames("BUNDLE"); n != 2 {
		t.Fatalf("%d copies for two neighbours", n)
	}
	// The link over which c gets its mail falls silent.
	up := a
	if b.sentFrames("BUNDLE") > 0 {
		up = b
	}
	for _, e := range up.peers {
		e.mute = e.mute || e.node == c
	}
	x := tell()
	r.advance(3 * time.Second)
	if c.state(x.ID()) != "held" {
		t.Fatal("c has not got it after 3 s")
	}
	x = tell()
	if c.state(x.ID()) != "held" {
		t.Error("the way round is not pushed over")
	}
}

// Where a difference stays, or a neighbour owes something that it has dropped, mail does
// not wait for a comparison that comes ever more seldom, or never.
func TestMailDoesNotWaitForARareComparison(t *testing.T) {
	for name, spoil := range map[string]func(a, b, c *rigNode){
		"a control object that one does not take": func(a, _, c *rigNode) {
			c.judge = func([]byte) mesh.Judgement { return mesh.Judgement{Code: mesh.VerdictLater} }
			x, _ := bundle.New(bundle.Header{Version: 1, Tag: tagOf(1), Lifetime: 24 * time.Hour, Kind: bundle.KindControl}, []byte("of an issuer that c does not know"), 0)
			a.submitOnly(x, mesh.SubmitOptions{})
			a.r.advance(3 * time.Hour)
		},
		"a control object that one takes late": func(a, _, c *rigNode) {
			accept := c.judge
			c.judge = func([]byte) mesh.Judgement { return mesh.Judgement{Code: mesh.VerdictLater} }
			x, _ := bundle.New(bundle.Header{Version: 1, Tag: tagOf(1), Lifetime: 24 * time.Hour, Kind: bundle.KindControl}, []byte("of an issuer that c does not know yet"), 0)
			a.submitOnly(x, mesh.SubmitOptions{})
			a.r.advance(5 * time.Hour)
			c.judge = accept
			c.input(mesh.Rejudge{})
			a.r.advance(time.Minute)
		},
		"an offer that comes to nothing": func(a, b, c *rigNode) {
			for link := range c.peers {
				c.hear(link, []byte{0x41, 99, 0, 4, 0, 1, 2, 3, 4, 5, 6, 7, byte(link)})
			}
			a.r.advance(10 * time.Second)
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			a, b, c := r.node(1, nil), r.node(2, nil), r.node(3, nil)
			r.connect(a, b, cla.LAN)
			r.connect(b, c, cla.LAN)
			r.connect(a, c, cla.LAN)
			next := uint64(0)
			tell := func() bundle.Bundle {
				next++
				x := msg(t, next, 600, bundle.Routine)
				a.submitOnly(x, mesh.SubmitOptions{})
				r.run()
				return x
			}
			for range 3 {
				tell()
				r.advance(5 * time.Second)
			}
			spoil(a, b, c)
			b.frames = nil
			tell()
			up := a
			if b.sentFrames("BUNDLE") > 0 {
				up = b
			}
			for _, e := range up.peers { // the link over which c gets its mail falls silent
				e.mute = e.mute || e.node == c
			}
			x := tell()
			r.advance(5 * time.Second)
			if c.state(x.ID()) != "held" {
				t.Errorf("c has not got it after 5 s: %s", c.state(x.ID()))
			}
		})
	}
}

// A neighbour gets the sums that follow those it was told, each once.
func TestSumsAreNotToldAtWill(t *testing.T) {
	r := newRig(t)
	a, b := r.node(1, nil), r.node(2, nil)
	r.connect(a, b, cla.LAN)
	for link := range a.peers {
		for range 100 {
			for _, from := range []byte{0, 6, 16, 32} {
				a.hear(link, []byte{0x17, from})
			}
		}
	}
	r.advance(time.Minute)
	if n := a.sentFrames("SUMS") + a.sentFrames("SCOPES"); n > 1 {
		t.Errorf("answered %d times", n)
	}
}
