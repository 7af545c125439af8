package hq

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"outrider/atak/cot"
	"outrider/atak/stream"
)

func deliver(m *Message) { m.Delivered = true }

func trackOf(who party, lat float64) cot.Event {
	e := stream.Now(who.UID, "a-f-G-U-C", time.Minute, cot.E("contact", "callsign", command.Callsign))
	e.Point.Lat = lat
	return e
}

func TestEachMemberGetsTheirOwnChatAndObjects(t *testing.T) {
	onEachServer(t, func(t *testing.T, n *fakeNode, hq *device) {
		expect(t, n.lines(), 2, "contacts [COMMAND]")
		for range 2 {
			hq.send(chatEvent(command, alice, "1", "for alice", time.Now()))
			hq.send(chatEvent(command, bob, "2", "for bob", time.Now()))
		}
		hq.send(stream.Now("private", "u-d-f", time.Hour, dest(bob)))
		hq.send(stream.Now("public", "u-d-f", time.Hour))
		hq.send(stream.Say(command.UID, command.Callsign, "3", "to all"))
		hq.stay(moment)
		expect(t, n.lines(), 2, "[COMMAND] ")
		expect(t, n.lines(), 1, alice.UID, "[COMMAND] for alice")
		expect(t, n.lines(), 1, bob.UID, "[COMMAND] for bob")
		expect(t, n.lines(), 1, "object")
		expect(t, n.lines(), 1, bob.UID, "object private")
		expect(t, hq.lines(), 0, "__chatreceipt")

		n.stop()
		n.change("for alice", deliver)
		n.start(t)
		hq.stay(2 * time.Minute)
		expect(t, hq.lines(), 1, typeDelivered, `messageId="1"`)
		n.change("for alice", func(m *Message) { m.Read = true })
		n.change("for bob", func(m *Message) { m.Failed = "expired" })
		hq.stay(2 * time.Minute)
		expect(t, hq.lines(), 1, typeRead)
		expect(t, hq.lines(), 1, "was not delivered", bob.UID)
		expect(t, n.lines(), 2, "[COMMAND] ")
	})
}

func TestATextWaitsForItsContactAndItsReceipt(t *testing.T) {
	onEachServer(t, func(t *testing.T, n *fakeNode, hq *device) {
		hq.Close()
		synctest.Wait()
		n.receive(Message{ID: "1", Peer: alice.UID, Text: "[command] first"})
		n.receive(Message{ID: "2", Peer: alice.UID, Text: "[COMMAND] recalled"})
		n.receive(Message{ID: "3", Peer: alice.UID, Text: "[COMMAND] expired", Expires: time.Now().Add(time.Minute)})
		time.Sleep(time.Minute) // virtual time: the third message expires
		n.change("expired", func(m *Message) { m.Text = "" })
		time.Sleep(time.Minute) // virtual time: the others outlast textRetry while their contact is away
		n.stop()
		n.start(t)
		n.change("recalled", func(m *Message) { m.Text = "" })
		hq = newCommand(t, n.server)
		expect(t, hq.lines(), 1, "<__chat")
		expect(t, n.lines(), 1, "has expired")
		expect(t, n.lines(), 0, "confirm 1")

		hq.send(receiptEvent(typeDelivered, command, alice, digest("1")))
		hq.stay(moment)
		n.stop()
		n.start(t)
		hq.stay(2 * time.Minute)
		hq.send(receiptEvent(typeRead, command, alice, digest("1")))
		hq.stay(moment)
		expect(t, hq.lines(), 1, ">first<")
		expect(t, n.lines(), 1, "confirm 1 false")
		expect(t, n.lines(), 1, "confirm 1 true")

		n.receive(Message{ID: "4", Peer: alice.UID, Text: "[COMMAND] unanswered"})
		hq.stay(5 * time.Minute)
		expect(t, hq.lines(), maxAttempts, "unanswered", digest("4"))
		expect(t, n.lines(), 1, "has not confirmed")
	})
}

