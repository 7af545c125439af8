package ptt

import (
	"bytes"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"outrider/field-tests/wait"
	"outrider/media/cascade"
	"outrider/media/cascade/cascadetest"
	"outrider/media/floor"
	"outrider/mesh/identity"
)

func bubble(t *testing.T, members []string, test func(w *world)) {
	synctest.Test(t, func(t *testing.T) { test(newWorld(t, members...)) })
}

var three = []string{"alice", "bob", "carol"}

// trio puts the three on nodes in a row.
func (w *world) trio(s cascadetest.Shape) (nodes []*Station, alice, bob, carol *page) {
	nodes = w.row(3, s)
	alice, bob, carol = w.listen(nodes[0], "alice"), w.listen(nodes[1], "bob"), w.listen(nodes[2], "carol")
	w.meet(alice, bob, carol)
	return nodes, alice, bob, carol
}

func TestAllHearAndTheSpeakerLearnsIt(t *testing.T) {
	bubble(t, three, func(w *world) {
		nodes := w.row(3, lan)
		alice, bob, carol := w.listen(nodes[0], "alice"), w.listen(nodes[0], "bob"), w.listen(nodes[2], "carol")
		w.meet(alice, bob, carol)
		id, pressed := ID{1}, time.Now()
		sent := alice.speak(id, 0, 3*time.Second)
		if g := alice.await("granted", id); !g.at.Equal(pressed) || g.Bundle != 1 {
			t.Errorf("the floor came after %v, for %d frames in a packet", g.at.Sub(pressed), g.Bundle)
		}
		bob.got(id, sent)
		carol.got(id, sent)
		wait.Until(w, "who has heard", func() bool { return len(alice.all("heard", id)) == 2 })
		heard := alice.all("heard", id)
		if got := slices.Concat(heard[0].Users, heard[1].Users); !slices.Equal(got, []identity.UserID{bob.User, carol.User}) {
			t.Errorf("heard by %v", got)
		}
		if ear := carol.await("packet", id).at.Sub(pressed) + nearLead; ear > 100*time.Millisecond || len(alice.all("packet", id)) > 0 {
			t.Errorf("the first frame is due after %v, or has come back", ear)
		}
		if idle := w.rate(nodes[0], nodes[1], func() { time.Sleep(time.Minute) }); idle > 20 {
			t.Errorf("silence takes %.0f bit/s", idle)
		}
	})
}

func TestARadioCarriesEveryPacketWithinTheBudget(t *testing.T) {
	bubble(t, three[:2], func(w *world) {
		nodes := w.row(2, radio)
		alice, bob := w.listen(nodes[0], "alice"), w.listen(nodes[1], "bob")
		w.meet(alice, bob)
		const spurts, each = 40, 6 * time.Second
		pauses, worst := 0, 0.0
		rate := w.rate(nodes[0], nodes[1], func() {
			for i := range byte(spurts) {
				id := ID{1, i}
				sent := alice.speaking(id, 0, each)
				worst = max(worst, w.rate(nodes[0], nodes[1], func() { sent() }))
				defer func() { // the next follows at once
					bob.got(id, sent())
					_, n := bob.pauses(id)
					pauses += n
				}()
			}
		})
		t.Logf("%.0f bit/s, in the worst spurt %.0f; %d pauses in %v", rate, worst, pauses, spurts*each)
		if rate > Budget || pauses > spurts/3 {
			t.Error("that is too much")
		}
	})
}

func TestWhoComesLateHearsTheStart(t *testing.T) {
	for name, shape := range map[string]cascadetest.Shape{"lan": lan, "radio": radio, "satellite": {Rate: 256_000, Delay: radio.Delay, Loss: radio.Loss}} {
		t.Run(name, func(t *testing.T) {
			bubble(t, three, func(w *world) {
				nodes := w.row(2, shape)
				alice, id := w.listen(nodes[0], "alice"), ID{1}
				sent := alice.speaking(id, 0, 20*time.Second)
				time.Sleep(6 * time.Second)
				bob, carol := w.listen(nodes[0], "bob"), w.listen(nodes[1], "carol")
				w.meet(alice, bob, carol)
				rate := w.rate(nodes[0], nodes[1], func() { carol.got(id, sent()) })
				bob.got(id, sent())
				_, pauses := carol.pauses(id)
				t.Logf("%.0f bit/s, the start after %v, %d pauses", rate, carol.await("packet", id).at.Sub(bob.await("packet", id).at), pauses)
				if shape == radio && rate > Budget*1.05 || pauses > 1 {
					t.Error("that is too much")
				}
			})
		})
	}
}

