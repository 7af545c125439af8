package conference

import (
	"bytes"
	"errors"
	"fmt"
	"testing"
	"time"

	"outrider/media"
	"outrider/media/cascade"
	"outrider/media/cascade/cascadetest"
	"outrider/mesh/identity"
)

var (
	lan   = cascadetest.Shape{Delay: time.Millisecond}
	radio = cascadetest.Shape{Rate: 256_000, Delay: 150 * time.Millisecond, Loss: 0.05}
)

// trio is ann, who moderates and has started it, bob and cid in a room's conference, each on a node of a chain.
func (w *world) trio(shape cascadetest.Shape) (n []*node, r Record, p [3]*person, win [3]*window) {
	w.t.Helper()
	n = w.chain(3, shape)
	p = [3]*person{w.member("ann", true), w.member("bob", false), w.member("cid", false)}
	r = p[0].start(n[0], ops, false)
	for i := range p {
		win[i] = p[i].join(n[i], r)
	}
	w.show(6*time.Second, "ann bob cid", win[:]...)
	w.wrote("ann starting")
	return n, r, p, win
}

func TestC01SeatsAndBoxesCrossNodes(t *testing.T) {
	for name, shape := range map[string]cascadetest.Shape{"lan": lan, "radio": radio} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(w *world) {
				n, r, _, win := w.trio(shape)
				w.must(n[2].Set(win[2].Seat, Hand, false))
				w.pass(time.Minute)
				late := w.member("dee", false).join(n[0], r)
				w.show(3*time.Second, "ann bob cid+hand dee", win[0], win[1], win[2], late)
				w.must(n[0].Post(win[0].Seat, []Box{{win[2].Number, []byte("far")}, {late.Number, []byte("near")}, {77, []byte("nobody")}}))
				w.pass(3 * time.Second)
				for to, want := range map[*window]string{win[1]: "[]", win[2]: fmt.Sprint([]Box{{win[0].Number, []byte("far")}}), late: fmt.Sprint([]Box{{win[0].Number, []byte("near")}})} {
					if got := fmt.Sprint(to.boxes); got != want {
						t.Errorf("boxes %s, want %s", got, want)
					}
				}
				if len(n[0].span) != 2 {
					t.Errorf("media goes to %d nodes", len(n[0].span))
				}
				for _, x := range []*window{win[0], late, win[1]} {
					w.must(x.node.Leave(x.Seat))
				}
				w.show(3*time.Second, "cid+hand", win[2])
				w.pass(5 * time.Second)
				w.wrote()
				n[2].Quit(win[2].User)
				w.pass(5 * time.Second)
				w.wrote("cid completed")
				for i, nd := range n {
					if nd.Running() != 0 {
						t.Errorf("node %d is still in it", i)
					}
				}
			})
		})
	}
}

func TestC01ComesBackAfterACutAndGoesOnWithoutADeadNode(t *testing.T) {
	inWorld(t, func(w *world) {
		n, _, _, win := w.trio(lan)
		w.net.Cut(n[1].bus, n[2].bus)
		w.show(time.Second, "ann bob cid+away", win[0])
		w.show(silence+time.Second, "ann bob", win[0], win[1])
		w.show(time.Second, "cid", win[2])
		w.must(n[0].Set(win[0].Seat, Hand, false))
		w.net.Link(n[0].bus, n[2].bus, lan)
		w.show(2*time.Second, "ann+hand bob cid", win[:]...)
		w.net.Link(n[1].bus, n[2].bus, lan)
		w.net.Kill(n[0].bus)
		w.show(silence+3*time.Second, "bob cid", win[1], win[2])
		win[1].shut() // a page that has died says nothing
		w.show(media.LostTime+time.Second, "cid", win[2])
	})
}

