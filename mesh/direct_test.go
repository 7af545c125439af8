package mesh_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"outrider/mesh"
	"outrider/mesh/bundle"
	"outrider/mesh/cla"
	"outrider/mesh/identity"
)

// A wire is an author, a reader and two others, all linked with each other. The reader's
// application opens what arrives and releases the purge record.
type wire struct {
	*rig
	author, reader, left, right *rigNode
	linked                      map[[2]int]bool
	bundle                      bundle.Bundle
	record                      bundle.PurgeRecord
	locked                      bool // the reader opens nothing
	two                         bool // left is a reader's, too, and the author releases the purge record when both have read
	seen                        map[*rigNode]int
	room                        mesh.Time // when a disk that is full has room again, and the reader tries once more
}

func newWire(t *testing.T, size int) *wire {
	w := &wire{rig: newRig(t), linked: map[[2]int]bool{}, seen: map[*rigNode]int{}}
	w.author, w.reader, w.left, w.right = w.node(1, nil), w.node(2, nil), w.node(3, nil), w.node(4, nil)
	var key bundle.PurgeKey
	w.bundle, key = makeBundle(t, tagOf(9), 1, size, bundle.Routine)
	w.record = bundle.NewPurgeRecord(w.bundle, key)
	w.author.watch(tagOf(9)) // whoever writes in a conversation reads in it
	w.reader.watch(tagOf(9))
	for i := range w.nodes {
		for j := range i {
			w.meet(j, i)
		}
	}
	w.advance(10 * time.Second)
	for _, x := range w.nodes {
		x.frames, x.bytes, x.raw = nil, 0, nil
	}
	return w
}

func (w *wire) meet(i, j int) {
	w.linked[[2]int{i, j}] = true
	w.connect(w.nodes[i], w.nodes[j], cla.LAN)
}

// cut ends a link without giving anybody time to do something before.
func (w *wire) cut(i, j int) {
	a, b := w.nodes[i], w.nodes[j]
	delete(w.linked, [2]int{i, j})
	for la, end := range a.peers {
		if end.node == b {
			delete(a.peers, la)
			delete(b.peers, end.link)
			a.input(mesh.PeerDown{Link: la})
			b.input(mesh.PeerDown{Link: end.link})
		}
	}
}

func (w *wire) near() mesh.SubmitOptions {
	return mesh.SubmitOptions{Near: []identity.NodeID{w.reader.id}}
}

// open does what the reader's application does about events that it has not seen yet.
func (w *wire) open() {
	if w.two {
		w.openBoth()
		return
	}
	x := w.reader
	if w.room != 0 && w.now >= w.room {
		w.room, w.seen[x] = 0, 0
	}
	for _, ev := range x.events[w.seen[x]:] {
		if a, ok := ev.(mesh.Arrived); ok && !w.locked {
			x.input(mesh.ConsumedAsked{IDs: []bundle.ID{a.ID}})
			x.input(mesh.PurgeAsked{Record: w.record})
		}
	}
	w.seen[x] = len(x.events)
}

func (w *wire) openBoth() {
	id, read := w.bundle.ID(), true
	for _, x := range []*rigNode{w.reader, w.left} {
		for _, ev := range x.events[w.seen[x]:] {
			if a, ok := ev.(mesh.Arrived); ok {
				x.input(mesh.ConsumedAsked{IDs: []bundle.ID{a.ID}})
			}
		}
		w.seen[x] = len(x.events)
		read = read && x.Explain(w.now, id).Consumed
	}
	if read && w.author.state(id) == "held" {
		w.author.input(mesh.PurgeAsked{Record: w.record})
	}
}

// live lets time pass with the application at work.
func (w *wire) live(d time.Duration) {
	for end := w.now.Add(d); w.now < end; w.advance(500 * time.Millisecond) {
		w.open()
		w.run()
	}
}

// crash restarts a node from what is on its disk; its links are gone.
func (w *wire) crash(i int) {
	x := w.nodes[i]
	for pair := range w.linked {
		if pair[0] == i || pair[1] == i {
			w.cut(pair[0], pair[1])
		}
	}
	x.start()
	w.seen[x] = 0
	if x == w.author || x == w.reader || w.two && x == w.left {
		x.input(mesh.Watched{Add: []identity.Tag{tagOf(9)}})
	}
	if x == w.reader && !w.two && x.Explain(w.now, w.bundle.ID()).Consumed { // opened, and its purge record is still owed
		x.input(mesh.PurgeAsked{Record: w.record})
	}
}