func TestAShortCutIsRepaired(t *testing.T) {
	bubble(t, three, func(w *world) {
		nodes, alice, _, carol := w.trio(lan)
		id := ID{1}
		sent := alice.speaking(id, 0, 15*time.Second)
		time.Sleep(2 * time.Second)
		w.Cut(nodes[1].Bus, nodes[2].Bus)
		w.meet(carol)
		time.Sleep(4 * time.Second)
		w.Link(nodes[1].Bus, nodes[2].Bus, lan)
		carol.got(id, sent())
	})
}

// The other nodes may never learn that its node had left the topic.
func TestAPageThatIsBackAtOnceMeetsAllAgain(t *testing.T) {
	for _, away := range []time.Duration{0, 250 * time.Millisecond, 2 * time.Second} {
		bubble(t, three, func(w *world) {
			nodes, alice, bob, carol := w.trio(lan)
			time.Sleep(10 * time.Second)
			for i, p := range []**page{&alice, &bob} {
				(*p).Leave(ErrAgain)
				time.Sleep(away)
				*p = w.listen(nodes[i], three[i])
				time.Sleep(5 * time.Second)
				w.meet(alice, bob, carol)
				carol.got(ID{1, byte(i)}, (*p).speak(ID{1, byte(i)}, 0, time.Second))
			}
		})
	}
}

func TestWhoIsCutOffIsNotAmongThoseWhoHeard(t *testing.T) {
	bubble(t, three, func(w *world) {
		nodes, alice, bob, carol := w.trio(lan)
		id := ID{1}
		sent := alice.speaking(id, 0, 3*time.Second)
		time.Sleep(2500 * time.Millisecond)
		w.Kill(nodes[2].Bus)
		bob.got(id, sent())
		time.Sleep(time.Minute)
		if heard := alice.all("heard", id); len(heard) != 1 || heard[0].Users[0] != bob.User || len(carol.all("end", id)) > 0 {
			t.Errorf("%d nodes have heard, or carol has the end", len(heard))
		}
	})
}

func TestTheFloorIsBusyButForAnAlert(t *testing.T) {
	bubble(t, three, func(w *world) {
		nodes, alice, bob, carol := w.trio(radio)
		beside := w.listen(nodes[2], "bob")
		routine, refused, immediate, flash := ID{9}, ID{1}, ID{8}, ID{7}
		sent := alice.speaking(routine, 0, time.Minute)
		bob.await("floor", routine)
		bob.Press(refused, 0)
		bob.await("busy", refused)
		carol.await("floor", routine)
		second := carol.speaking(immediate, 2, time.Minute)
		alice.await("lost", routine)
		time.Sleep(time.Second)
		third := beside.speak(flash, 3, 2*time.Second)
		carol.await("lost", immediate)
		bob.got(routine, sent())
		alice.got(immediate, second())
		alice.got(flash, third)
		if bob.await("end", routine).Whole || !alice.await("end", flash).Whole {
			t.Error("a spurt that was cut counts as whole, or the other way round")
		}
	})
}

func TestEachSideOfASplitSpeaksAndTheLowerIDStays(t *testing.T) {
	bubble(t, three, func(w *world) {
		nodes, alice, bob, carol := w.trio(lan)
		first, second := ID{9}, ID{1}
		loser := alice.speaking(first, 0, time.Minute)
		carol.await("floor", first)
		w.Cut(nodes[1].Bus, nodes[2].Bus)
		time.Sleep(floor.Lease + time.Second)
		winner := carol.speaking(second, 0, 10*time.Second)
		carol.await("granted", second)
		time.Sleep(2 * time.Second)
		w.Link(nodes[1].Bus, nodes[2].Bus, lan)
		alice.await("lost", first)
		bob.got(first, loser())
		bob.got(second, winner())
		if len(carol.all("lost", second)) > 0 {
			t.Error("both have lost")
		}
	})
}

