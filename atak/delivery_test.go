package atak

import (
	"bytes"
	"crypto/tls"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"outrider/atak/cot"
)

// leave ends the stream in good order, and waits until the node has dealt with that.
func (d *device) leave() {
	d.t.Helper()
	d.done()
	clients := d.srv.Stats().Clients
	if err := d.conn.(*tls.Conn).CloseWrite(); err != nil {
		d.t.Fatal(err)
	}
	d.waitEnd()
	d.eventually("the client to be gone", func(st Stats) bool { return st.Clients < clients })
}

// back connects the same device again.
func (d *device) back() *device {
	d.t.Helper()
	again := d.connect(d.uid, d.callsign, d.cert)
	again.here(1, 2)
	again.done()
	return again
}

func (n *node) restart() { n.stop(); n.start() }

// post sends a message as the web app does.
func (n *node) post(to ConversationID, m Message) {
	n.t.Helper()
	if _, err := n.user.send(to, "", m, nil); err != nil {
		n.t.Fatal(err)
	}
}

func (d *device) accept(offer cot.Event) {
	d.send(made(newUID(), "b-f-t-a", "m-g", time.Minute, cot.E("ackresponse", "uid", offer.Find("ackrequest").Attr("uid"), "success", "true")))
}

func TestABacklogComesOnceWithUrgentAndPrivateFirst(t *testing.T) {
	n := world(t, "alpha", "bravo")
	b := n[1].device("ANDROID-bb", "bravo")
	room := b.make("Patrol", n[0].user.self.ID)
	b.waitText("In “Patrol”")
	b.leave()
	want := []string{"flash", "priority", "private"}
	for i := range maxBacklog + 10 {
		want = append(want, fmt.Sprint("talk ", i))
		n[0].post(room, Message{Kind: Text, Text: want[len(want)-1]})
	}
	n[0].post(b.user.self.In, Message{Kind: Text, Text: "private"})
	n[0].post(room, Message{Kind: Text, Text: "priority", Urgency: 1})
	n[0].post(room, Message{Kind: Text, Text: "flash", Urgency: 3})
	b.restart()
	b = b.back()
	for _, text := range want {
		if got := new(b.wait(text, isChat)).Find("remarks").Text; got != text {
			t.Fatalf("%q came in place of %q", got, text)
		}
	}
	b.leave()
	b.restart()
	n[0].post(room, Message{Kind: Text, Text: "last"})
	b = b.back()
	b.waitText("last")
	b.quiet("a repetition", isChat)
}

func TestWhatWasReadBeforeTheFirstDeviceIsNotOwed(t *testing.T) {
	n := world(t, "alpha", "bravo")
	for _, text := range []string{"read", "new"} {
		n[0].post(n[1].user.self.In, Message{Kind: Text, Text: text})
	}
	if err := n[1].user.Read(t.Context(), "in1"); err != nil {
		t.Fatal(err)
	}
	b := n[1].device("ANDROID-bb", "bravo")
	b.waitText("new")
	b.quiet("what was read", isChat)
}

// A step of somebody else's report arrives as read.
func TestTheFirstDeviceGetsTheStepsOfARecentReport(t *testing.T) {
	n := world(t, "alpha", "bravo")
	n[0].post(n[1].user.self.In, Message{Kind: Text, Text: "DONE", Step: true})
	if err := n[1].user.Read(t.Context(), "in1"); err != nil {
		t.Fatal(err)
	}
	n[1].device("ANDROID-bb", "bravo").waitText("DONE")
}

func TestFilesAreOfferedAFewAtATimeToEachDevice(t *testing.T) {
	n := world(t, "alpha", "bravo")
	const files = 2*offerWindow + 1
	for i := range files {
		data, _ := zipped(t, fmt.Sprint(i))
		if _, err := n[0].user.SendFile(t.Context(), n[1].user.self.In, fmt.Sprint(i, ".zip"), "", bytes.NewReader(data)); err != nil {
			t.Fatal(err)
		}
	}
	for _, uid := range []string{"ANDROID-phone", "ANDROID-tablet"} {
		b := n[1].device(uid, "bravo")
		for i := range files {
			e := b.waitType("b-f-t-r")
			if name := e.Find("fileshare").Attr("name"); name != fmt.Sprint(i) {
				t.Fatalf("file %s came as number %d", name, i)
			}
			if i < files-1 {
				b.accept(e)
			}
		}
		for range maxOffers - 1 {
			b.leave()
			b = b.back()
			if name := new(b.waitType("b-f-t-r")).Find("fileshare").Attr("name"); name != fmt.Sprint(files-1) {
				t.Fatalf("file %s came again", name)
			}
		}
		b.leave()
		b = b.back()
		b.waitText("has not confirmed")
		b.quiet("another offer", isOffer)
		b.leave()
	}
	o := newOffers(nil)
	for i := range files {
		o.add(Message{ID: MessageID(fmt.Sprint(i))})
		if _, ok, _ := o.next(); ok != (i < offerWindow) {
			t.Errorf("with %d unanswered offers, another: %t", i, ok)
		}
	}
}