// fill lets a node's disk be full for ten seconds.
func (w *wire) fill(x *rigNode) {
	w.room = w.now.Add(10 * time.Second)
	until := w.room
	x.store.Fail = func([]mesh.Op) error {
		if w.now < until {
			return mesh.ErrStoreFull
		}
		return nil
	}
}

// steps takes at most n inputs and writes, in a fixed order, and tells how many there were.
func (w *wire) steps(n int) (done int) {
	for done < n {
		before := done
		w.open()
		for _, x := range w.nodes {
			switch {
			case done == n:
			case len(x.inputs) > 0:
				in := x.inputs[0]
				x.inputs = x.inputs[1:]
				x.step(in)
				done++
			case len(x.commits) > 0:
				x.write()
				done++
			}
		}
		if done == before {
			break
		}
	}
	return done
}

// checkPurged: the message was read, its author knows, nobody keeps a copy, and all agree
// on what there is.
func (w *wire) checkPurged(what string) {
	w.t.Helper()
	id := w.bundle.ID()
	if !w.author.store.Tombed(id) || !w.reader.store.Tombed(id) {
		w.t.Fatalf("%s: author %s, reader %s", what, w.author.state(id), w.reader.state(id))
	}
	for i, x := range w.nodes {
		if x.store.Holds(id) {
			w.t.Errorf("%s: node %d keeps a copy: %+v", what, i, x.Explain(w.now, id))
		}
		if root := x.Status(w.now).Root; root != w.author.Status(w.now).Root {
			w.t.Errorf("%s: node %d and the author differ in their sets", what, i)
		}
	}
	w.noLeaks()
}

// A text to somebody in reach is one delivery and one answer. Nobody else hears of it, and
// nothing of it is said later.
func TestTextInReachIsOneDelivery(t *testing.T) {
	for _, size := range []int{200, 20_000} { // what floods, and what is sprayed
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			w := newWire(t, size)
			if err := w.author.submit(w.bundle, w.near()); err != nil {
				t.Fatal(err)
			}
			w.live(time.Minute)
			w.checkPurged("delivered")
			for _, x := range []*rigNode{w.left, w.right} {
				if len(x.frames) > 0 || x.state(w.bundle.ID()) != "unknown" {
					t.Errorf("node %v sent %v and has the bundle as %s", x.id.Short(), x.frames, x.state(w.bundle.ID()))
				}
			}
			want := "[BUNDLE ACK] [PURGE ACK]"
			if size > 8<<10 { // beyond the window of a link that has not been measured
				want = "[BEGIN DATA ACK] [ACK PURGE ACK]"
			}
			author, reader := slices.Compact(slices.Clone(w.author.frames)), slices.Compact(slices.Clone(w.reader.frames))
			if got := fmt.Sprint(author, reader); got != want {
				t.Errorf("author and reader sent %s", got)
			}
			sum := w.author.bytes + w.reader.bytes
			if most := size + 300; sum > most {
				t.Errorf("%d bytes for %d of text, at most %d", sum, size, most)
			}
			t.Logf("%d bytes on the links for %d of text", sum, size)

			// Not even a restart puts it on the air.
			w.crash(0)
			w.crash(1)
			w.run()
			for _, x := range w.nodes {
				x.frames = nil
			}
			for i := range w.nodes {
				for j := range i {
					if !w.linked[[2]int{j, i}] {
						w.meet(j, i)
					}
				}
			}
			w.live(time.Minute)
			w.checkPurged("after a restart")
			for i, x := range w.nodes {
				if n := x.sentFrames("BUNDLE") + x.sentFrames("PURGE") + x.sentFrames("OFFER") + x.sentFrames("SCOPES"); n > 0 {
					t.Errorf("node %d has something to say after a restart: %v", i, x.frames)
				}
			}
		})
	}
}