func TestC01Moderator(t *testing.T) {
	inWorld(t, func(w *world) {
		n, r, p, win := w.trio(lan)
		if err := n[1].Order(win[1].Seat, Hush, p[2].id); !errors.Is(err, ErrModerator) {
			t.Errorf("a member mutes: %v", err)
		}
		w.must(n[0].Order(win[0].Seat, Hush, p[2].id))
		w.show(time.Second, "ann bob cid+hushed", win[:]...)
		for i, nd := range n {
			if !nd.allows(p[2]).Mute || nd.allows(p[1]).Mute {
				t.Errorf("node %d lets through the wrong voice", i)
			}
		}
		w.must(n[0].Leave(win[0].Seat))
		w.must(n[2].Leave(win[2].Seat))
		w.pass(time.Minute) // both nodes have forgotten all
		win[0], win[2] = p[0].join(n[0], r), p[2].join(n[2], r)
		w.show(time.Second, "ann bob cid+hushed", win[:]...)
		w.must(n[0].Order(win[0].Seat, Lift, p[2].id))
		w.must(n[0].Order(win[0].Seat, Remove, p[1].id))
		w.show(time.Second, "ann cid", win[0], win[2])
		w.show(0, OverRemoved, win[1])
		w.pass(time.Minute)
		w.show(time.Second, OverRemoved, p[1].join(n[1], r))
		w.show(0, "ann cid", win[0], win[2])
		w.must(n[0].Order(win[0].Seat, End, identity.UserID{}))
		w.show(time.Second, OverEnded, win[0], win[2])
		w.pass(time.Minute)
		w.wrote("ann completed")
	})
}

func TestC04PolicyRoomAndRevocationHoldInMidCall(t *testing.T) {
	inWorld(t, func(w *world) {
		n, r, p, win := w.trio(lan)
		w.must(n[1].Set(win[1].Seat, Camera, false))
		w.show(time.Second, "ann bob+camera cid", win[0])
		w.change(func() { w.policies[p[1].id] = Policy{NoVideo: true, TCPOnly: true} })
		w.show(time.Second, "ann bob cid", win[:]...)
		for i, nd := range n {
			if got := nd.allows(p[1]); got != (Rights{NoCamera: true, NoScreen: true, Blind: true, TCPOnly: true}) {
				t.Errorf("node %d allows %+v", i, got)
			}
		}
		if got := win[1].news.Policy; !got.NoVideo || !got.TCPOnly {
			t.Errorf("the page is told %+v", got)
		}
		w.change(func() { w.policies[p[1].id] = Policy{NoAudio: true} })
		w.show(time.Second, OverPolicy, win[1])
		w.change(func() { delete(w.room, p[2].id) })
		w.show(time.Second, OverRemoved, win[2])
		w.show(time.Second, "ann", win[0])
		if _, err := n[2].Join(p[2], r, newKey(), 0); !errors.Is(err, ErrOutside) {
			t.Errorf("who was removed from the room joins: %v", err)
		}
		dee := w.member("dee", false)
		revoked := dee.join(n[2], r)
		w.show(time.Second, "ann dee", win[0], revoked)
		w.change(func() { delete(w.people, dee.id) })
		w.pass(time.Second)
		w.show(0, "ann", win[0])
	})
}

func TestAGuestGivesWayToWhomGuestsAreOffFor(t *testing.T) {
	inWorld(t, func(w *world) {
		n, r, p, win := w.trio(lan)
		dee := w.member("dee", false)
		w.change(func() { w.policies[p[2].id], w.policies[dee.id] = Policy{Guest: true}, Policy{NoGuests: true} })
		w.pass(time.Second)
		w.show(0, "ann bob cid", win[:]...)
		w.show(time.Second, "ann bob dee", dee.join(n[0], r), win[0], win[1])
		w.show(time.Second, OverPolicy, win[2])
	})
}