func TestOnlyInformedMembersDataLeaves(t *testing.T) {
	onEachServer(t, func(t *testing.T, n *fakeNode, hq *device) {
		carol := party{"OUTRIDER-c", "carol"}
		n.Moved(trackOf(alice, 11))
		n.Moved(trackOf(carol, 11))
		n.receive(Message{ID: "1", Peer: carol.UID, Text: "[COMMAND] secret"})
		n.receive(Message{ID: "2", Peer: alice.UID, Text: "secret"})
		n.receive(Message{ID: "3", Peer: alice.UID, Text: "[nobody] secret"})
		hq.stay(moment)
		n.change(notice, deliver)
		n.Moved(trackOf(alice, 22))
		hq.stay(moment)
		expect(t, hq.lines(), 1, `lat="22`, `callsign="alice"`)

		unlock := n.lock()
		n.members = nil
		unlock()
		n.Moved(trackOf(alice, 11))
		n.receive(Message{ID: "4", Peer: alice.UID, Text: "[COMMAND] secret"})
		hq.stay(moment)
		if got := n.server.Callsigns(); slices.Contains(got, alice.Callsign) || slices.Contains(got, bob.Callsign) {
			t.Errorf("the server has connections of %q, want none of a former member", got)
		}
		expect(t, n.lines(), 4, "was not forwarded")
		for _, secret := range []string{`lat="11`, "secret", carol.UID} {
			expect(t, hq.lines(), 0, secret)
		}
	})
}

func TestATextThatHasLeftIsNotCalledUnsent(t *testing.T) {
	for restart, want := range map[bool]string{false: "was sent to the server", true: "may have reached the server"} {
		onEachServer(t, func(t *testing.T, n *fakeNode, hq *device) {
			n.receive(Message{ID: "1", Peer: alice.UID, Text: "[COMMAND] unanswered"})
			hq.stay(moment)
			expect(t, hq.lines(), 1, "unanswered", digest("1"))
			if restart {
				n.stop()
			}
			unlock := n.lock()
			n.members = nil
			unlock()
			if restart {
				n.start(t)
			}
			hq.stay(time.Minute)
			expect(t, n.lines(), 1, want)
			expect(t, n.lines(), 0, "was not forwarded")
		})
	}
}

func TestAnEditedTextThatHasLeftIsNotCalledUnsent(t *testing.T) {
	onEachServer(t, func(t *testing.T, n *fakeNode, hq *device) {
		n.receive(Message{ID: "1", Peer: alice.UID, Text: "[COMMAND] unanswered"})
		hq.stay(moment)
		expect(t, hq.lines(), 1, "unanswered", digest("1"))
		n.change("unanswered", func(m *Message) { m.Text, m.Version = "[NOBODY] edited", "2" })
		hq.stay(time.Minute)
		expect(t, n.lines(), 1, "may have reached the server")
		expect(t, n.lines(), 0, "was not forwarded")
	})
}

func TestEachEndOfAMessageSaysWhetherItHasLeft(t *testing.T) {
	edit := func(text string) func(*Message) {
		return func(m *Message) { m.Text, m.Version, m.Edited = text, "2", true }
	}
	for name, c := range map[string]struct {
		file, confirmed bool
		lifetime        time.Duration
		change          func(*Message)
		want            string
	}{
		"a recall":                  {change: func(m *Message) { m.Text = "" }, want: "was sent to the server"},
		"an expiry":                 {lifetime: 2 * moment, change: func(m *Message) { m.Text = "" }, want: "was sent to the server"},
		"an edit without address":   {change: edit("edited"), want: "may have reached the server"},
		"an edit after the receipt": {confirmed: true, change: edit("[NOBODY] edited"), want: "may have reached the server"},
		"a file that is withheld":   {file: true, change: func(m *Message) { m.Failed = "files are off" }, want: "may have reached the server"},
	} {
		t.Run(name, func(t *testing.T) {
			onEachServer(t, func(t *testing.T, n *fakeNode, hq *device) {
				unlock := n.lock()
				n.noFiles = c.file // the upload begins, and fails
				unlock()
				m := Message{ID: "1", Peer: alice.UID, Text: "[COMMAND] first", File: c.file}
				if c.lifetime > 0 {
					m.Expires = time.Now().Add(c.lifetime)
				}
				n.receive(m)
				hq.stay(moment)
				if c.confirmed {
					hq.send(receiptEvent(typeDelivered, command, alice, digest("1")))
					hq.stay(moment)
				}
				n.change("first", c.change)
				hq.stay(time.Minute)
				expect(t, n.lines(), 1, c.want)
				expect(t, n.lines(), 0, "was not forwarded")
			})
		})
	}
}