// Whatever is cut or loses power at whatever moment between the submission and the last
// answer, an accepted message is read once the nodes meet again, its author
// learns of it, no copy stays behind, and all sets are equal.
func TestDirectSurvivesEveryCrash(t *testing.T) {
	hits := map[string]func(*wire){
		"author":                   func(w *wire) { w.crash(0) },
		"reader":                   func(w *wire) { w.crash(1) },
		"both":                     func(w *wire) { w.crash(0); w.crash(1) },
		"link":                     func(w *wire) { w.cut(0, 1) },
		"reader, link":             func(w *wire) { w.cut(0, 1); w.crash(1) },
		"two readers, one of them": func(w *wire) { w.crash(2) },
		"two readers, a link":      func(w *wire) { w.cut(0, 1) },
		"two readers, author":      func(w *wire) { w.crash(0) },
		"large, author":            func(w *wire) { w.crash(0) },
		"large, reader":            func(w *wire) { w.crash(1) },
		"large, link":              func(w *wire) { w.cut(0, 1) },
		"reader's disk":            func(w *wire) { w.fill(w.reader) },
		"author's disk":            func(w *wire) { w.fill(w.author) },
		"new secret": func(w *wire) {
			for _, x := range w.nodes {
				x.input(generation(2))
			}
		},
		"new secret, reader first, link": func(w *wire) {
			w.reader.input(generation(2))
			w.run()
			w.cut(0, 1)
			for _, x := range w.nodes {
				x.input(generation(2))
			}
		},
	}
	for name, hit := range hits {
		t.Run(name, func(t *testing.T) {
			for k, more := 1, true; more; k++ {
				size := 200
				if strings.HasPrefix(name, "large") {
					size = 20_000
				}
				w := newWire(t, size)
				near := w.near()
				if w.two = strings.HasPrefix(name, "two"); w.two {
					w.left.watch(tagOf(9))
					near.Near = append(near.Near, w.left.id)
				}
				req := w.author.submitOnly(w.bundle, near)
				more = w.steps(k) == k
				_, accepted := w.author.replies[req]
				hit(w)
				what := fmt.Sprintf("%s hit after %d steps", name, k)
				w.live(5 * time.Second)
				for i := range w.nodes { // the author and the reader meet last
					for j := range i {
						if pair := [2]int{j, i}; !w.linked[pair] && pair != [2]int{0, 1} {
							w.meet(j, i)
						}
					}
				}
				w.live(30 * time.Second)
				if !w.linked[[2]int{0, 1}] {
					w.meet(0, 1)
				}
				w.live(30 * time.Second)
				if accepted || w.author.store.Tombed(w.bundle.ID()) || w.author.store.Holds(w.bundle.ID()) {
					w.checkPurged(what)
				}
				if t.Failed() {
					return
				}
			}
		})
	}
}

// What the nodes named do not confirm spreads to all others, whoever they are.
func TestHeldBackSpreadsInDoubt(t *testing.T) {
	all := func(w *wire, x *rigNode) mesh.SubmitOptions {
		return mesh.SubmitOptions{Near: []identity.NodeID{x.id}}
	}
	for _, c := range []struct {
		name string
		prep func(*wire) mesh.SubmitOptions
		soon time.Duration // until the reader has it
	}{
		{"a node that the reader has left", func(w *wire) mesh.SubmitOptions { return all(w, w.left) }, 8 * time.Second},
		{"one that says it reads everything, and drops it", func(w *wire) mesh.SubmitOptions {
			w.left.watch(tagOf(9))
			return all(w, w.left)
		}, 25 * time.Second},
		{"an earlier version", func(w *wire) mesh.SubmitOptions {
			w.cut(0, 1)
			w.reader.old = true
			w.meet(0, 1)
			return w.near()
		}, time.Second},
		{"nobody linked", func(w *wire) mesh.SubmitOptions { w.cut(0, 1); return w.near() }, time.Second},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newWire(t, 200)
			o := c.prep(w)
			if err := w.author.submit(w.bundle, o); err != nil {
				t.Fatal(err)
			}
			w.live(c.soon)
			if w.reader.arrivals(w.bundle.ID()) == 0 {
				t.Fatalf("not at its reader after %v: %+v", c.soon, w.author.Explain(w.now, w.bundle.ID()))
			}
			w.live(time.Minute)
			w.checkPurged("spread")
			for i, x := range w.nodes {
				if !x.store.Tombed(w.bundle.ID()) {
					t.Errorf("node %d has no purge record of what it was offered", i)
				}
			}
		})
	}
}

// Mail for somebody whose keys are locked is at the reader's node, and others carry it too.
func TestMailForALockedReaderIsCarried(t *testing.T) {
	w := newWire(t, 200)
	w.locked = true
	if err := w.author.submit(w.bundle, w.near()); err != nil {
		t.Fatal(err)
	}
	w.live(10 * time.Second)
	if x := w.author.Explain(w.now, w.bundle.ID()); !x.Back || x.Waits != mesh.WaitOpened {
		t.Fatalf("at the reader's node: %+v", x)
	}
	w.live(2 * time.Minute)
	held := slices.DeleteFunc(slices.Clone(w.nodes), func(x *rigNode) bool { return !x.store.Holds(w.bundle.ID()) })
	if len(held) != len(w.nodes) {
		t.Fatalf("%d of %d nodes carry it", len(held), len(w.nodes))
	}
	w.locked = false
	w.seen[w.reader] = 0
	w.live(time.Minute)
	w.checkPurged("unlocked")
}