// A node that knows the secret still seats nobody and orders nothing without the signatures,
// and one that does not know it reads nothing.
func TestSeatsAndOrdersNeedTheirSignatures(t *testing.T) {
	inWorld(t, func(w *world) {
		n, r, p, win := w.trio(lan)
		dee, eve := w.member("dee", false), w.person("eve")
		other := w.net.Node("other")
		w.net.Link(n[1].bus, other, lan)
		self := other.Self()
		var overheard [][]byte
		bus, err := other.Join(cascade.TopicOf("seats", r.Call[:]), cascade.Handler{Frame: func(f cascade.Frame) { w.change(func() { overheard = append(overheard, f.Data) }) }})
		w.must(err)
		w.pass(2 * time.Second)
		seatBy := func(by *person, at identity.NodeID) *seat {
			s := &seat{Key: newKey(), At: time.Now().UnixMilli(), Speaks: true}
			s.Proof, _ = by.Vouch(s.statement(r.Call, at))
			return s
		}
		swapped := seatBy(dee, self)
		swapped.Key = newKey()
		hush := &order{Verb: Hush, At: 1}
		hush.Proof, _ = p[1].Vouch(hush.statement(r.Call, p[2].id))
		boot := uint32(0)
		tell := func(key [32]byte, e entry) {
			boot++
			plain, err := identity.Marshal(controlMessage{Boot: boot, To: 1, Entries: []entry{e}})
			w.must(errors.Join(err, bus.Send(cascade.Frame{Data: identity.Seal(key, plain, self[:])})))
			w.pass(time.Second)
		}
		key := r.Meeting.derive("nodes")
		for name, e := range map[string]entry{
			"no member": {User: eve.id[:], Seat: seatBy(eve, self)}, "another's name": {User: p[1].id[:], Seat: seatBy(dee, self)},
			"another node's seat": {User: dee.id[:], Seat: seatBy(dee, n[0].bus.Self())}, "a swapped key": {User: dee.id[:], Seat: swapped},
			"a member's order": {User: p[2].id[:], Order: hush}, "another's leaving": {User: p[1].id[:]},
		} {
			if tell(key, e); win[0].state() != "ann bob cid" || win[1].state() != "ann bob cid" {
				t.Errorf("%s: %s", name, win[0].state())
			}
		}
		good := entry{User: dee.id[:], Seat: seatBy(dee, self)}
		tell([32]byte{}, good)
		w.show(0, "ann bob cid", win[0])
		tell(key, good)
		w.show(0, "ann bob cid dee", win[0])
		w.change(func() {
			if all := bytes.Join(overheard, nil); len(all) < 500 || bytes.Contains(all, p[0].id[:]) {
				t.Errorf("of %d bytes on the bus some name a user", len(all))
			}
		})
		bus.Leave()
	})
}

func TestC01ByInvitation(t *testing.T) {
	inWorld(t, func(w *world) {
		n := w.chain(2, lan)
		ann, bob, cid, dee := w.person("ann"), w.person("bob"), w.person("cid"), w.person("dee")
		r := ann.start(n[0], identity.With(bob.id), false)
		a, b := ann.join(n[0], r), bob.join(n[1], r)
		if _, err := n[1].Join(cid, r, newKey(), 0); !errors.Is(err, ErrOutside) {
			t.Errorf("with another's pass: %v", err)
		}
		if err := n[1].Invite(t.Context(), b.Seat, cid.id); !errors.Is(err, ErrModerator) {
			t.Errorf("a guest invites: %v", err)
		}
		claimed := r
		claimed.Meeting.Host = cid.id
		if _, err := n[1].Join(cid, claimed, newKey(), 0); !errors.Is(err, media.ErrNotFound) {
			t.Errorf("as its host: %v", err)
		}
		w.must(n[0].Invite(t.Context(), a.Seat, dee.id))
		w.must(n[0].Invite(t.Context(), a.Seat, cid.id))
		forCid := w.last()
		c := cid.join(n[1], forCid)
		w.show(time.Second, "ann bob cid", a, b, c)
		moved := cid.join(n[0], forCid)
		w.show(time.Second, OverMoved, c)
		w.show(time.Second, "ann bob cid", a, b, moved)
		if _, err := n[0].Start(t.Context(), cid, identity.With(dee.id), false, false); !errors.Is(err, media.ErrBusy) {
			t.Errorf("two at once: %v", err)
		}
		w.wrote("ann starting", "ann starting", "ann starting")
		w.must(n[0].Order(a.Seat, End, identity.UserID{}))
		w.pass(time.Minute)
		w.wrote("ann completed", "ann missed", "ann completed")
	})
}

func TestC08OneRecordOfEachEnd(t *testing.T) {
	inWorld(t, func(w *world) {
		n, r, p, win := w.trio(radio)
		for i := range win {
			w.must(n[i].Leave(win[i].Seat)) // each believes that two stay
		}
		w.pass(10 * time.Second)
		if len(w.records) != 1 || w.last().Status != media.StatusCompleted || w.last().Duration <= 0 {
			t.Errorf("all left at once: %+v", w.records)
		}
		w.records = nil
		w.must(n[1].Leave(p[1].join(n[1], r).Seat)) // a look into an empty one
		w.pass(10 * time.Second)
		w.wrote()
		for wait, want := range map[time.Duration]string{time.Second: "ann cancelled", time.Minute: "ann missed"} {
			a := p[0].join(n[0], p[0].start(n[0], ops, false))
			w.pass(wait)
			w.must(n[0].Leave(a.Seat))
			w.wrote("ann starting", want)
		}
		p[0].start(n[0], ops, false) // and the page never comes
		w.pass(time.Minute)
		w.wrote("ann starting", "ann cancelled")
	})
}

