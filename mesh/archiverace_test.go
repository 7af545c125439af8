package mesh_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"outrider/field-tests/tier"
	"outrider/mesh"
	"outrider/mesh/bundle"
	"outrider/mesh/cla"
	"outrider/mesh/identity"
)

// stir does one thing that waits, chosen by chance, or lets a moment pass.
func (r *rig) stir(dice *rand.Rand, slow []int) {
	i := dice.IntN(len(r.nodes))
	switch x := r.nodes[i]; {
	case dice.IntN(8) == 0:
		if r.now = r.now.Add(time.Duration(dice.IntN(20)) * time.Millisecond); x.alarm <= r.now {
			x.alarm = 1 << 62
			x.input(mesh.Wake{})
		}
	case len(x.commits) > 0 && dice.IntN(slow[i]) == 0:
		x.write()
	case len(x.inputs) > 0:
		in := x.inputs[0]
		x.inputs = x.inputs[1:]
		x.step(in)
	}
}

// The archive learns its tag at any moment between the bundle's start and the end of its
// purge, and disks are slow. While its origin is in contact, the archive gets it, and its file.
func TestK05ArchiveGetsItInEveryOrder(t *testing.T) {
	tier.Slow(t)
	for seed := range uint64(2000) {
		r, dice := newRig(t), rand.New(rand.NewPCG(seed, 5))
		a, b, c := r.node(1, nil), r.node(2, nil), r.node(3, nil)
		b.watch(tagOf(9), tagOf(7))
		c.watch(tagOf(7))
		class := []cla.Class{cla.LAN, cla.WiFi, cla.Radio}[seed%3]
		r.connect(a, b, class)
		r.connect(a, c, class)
		r.connect(b, c, class)
		r.advance(time.Minute)
		if seed%4 == 0 { // the archive lives on the reader's node
			c = b
		}
		key := bundle.PurgeKey{1}
		x := kept(t, key)
		complete := func() bool { return true }
		if seed%5 < 2 {
			data := make([]byte, 100+seed%5*20_000) // flooded, or only for recipients
			d := a.store.PutBlob(data)
			x.Header.Kind = bundle.KindBlob
			var err error
			if x, err = bundle.New(x.Header, blobBundle(t, d).Payload, 0); err != nil {
				t.Fatal(err)
			}
			complete = func() bool { return c.hasBlob(d, data) }
		}
		x.Hop.Budget = uint8(dice.IntN(2) * 8)
		a.submitOnly(x, mesh.SubmitOptions{})
		slow := []int{1 + dice.IntN(30), 1 + dice.IntN(30), 1 + dice.IntN(30)}
		learns, purges := dice.IntN(1<<(4+dice.IntN(6))), dice.IntN(1<<dice.IntN(8))
		forgets := learns + dice.IntN(100)
		for step := range 800 {
			if step == learns {
				c.input(mesh.Watched{Add: []identity.Tag{tagOf(9)}, Archive: true})
				c.input(mesh.Watched{Add: []identity.Tag{tagOf(9)}})
			}
			if step == forgets {
				c.input(mesh.Watched{Remove: []identity.Tag{tagOf(7)}})
			}
			if purges -= min(b.arrivals(x.ID()), 1); purges == -1 {
				purges--
				b.input(mesh.PurgeAsked{Req: 1 << 40, Record: bundle.NewPurgeRecord(x, key)})
			}
			r.stir(dice, slow)
		}
		r.advance(time.Minute)
		if c.arrivals(x.ID()) == 0 || !c.store.Holds(x.ID()) {
			t.Errorf("seed %d: %d arrivals, %s, on disk %v\n%v\n%v", seed, c.arrivals(x.ID()), c.state(x.ID()), c.store.Holds(x.ID()), a.frames, c.frames)
		}
		if class == cla.Radio {
			r.advance(2 * time.Minute) // a redirect to the reader, who has deleted the file, must time out
		}
		if !complete() {
			t.Errorf("seed %d: the file is incomplete\n%v\n%v", seed, a.frames, c.frames)
		}
	}
}
