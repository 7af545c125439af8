package mesh_test

import (
	"slices"
	"testing"
	"time"

	"outrider/field-tests/tier"
	"outrider/mesh"
	"outrider/mesh/blob"
	"outrider/mesh/cla"
)

// readers adds nodes that read the tag of the tests' files.
func readers(r *rig, n int) (list []*rigNode) {
	for range n {
		x := r.node(byte(len(r.nodes)+1), nil)
		x.watch(tagOf(9))
		list = append(list, x)
	}
	return list
}

// leafBytes is what a node has sent of leaves.
func (x *rigNode) leafBytes() (n int) {
	for i, raw := range x.raw {
		if x.frames[i] == "LEAF" {
			f, _ := mesh.ParseFrame(raw)
			n += len(mesh.Body(f))
		}
	}
	return n
}

func (x *rigNode) transfer(d blob.Descriptor) mesh.Transfer {
	return mesh.TransferOf(x.Machine, x.r.now, d.Root)
}

func TestFileForAGroup(t *testing.T) {
	const size = 3<<20 + 1000
	all := func(i, j int) bool { return true }
	for _, c := range []struct {
		name   string
		class  cla.Class
		linked func(i, j int) bool // 0 is the sender
		copies int
	}{
		{"all meet", cla.LAN, all, 1},
		{"all meet on the air", cla.WiFi, all, 1},
		{"chain", cla.LAN, func(i, j int) bool { return j == i+1 }, 1},
		{"star", cla.LAN, func(i, j int) bool { return i == 0 }, 5},
		{"two huddles", cla.LAN, func(i, j int) bool { return i == 0 || i < 3 == (j < 3) }, 2},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := newRig(t)
			nodes := readers(r, 6)
			for i := range nodes {
				for j := i + 1; j < len(nodes); j++ {
					if c.linked(i, j) {
						r.connect(nodes[i], nodes[j], c.class)
					}
				}
			}
			data, d, _ := giveBlob(t, nodes[0], size)
			r.advance(3 * time.Second) // nobody waits for a time-out
			total := 0
			for i, x := range nodes {
				if total += x.leafBytes(); !x.hasBlob(d, data) {
					t.Errorf("node %d has %d bytes", i, x.transfer(d).Coming.Bytes)
				}
			}
			if got := nodes[0].leafBytes(); got != c.copies*size || total != 5*size {
				t.Errorf("of %d bytes the sender sent %d, want %d copies; all together sent %d, want 5 copies", size, got, c.copies, total)
			}
			r.noLeaks()
		})
	}
}

// A neighbour that was given a group and keeps it to itself costs a few seconds.
func TestFellowThatPassesNothingOn(t *testing.T) {
	r := newRig(t)
	n := readers(r, 3)
	r.connect(n[0], n[1], cla.LAN)
	data, d, _ := giveBlob(t, n[0], 2<<20)
	r.advance(time.Second)
	r.connectWatching(n[1], n[2], cla.LAN, func(kind string) bool { return kind != "BLOBHAVE" })
	r.connect(n[0], n[2], cla.LAN)
	if r.advance(time.Second); n[0].sentFrames("BLOBELSE") == 0 || n[2].hasBlob(d, data) {
		t.Fatal("the second reader was not sent to the first")
	}
	if r.advance(5 * time.Second); !n[2].hasBlob(d, data) {
		t.Fatal("it still waits")
	}
}

func TestLiarIsNamedAndCostsOnePart(t *testing.T) {
	r := newRig(t)
	n := readers(r, 3)
	liar, honest, b := n[0], n[1], n[2]
	data, d, x := giveBlob(t, liar, 2<<20)
	for leaf := 5; leaf < d.Geometry().Leaves(); leaf++ {
		liar.store.Spoil(d.Root, leaf)
	}
	// The rig has no time on the air: a window at a time stands for it.
	lie := func() (cut func()) {
		cut = r.connect(liar, b, cla.Radio)
		r.advance(time.Minute)
		return cut
	}
	lie()()
	sent := liar.leafBytes()
	lie() // a new link is no new chance
	if most := 7 * blob.LeafSize; sent >= most || liar.leafBytes() != sent {
		t.Errorf("the liar sent %d bytes, then %d; 5 leaves were true", sent, liar.leafBytes())
	}
	named := count(b, func(e mesh.FalsePart) bool { return e.Peer == liar.id && e.Root == d.Root })
	if got := b.transfer(d).Liars; named != 1 || len(got) != 1 || got[0] != liar.id || b.drops(mesh.DropLeaf) != 1 {
		t.Errorf("named %d times, liars %v, %d bad leaves", named, got, b.drops(mesh.DropLeaf))
	}
	honest.store.PutBlob(data)
	if err := honest.submit(x, mesh.SubmitOptions{}); err != nil {
		t.Fatal(err)
	}
	r.connect(honest, b, cla.Radio)
	if r.advance(time.Minute); !b.hasBlob(d, data) || honest.leafBytes() != len(data)-5*blob.LeafSize {
		t.Errorf("complete %v; the honest one sent %d bytes", b.hasBlob(d, data), honest.leafBytes())
	}
	r.noLeaks()
}

// Whatever ends a contact, and whichever way the rest takes, what was written stays and
// less than one leaf goes again.
func TestCutAnywhere(t *testing.T) {
	tier.Sweep(t)
	const size = 3*blob.LeafSize + 700
	for _, how := range []string{"cut", "sender killed", "reader killed", "another neighbour", "nine days"} {
		for frames, whole := 0, false; !whole; frames++ {
			r := newRig(t)
			n := readers(r, 3)
			a, b := n[0], n[1]
			data := slices.Repeat([]byte{1, 2, 3, 4}, size/4)
			d := a.store.PutBlob(data)
			n[2].store.PutBlob(data)
			x := lasting(t, d, 20*24*time.Hour)
			for _, holder := range []*rigNode{a, n[2]} {
				if err := holder.submit(x, mesh.SubmitOptions{}); err != nil {
					t.Fatal(err)
				}
			}
			passed, came := 0, 0
			cut := r.connectWatching(a, b, cla.Radio, func(string) bool { // a frame that is cut does not arrive
				if passed++; passed <= frames {
					came = a.leafBytes()
				}
				return passed <= frames
			})
			cut()
			whole = b.hasBlob(d, data)
			written := int(b.transfer(d).Coming.Bytes)
			switch how {
			case "sender killed":
				a.start()
			case "reader killed":
				b.start()
				b.watch(tagOf(9))
			case "another neighbour":
				a = n[2]
			case "nine days":
				r.advance(9 * 24 * time.Hour)
			}
			before := a.leafBytes()
			r.connect(a, b, cla.Radio)
			r.advance(5 * time.Minute)
			rest := a.leafBytes() - before
			again := came + rest - size
			if !b.hasBlob(d, data) || rest > size-written || again >= blob.LeafSize || again > 0 && how != "reader killed" {
				t.Fatalf("%s after %d frames: complete %v; %d bytes had come, %d were written, %d followed", how, frames, b.hasBlob(d, data), came, written, rest)
			}
		}
	}
}