func TestALinkTooThinForAVoiceIsLeftToMemos(t *testing.T) {
	bubble(t, three, func(w *world) {
		nodes := w.row(3, lan)
		w.Cut(nodes[1].Bus, nodes[2].Bus)
		w.Link(nodes[1].Bus, nodes[2].Bus, cascadetest.Shape{Rate: 9600, Delay: 150 * time.Millisecond})
		alice, bob, _ := w.listen(nodes[0], "alice"), w.listen(nodes[1], "bob"), w.listen(nodes[2], "carol")
		time.Sleep(20 * time.Second)
		w.meet(alice, bob)
		if rate := w.rate(nodes[1], nodes[2], func() { bob.got(ID{1}, alice.speak(ID{1}, 0, 10*time.Second)) }); rate > 100 {
			t.Errorf("it has carried %.0f bit/s", rate)
		}
	})
}

// silenced fails the test if a page that is out reaches one that is in, or hears of it.
func silenced(in, out *page) {
	w := in.w
	w.Helper()
	sent := out.speaking(ID{2}, 3, 3*time.Second)
	out.Hand([]Box{{in.Page.Page, []byte{1}}})
	time.Sleep(time.Second)
	own := in.speaking(ID{3}, 0, time.Second)
	in.Hand([]Box{{out.Page.Page, []byte{1}}})
	if sent(); len(own()) == 0 {
		w.Error("who is out holds the floor")
	}
	if n := len(in.all("packet", ID{2})) + len(in.all("box", ID{})) + len(out.all("box", ID{})); n > 0 || in.listeners() != 1 {
		w.Errorf("%d packets and boxes have passed, and %d listen", n, in.listeners())
	}
}

func TestOnlyMembersAreOnTheNet(t *testing.T) {
	cases := map[string]func(w *world, alice *page, nodes []*Station) *page{
		"removed, at a node that does not know": func(w *world, alice *page, nodes []*Station) *page {
			bob := w.listen(nodes[1], "bob")
			w.meet(alice, bob)
			alice.See(w.members[:1])
			return bob
		},
		"barred": func(w *world, alice *page, nodes []*Station) *page {
			alice.See([]Member{w.members[0], {User: userOf("bob"), Speaks: true, Barred: true}})
			return w.listen(nodes[1], "bob")
		},
		"revoked": func(w *world, alice *page, nodes []*Station) *page {
			bob := w.listen(nodes[1], "bob")
			w.meet(alice, bob)
			w.mu.Lock()
			delete(w.devices, bob.User)
			w.mu.Unlock()
			alice.See(w.members)
			return bob
		},
		"under a member's name, without the device": func(w *world, _ *page, nodes []*Station) *page {
			e := w.entry("bob")
			e.Notary = notary{w, e.User, w.key()}
			return w.enter(nodes[1], e)
		},
	}
	for name, putOut := range cases {
		t.Run(name, func(t *testing.T) {
			bubble(t, three, func(w *world) {
				nodes := w.row(2, lan)
				alice := w.listen(nodes[0], "alice")
				out := putOut(w, alice, nodes)
				time.Sleep(5 * time.Second)
				silenced(alice, out)
			})
		})
	}
}

func TestAPageThatLearnsOfItsRemovalIsOutAtOnce(t *testing.T) {
	bubble(t, three, func(w *world) {
		nodes, alice, bob, carol := w.trio(lan)
		sent := carol.speaking(ID{1}, 0, 2*time.Second)
		bob.await("packet", ID{1})
		carol.See(w.members[:2])
		w.meet(alice, bob)
		if sent(); !errors.Is(carol.Err(), ErrOutside) || len(bob.all("packet", ID{1})) > 2 {
			t.Errorf("she is out for %v, after %d packets", carol.Err(), len(bob.all("packet", ID{1})))
		}
		if _, err := nodes[0].Join(w.entry("dave")); !errors.Is(err, ErrOutside) {
			t.Errorf("a stranger: %v", err)
		}
	})
}

