package mesh_test

import (
	"testing"
	"time"

	"outrider/mesh"
	"outrider/mesh/bundle"
	"outrider/mesh/cla"
	"outrider/mesh/identity"
	"outrider/mesh/reconcile"
)

// manyTags are n tags that no other call with another first byte returns.
func manyTags(first byte, n int) (tags []identity.Tag) {
	for i := range n {
		tags = append(tags, identity.Tag{first, byte(i), byte(i >> 8)})
	}
	return tags
}

// meet lets two nodes be linked for a while and returns the bytes that both sent.
func (r *rig) meet(a, b *rigNode, d time.Duration) int {
	before := a.bytes + b.bytes
	cut := r.connect(a, b, cla.WiFi)
	r.advance(d)
	cut()
	return a.bytes + b.bytes - before
}

// A contact in which nothing has to move costs 200 B at most, however long it lasts and
// however many tags are served.
func TestIdleContactCostsLittle(t *testing.T) {
	r := newRig(t)
	a, b := r.node(1, nil), r.node(2, nil)
	a.watch(manyTags(1, 900)...)
	b.watch(manyTags(2, 900)...)
	for i := range uint64(300) {
		a.submitOnly(msg(t, i, 300, bundle.Routine), mesh.SubmitOptions{})
	}
	r.meet(a, b, time.Minute)
	n := r.meet(a, b, 30*time.Minute)
	t.Logf("%d B", n)
	if n > 200 || b.Status(r.now).Held != 300 {
		t.Errorf("%d B for a contact with %d bundles in common", n, b.Status(r.now).Held)
	}
}

// Two nodes of a network of 500 meet for the first time. Each has met all others, serves
// the tags of 20 conversations and carries 10 large bundles. They tell each other no
// more than 4 kB.
func TestFirstContactAmongFiveHundred(t *testing.T) {
	r := newRig(t)
	a, b := r.node(1, nil), r.node(2, nil)
	for i := range 498 {
		other := r.node(3, func(c *mesh.Config) { c.Self[1], c.Self[2] = byte(i), byte(i>>8) })
		other.watch(identity.Tag{3, byte(i), byte(i >> 8)})
		r.meet(a, other, 0)
		r.meet(b, other, 0)
		r.nodes = r.nodes[:2]
	}
	for i, x := range r.nodes {
		x.watch(manyTags(byte(i+1), 20*9)...)
		for n := range uint64(1005) { // five of them only here
			x.submitOnly(msg(t, n+n/1000*uint64(100*i), 100, bundle.Routine), mesh.SubmitOptions{})
		}
		for n, tag := range manyTags(3, 20)[10*i:][:10] {
			large, _ := makeBundle(t, tag, uint64(5000+n), 9000, bundle.Routine)
			x.submitOnly(large, mesh.SubmitOptions{})
		}
	}
	r.run()
	a.frames, a.raw, b.frames, b.raw = nil, nil, nil, nil
	r.meet(a, b, time.Minute)
	n := 0
	for _, x := range r.nodes {
		for i, kind := range x.frames {
			if kind != "BUNDLE" && kind != "BEGIN" && kind != "DATA" {
				n += len(x.raw[i])
			}
		}
	}
	t.Logf("%d B besides bundles", n)
	if held := a.Status(r.now).Held + b.Status(r.now).Held; n > 4000 || held != 2*1030 {
		t.Errorf("%d B besides bundles, and they hold %d bundles", n, held)
	}
}

// Tags are told again whenever the neighbour may not have them.
func TestTagsAreToldWhenNotRemembered(t *testing.T) {
	next := mesh.GenerationChanged{Generation: 2, Salt: reconcile.Salt{2}}
	for name, c := range map[string]struct {
		between func(author, reader *rigNode)
		told    int
	}{
		"as before":       {func(_, _ *rigNode) {}, 0},
		"another tag":     {func(_, reader *rigNode) { reader.watch(tagOf(8)) }, 1},
		"author restarts": {func(author, _ *rigNode) { author.start() }, 1},
		"reader restarts": {func(_, reader *rigNode) { reader.start(); reader.watch(tagOf(9)) }, 1},
		"first release":   {func(author, _ *rigNode) { author.old = true }, 1},
		"new secret":      {func(author, reader *rigNode) { author.input(next); reader.input(next) }, 1},
	} {
		r := newRig(t)
		author, reader := r.node(1, nil), r.node(2, nil)
		reader.watch(tagOf(9))
		r.meet(author, reader, time.Minute)
		c.between(author, reader)
		x := msg(t, 1, 9000, bundle.Routine)
		if err := author.submit(x, mesh.SubmitOptions{Budget: 1}); err != nil {
			t.Fatal(err)
		}
		before := reader.sentFrames("TAGS")
		r.meet(author, reader, 0) // too short for a query
		if told := reader.sentFrames("TAGS") - before; told != c.told || reader.arrivals(x.ID()) != 1 {
			t.Errorf("%s: %d TAGS, want %d; %d arrivals", name, told, c.told, reader.arrivals(x.ID()))
		}
	}
}