func TestReceiptsWaitForTheirSenderAcrossARestart(t *testing.T) {
	n := world(t, "alpha", "bravo")
	forward := n[0].withClock()
	a := n[0].device("ANDROID-aa", "alpha")
	a.mesh.setCut(true)
	data, hash := zipped(t, "x")
	a.share(data, hash, "bravo")
	a.says(a.chat(n[1].user.self.ID, "7d3c", "under way"))
	forward(waitingTime)
	a.waitText("“ao” is stored on the node and waits for a link to bravo")
	a.leave()
	a.restart()
	a.mesh.setCut(false)
	a = a.back()
	if ack := new(a.waitType("b-f-t-a")).Find("ackresponse"); ack.Attr("uid") != "2f1c" || ack.Attr("success") != "true" || ack.Attr("sha256") != hash || ack.Attr("tag") != "ao" {
		t.Errorf("%+v", ack)
	}
	a.waitText("“ao” has reached bravo")
	a.wait("the tick", under("7d3c"))
	a.leave()
	a = a.back()
	a.send(a.chat(n[1].user.self.ID, "next", "more"))
	a.wait("the next tick", under("next"))
	a.quiet("a repetition", func(e cot.Event) bool { return strings.HasPrefix(e.Type, "b-") })
	if b, err := os.ReadFile(filepath.Join(a.cfg.Dir, "cursors", "id-alpha")); err != nil || bytes.Contains(b, []byte("bravo")) || bytes.Contains(b, []byte(a.uid)) {
		t.Errorf("the cursors are missing or readable: %v", err)
	}
}

func TestStoredObjectsComeAgainOnlyOnRequest(t *testing.T) {
	n := world(t, "alpha", "bravo")
	a, b := n[0].device("ANDROID-aa", "alpha"), n[1].device("ANDROID-bb", "bravo")
	a.says(thing("stored", "a-h-G", "1", cot.E("archive")), thing("moved", "a-h-G", "2", cot.E("archive")), thing("volatile", "a-h-G", "3"))
	b.wait("the last", under("volatile"))
	b.leave()
	a.says(thing("moved", "a-h-G", "4", cot.E("archive")))
	b = b.back()
	b.wait("what has changed", under("moved"))
	b.wait("what a client forgets", under("volatile"))
	b.quiet("what it has", under("stored"))
	b.http(b.cert, "GET", "/Marti/api/groups/all?sendLatestSA=true", "", nil)
	b.wait("all on request", under("stored"))
	b.leave()
	other := b.connect("ANDROID-b2", "bravo", b.cert)
	other.negotiate()
	other.here(1, 2)
	other.wait("all, at another device with that certificate", under("stored"))
}

func TestOwnDevicesAreContacts(t *testing.T) {
	n := world(t, "alpha", "bravo")
	phone, tablet := n[0].device("ANDROID-phone", "alpha"), n[0].device("ANDROID-tablet", "alpha")
	tablet.wait("the phone", under(phone.uid))
	contact := phone.wait("the tablet", under(tablet.uid))
	tablet.leave()
	data, hash := zipped(t, "x")
	phone.share(data, hash, contact.Callsign())
	phone.says(phone.in(rootFolder, tablet.uid, contact.Callsign(), "1", "note", contact.Callsign()), thing("mine", "a-h-G", "1", dest("callsign", contact.Callsign())))
	phone.restart()
	tablet = tablet.back()
	tablet.waitText("note")
	tablet.wait("the marker", under("mine"))
	if code, got, _ := tablet.http(tablet.cert, "GET", "/Marti/sync/content?hash="+new(tablet.waitType("b-f-t-r")).Find("fileshare").Attr("sha256"), "", nil); code != 200 || got != string(data) {
		t.Errorf("download: %d", code)
	}
	if list, _ := n[1].user.Unread(t.Context(), 1); len(list)+len(phone.carried()) > 0 {
		t.Error("something has entered the mesh")
	}
}

func TestPytaksGreetingGetsNoAnswer(t *testing.T) {
	a := world(t, "alpha")[0].device("ANDROID-aa", "alpha")
	a.send(made("takPing", deletion, "m-g", time.Minute))
	a.quiet("an answer", isChat)
}

func TestATeamsChatNeedsNoParent(t *testing.T) {
	s := newSection(t)
	s.a.send(s.a.in("", defaultTeam, defaultTeam, "1", "to the team", ""))
	s.b.waitText("to the team")
}

func TestABacklogIsBoundedInBytes(t *testing.T) {
	all := []Message{{Text: "first"}, {Text: "second"}, {Text: "third"}}
	d := delivery{maxText: 10, backlog: all}
	if d.trim(); len(d.backlog) != 2 || !d.more || all[2].Text != "" {
		t.Errorf("%d messages are kept, more: %v, still referenced: %q", len(d.backlog), d.more, all[2].Text)
	}
}

func TestAMailboxIsBoundedInBytes(t *testing.T) {
	m := newMailbox(10)
	for range 2 {
		for _, text := range []string{"first", "first", "second", "third"} {
			m.put(Message{ID: MessageID(text), Text: text})
		}
		if kept := m.take(); len(kept) != 2 || !m.incomplete.Swap(false) {
			t.Errorf("%d messages are kept, or no scan of the history is due", len(kept))
		}
	}
}