// What is archived goes straight to its reader and to the archive. Everybody hears of the
// purge then, and nobody else needs the bundle.
func TestArchivedTextGoesStraight(t *testing.T) {
	w := newWire(t, 200)
	key := bundle.PurgeKey{1}
	w.bundle = kept(t, key)
	w.record = bundle.NewPurgeRecord(w.bundle, key)
	near := mesh.SubmitOptions{Near: []identity.NodeID{w.reader.id, w.left.id}}
	id := w.bundle.ID()
	if err := w.author.submit(w.bundle, near); err != nil {
		t.Fatal(err)
	}
	if w.right.state(id) != "held" {
		t.Error("the archive's node serves no such reader, and nobody else was told")
	}

	w = newWire(t, 200)
	w.bundle = kept(t, key)
	w.record = bundle.NewPurgeRecord(w.bundle, key)
	w.left.archives()
	w.advance(10 * time.Second)
	if err := w.author.submit(w.bundle, near); err != nil {
		t.Fatal(err)
	}
	w.live(time.Minute)
	if !w.left.store.Holds(id) || w.left.arrivals(id) != 1 || !w.author.store.Holds(id) || !w.reader.store.Holds(id) || w.right.store.Holds(id) {
		t.Errorf("archive %s, author %s, reader %s", w.left.state(id), w.author.state(id), w.reader.state(id))
	}
	if sent := w.author.sentFrames("BUNDLE") + w.reader.sentFrames("BUNDLE") + w.left.sentFrames("BUNDLE") + w.right.sentFrames("BUNDLE"); sent != 2 {
		t.Errorf("sent %d times", sent)
	}
	for i, x := range w.nodes {
		if x.state(id) != "purged" || x.Status(w.now).Root != w.author.Status(w.now).Root {
			t.Errorf("node %d has it as %s, or differs in its sets", i, x.state(id))
		}
	}
}

// Whoever met the author while a bundle was held back gets it at the next contact,
// however short: it was not offered what it knows of as offered.
func TestHeldBackIsOfferedToWhoMetMeanwhile(t *testing.T) {
	w := newWire(t, 200)
	w.locked = true
	w.cut(1, 2)
	w.cut(2, 3)
	if err := w.author.submit(w.bundle, w.near()); err != nil {
		t.Fatal(err)
	}
	for n := range uint64(3) { // both find time and again that they have the same
		if err := w.author.submit(msg(t, n, 60, bundle.Routine), mesh.SubmitOptions{}); err != nil {
			t.Fatal(err)
		}
		w.advance(3 * time.Second)
	}
	if x := w.author.Explain(w.now, w.bundle.ID()); !x.Back {
		t.Fatalf("not held back: %+v", x)
	}
	w.cut(0, 2)
	w.cut(0, 3)
	w.cut(0, 1)
	w.run()
	w.connect(w.author, w.left, cla.WiFi)
	w.advance(5 * time.Second)
	if got := w.left.state(w.bundle.ID()); got != "held" {
		t.Errorf("after 5 s of contact: %s", got)
	}
}

// A large text that came straight to a node which its reader has left goes on from
// there, although its author is gone.
func TestWhatCameStraightGoesOn(t *testing.T) {
	w := newWire(t, 20_000)
	for _, pair := range [][2]int{{0, 1}, {0, 3}, {1, 2}} { // author - left - right - reader
		w.cut(pair[0], pair[1])
	}
	if err := w.author.submit(w.bundle, mesh.SubmitOptions{Near: []identity.NodeID{w.left.id}}); err != nil {
		t.Fatal(err)
	}
	if x := w.left.Explain(w.now, w.bundle.ID()); !x.Back {
		t.Fatalf("it did not come straight: %+v", x)
	}
	w.cut(0, 2)
	w.advance(2 * time.Minute)
	if w.reader.arrivals(w.bundle.ID()) != 1 {
		t.Errorf("not at its reader: %+v", w.left.Explain(w.now, w.bundle.ID()))
	}
}