func TestC01AHundredAndNoMore(t *testing.T) {
	inWorld(t, func(w *world) {
		n := w.chain(2, radio)
		r := w.member("ann", true).start(n[0], ops, false)
		var all []*window
		for i := range MaxSpeakers + 1 { // faster than the nodes hear of each other
			all = append(all, w.member(fmt.Sprint(i), false).join(n[i%2], r))
			time.Sleep(time.Millisecond)
		}
		w.pass(15 * time.Second)
		w.show(0, OverFull, all[MaxSpeakers])
		if w.show(0, all[0].state(), all[:MaxSpeakers]...); len(all[0].people) != MaxSpeakers {
			t.Errorf("%d are in", len(all[0].people))
		}
		if _, err := n[1].Join(w.member("late", false), r, newKey(), 0); !errors.Is(err, ErrFull) {
			t.Errorf("one more: %v", err)
		}
		before := w.net.Sent(n[0].bus, n[1].bus).Bytes
		w.pass(20 * time.Second)
		if rate := (w.net.Sent(n[0].bus, n[1].bus).Bytes - before) * 8 / 20; rate > 1500 {
			t.Errorf("%d bit/s while nothing changes", rate)
		}
	})
}

func TestC02BroadcastTo500(t *testing.T) {
	inWorld(t, func(w *world) {
		n := w.chain(2, lan)
		ann := w.member("ann", false)
		var listeners []*person
		for i := range MaxListeners {
			listeners = append(listeners, w.member(fmt.Sprint(i), false))
		}
		r := ann.start(n[0], ops, true)
		a := ann.join(n[0], r)
		var all []*window
		var boxes []Box
		for i, p := range listeners {
			all = append(all, p.join(n[min(i%5, 1)], r))
			boxes = append(boxes, Box{all[i].Number, make([]byte, 52)})
		}
		w.pass(5 * time.Second)
		w.must(n[0].Post(a.Seat, boxes))
		w.pass(3 * time.Second)
		if len(a.people) != MaxListeners+1 || a.news.Listeners != MaxListeners {
			t.Fatalf("the presenter sees %d, and is told of %d", len(a.people), a.news.Listeners)
		}
		for i, win := range all {
			if win.state() != fmt.Sprint(i, " ann") || len(win.boxes) != 1 || !n[0].allows(listeners[i]).Mute {
				t.Fatalf("listener %d sees %q, has %d boxes, may %+v", i, win.state(), len(win.boxes), n[0].allows(listeners[i]))
			}
		}
		if _, err := n[1].Join(w.member("late", false), r, newKey(), 0); !errors.Is(err, ErrFull) {
			t.Errorf("one more: %v", err)
		}
		w.must(n[0].Leave(a.Seat))
		w.wrote("ann starting", "ann completed")
	})
}

func FuzzParseWord(f *testing.F) {
	ask := uint64(3)
	user := make([]byte, 16)
	for _, w := range []controlMessage{{Boot: 1, Ask: &ask}, {Sender: 2, Boxes: []post{{To: 3, Data: []byte{1}}}}, {To: 2, Entries: []entry{
		{User: user, Seat: &seat{Key: newKey(), Proof: make([]byte, ProofSize)}}, {User: user, Order: &order{Verb: End, Proof: make([]byte, ProofSize)}},
	}}} {
		plain, err := identity.Marshal(w)
		if _, refused := parseMessage(plain); err != nil || refused != nil {
			f.Fatal(err, refused)
		}
		f.Add(plain)
	}
	f.Fuzz(func(t *testing.T, plain []byte) {
		w, err := parseMessage(plain)
		if err != nil {
			return
		}
		again, err := identity.Marshal(w)
		if _, refused := parseMessage(again); err != nil || refused != nil || len(again)+64 > cascade.MaxControl {
			t.Fatalf("%d bytes: %v, %v", len(again), err, refused)
		}
	})
}