func TestFilesWaitAndAreVerified(t *testing.T) {
	onEachServer(t, func(t *testing.T, n *fakeNode, hq *device) {
		for hash, body := range map[string]string{hashOf("orders"): "orders", hashOf("map"): "other bytes"} {
			upload(n.server, body+".zip", hash, body)
		}
		unlock := n.lock()
		n.noFiles = true
		unlock()
		for _, name := range []string{"orders", "map", "missing"} {
			hq.send(offerEvent(command, alice, name, share{Name: "../" + name + ".zip", Hash: hashOf(name)}))
		}
		n.receive(Message{ID: "photo", Peer: bob.UID, Text: "[COMMAND] photo.zip", File: true})
		hq.stay(moment)
		expect(t, []string{n.Status().Fault}, 1, "files wait")
		n.stop()
		n.noFiles = false
		n.start(t)
		hq.stay(2 * moment)
		expect(t, n.lines(), 1, alice.UID, ".zip")
		expect(t, n.lines(), 1, alice.UID, "[COMMAND] orders.zip orders")
		expect(t, hq.lines(), 2, `success="false"`)
		expect(t, hq.lines(), 0, `success="true"`)

		n.change("orders.zip", deliver)
		hq.send(ackEvent(command, bob, digest("photo"), share{}, "no space"))
		hq.stay(fileRetry)
		expect(t, hq.lines(), 1, `success="true"`)
		expect(t, hq.lines(), 2, typeOffer, `senderUrl="https://server.test:8443/Marti/`, `sha256="`+hashOf("photo"))
		expect(t, n.lines(), 0, "confirm photo")
		hq.send(ackEvent(command, bob, digest("photo"), share{}, ""))
		hq.stay(moment)
		expect(t, n.lines(), 1, "confirm photo true")
	})
}

func TestTwoGatewaysForwardEverythingOnce(t *testing.T) {
	onEachServer(t, func(t *testing.T, first *fakeNode, hq *device) {
		second := newNode(t, first.server, "mast")
		say := func(id string) {
			hq.send(chatEvent(command, alice, id, "direct "+id, time.Now()))
			hq.send(stream.Say(command.UID, command.Callsign, id, "all "+id))
			hq.stay(moment)
		}
		hq.stay(moment)
		say("1")
		expect(t, first.lines(), 1, "direct 1")

		first.Moved(trackOf(bob, 1)) // so bob stays with the first, which gets his receipts
		hq.stay(moment)
		second.receive(Message{ID: "m", Peer: bob.UID, Text: "[COMMAND] by the second"})
		hq.stay(moment)
		hq.send(receiptEvent(typeDelivered, command, bob, digest("m")))
		second.Moved(trackOf(alice, 1)) // only the second hears alice
		hq.stay(time.Minute)
		expect(t, hq.lines(), 1, "by the second")
		expect(t, second.lines(), 1, "confirm m")
		say("2")
		expect(t, second.lines(), 1, "direct 2")

		first.stop()
		say("3")
		hq.stay(peerTimeout)
		first.start(t)
		say("4")
		hq.stay(time.Minute)
		if got := [2]int{first.Status().Online, second.Status().Online}; got != [2]int{0, 2} {
			t.Errorf("members at each gateway = %v, want [0 2]", got)
		}
		for _, id := range []string{"1", "2", "3", "4"} {
			expect(t, slices.Concat(first.lines(), second.lines()), 1, "direct "+id)
			expect(t, slices.Concat(first.lines(), second.lines()), 1, "room all "+id)
		}
	})
}

func TestAnIdleGatewayWakesOnlyForItsDeadlines(t *testing.T) {
	onEachServer(t, func(t *testing.T, n *fakeNode, _ *device) {
		wantAtMost := func(perMinute int64) {
			t.Helper()
			time.Sleep(time.Minute) // virtual time: the last change settles
			n.wakeUps.Store(0)
			time.Sleep(10 * time.Minute) // virtual time: the span that is measured
			if got := n.wakeUps.Load() / 10; got > perMinute {
				t.Errorf("got %d wake-ups a minute, want at most %d", got, perMinute)
			}
		}
		wantAtMost(12) // six beacons, and the members' announcements with their echoes
		n.path.Cut()
		wantAtMost(1)
	})
}

func FuzzAddress(f *testing.F) {
	f.Add("A]\n[B/", "[x] text")
	f.Fuzz(func(t *testing.T, callsign, text string) {
		SplitAddress(text)
		label := Label(callsign)
		gotLabel, gotText, _ := SplitAddress(Address(label, text))
		if label != "" && text != "" && (gotLabel != label || gotText != text) {
			t.Errorf("got %q and %q, want %q and %q", gotLabel, gotText, label, text)
		}
	})
}

func FuzzServerEvents(f *testing.F) {
	beacon, _ := newElection("other").beacon()
	for _, e := range []cot.Event{beacon, chatEvent(command, alice, "1", "text", time.Now()), offerEvent(command, alice, "1", share{Name: `a\b`})} {
		f.Add(e.XML())
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		e, _ := cot.ParseXML(b)
		newElection("self").hear(&e)
		authorOf(&e)
		textFor(&e, alice)
		receiptOf(&e)
		if name := shareOf(&e).Name; len(name) > maxFileName {
			t.Errorf("a file name has %d bytes, want at most %d", len(name), maxFileName)
		}
	})
}