func TestWhoMayNotWriteOnlyListens(t *testing.T) {
	bubble(t, three[:2], func(w *world) {
		all := slices.Clone(w.members)
		w.members[1].Speaks = false
		nodes := w.row(2, lan)
		alice, bob := w.listen(nodes[0], "alice"), w.listen(nodes[1], "bob")
		w.meet(alice, bob)
		bob.Press(ID{1}, 3)
		bob.await("busy", ID{1})
		bob.got(ID{2}, alice.speak(ID{2}, 0, time.Second))
		bob.See(all)
		if bob.speak(ID{3}, 3, time.Second); len(alice.all("start", ID{3}))+len(alice.all("floor", ID{3})) > 0 {
			t.Error("his own node's leave is enough")
		}
	})
}

func TestANodeBetweenReadsNoWordAndMakesNone(t *testing.T) {
	bubble(t, three[:2], func(w *world) {
		nodes := w.row(3, lan)
		var mu sync.Mutex
		var seen [][]byte
		tap, err := nodes[1].Bus.Join(cascade.TopicOf("ptt", convoy.ID[:]), cascade.Handler{Frame: func(f cascade.Frame) {
			mu.Lock()
			defer mu.Unlock()
			seen = append(seen, f.Data)
		}})
		if err != nil {
			t.Fatal(err)
		}
		defer tap.Leave()
		alice, bob := w.listen(nodes[0], "alice"), w.listen(nodes[2], "bob")
		w.meet(alice, bob)
		bob.got(ID{1}, alice.speak(ID{1}, 0, time.Second))
		mu.Lock()
		defer mu.Unlock()
		if all := slices.Concat(seen...); len(seen) < 16 || bytes.Contains(all, alice.User[:5]) || bytes.Contains(all, alice.Key) || bytes.Contains(all, alice.Page.Page[:]) {
			t.Errorf("it has seen %d frames, or who listens", len(seen))
		}
		c, _ := newCover(convoy)
		sealed, _ := c.seal(nodes[1].Key, controlMessage{Kind: kindHeard})
		_, asItself := c.open(nodes[1].Bus.Self(), sealed)
		if _, asAnother := c.open(nodes[2].Bus.Self(), sealed); asAnother || !asItself {
			t.Error("a node that knows the group speaks in another's name, or not in its own")
		}
	})
}

func TestLimits(t *testing.T) {
	bubble(t, three, func(w *world) {
		nodes, alice, bob, carol := w.trio(lan)
		began := time.Now()
		alice.speak(ID{1}, 0, 2*MaxSpurt)
		if d := alice.await("lost", ID{1}).at.Sub(began); d < MaxSpurt || d > MaxSpurt+2*early {
			t.Errorf("a key that sticks has the floor for %v", d)
		}
		alice.Press(ID{2}, 0)
		alice.await("lost", ID{2}) // she says nothing
		alice.Press(ID{3}, 0)
		for range 100 {
			alice.Speak(make([]byte, FrameBytes+sealing))
		}
		if bob.await("end", ID{3}); len(bob.all("packet", ID{3})) > int(early/Frame) {
			t.Error("a page sends faster than anybody speaks")
		}
		bob.Speak(make([]byte, maxPacket+1))
		carol.Press(ID{4}, maxPrecedence+1)
		if !errors.Is(bob.Err(), ErrInvalid) || !errors.Is(carol.Err(), ErrInvalid) {
			t.Errorf("a large packet: %v; a high precedence: %v", bob.Err(), carol.Err())
		}
		crowd := []*page{alice}
		for range MaxPages {
			crowd = append(crowd, w.listen(nodes[2], "carol"))
		}
		if _, err := nodes[2].Join(w.entry("carol")); !errors.Is(err, ErrFull) {
			t.Errorf("one more: %v", err)
		}
		w.meet(crowd...)
	})
}

func FuzzWire(f *testing.F) {
	claim, _ := identity.Marshal(controlMessage{Kind: kindClaim, Spurt: ID{1}, Count: 7, Boxes: []Box{{ID{2}, []byte{1}}}})
	f.Add(claim)
	f.Add(datagram{true, 5, 300, []byte{3}}.encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		if d, ok := parseDatagram(b); ok && !bytes.Equal(d.encode(), b) {
			t.Errorf("%x is written as %x", b, d.encode())
		}
		if w, ok := parseMessage(b); ok {
			again, err := identity.Marshal(w)
			if _, ok := parseMessage(again); err != nil || !ok {
				t.Errorf("%+v does not come back: %v", w, err)
			}
		}
	})
}
