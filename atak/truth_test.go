package atak

import (
	"bytes"
	"fmt"
	"net"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"outrider/atak/cot"
	"outrider/atak/tak"
)

// team is a chat of the device as ATAK writes it to a group: once for each
// member, with all of them in it and one address.
func (d *device) team(id, room, parent, to string, members ...PersonID) cot.Event {
	group := cot.E("chatgrp", "uid0", d.uid, "id", room+"-1")
	for i, m := range members {
		group.Attrs = append(group.Attrs, cot.Attr{Name: fmt.Sprint("uid", i+1), Value: uidOf(m)})
	}
	e := made("GeoChat."+d.uid+"."+room+"."+id, "b-t-f", "h-g-i-g-o", 24*time.Hour,
		cot.E("__chat", "parent", parent, "groupOwner", "true", "messageId", id, "chatroom", room, "id", room+"-1", "senderCallsign", d.callsign).With(group),
		cot.E("link", "uid", d.uid, "type", "a-f-G-U-C", "relation", "p-p"), cot.E("marti").With(cot.E("dest", "callsign", to)))
	r := cot.E("remarks", "source", "BAO.F.ATAK."+d.uid)
	r.Text = "to the ford"
	e.Detail = append(e.Detail, r)
	return e
}

func isChat(e cot.Event) bool { return e.Type == "b-t-f" }

// L03: a chat for a group reaches nobody as a private one, whoever is a member
// and however few they are. If it is not carried, its sender is told once for each time.
func TestL03GroupChatReachesNobodyPrivately(t *testing.T) {
	nodes := world(t, "alpha", "bravo", "carol")
	a, b, c := nodes[0].device("ANDROID-aa", "alpha"), nodes[1].device("ANDROID-bb", "bravo"), nodes[2].device("ANDROID-cc", "carol")
	bravo, carol := nodes[1].user.self.ID, nodes[2].user.self.ID
	foreign := a.team("foreign", "bravo", "UserGroups", "bravo", bravo)
	set(foreign.Find("__chat"), "groupOwner", "false")
	for id, c := range map[string]struct {
		why  string
		said []cot.Event
	}{
		"role":    {"roles and channels", []cot.Event{a.team("role", "HQ", "RootContactGroup", "bravo", bravo, carol), a.team("role", "HQ", "RootContactGroup", "carol", bravo, carol)}},
		"team":    {"you are in no room called", []cot.Event{a.team("team", "Cyan", "TeamGroups", "bravo", bravo)}},
		"foreign": {"made on another device", []cot.Event{foreign}},
		"nested":  {"roles and channels", []cot.Event{a.team("nested", "first", "patrol-1", "carol", carol)}},
	} {
		for range 2 { // sent again it is said again
			for _, e := range c.said {
				a.send(e)
			}
			a.waitText(c.why)
			a.quiet(id+": a second word, or a receipt", func(e cot.Event) bool { return isChat(e) || e.Type == "b-t-f-d" })
		}
	}
	two := a.chat(bravo, "x", "for whom?")
	two.Detail = append(two.Detail, cot.E("marti").With(cot.E("dest", "callsign", "carol")))
	a.send(two)
	a.waitText("two different people")
	b.quiet("a group's chat", isChat)
	c.quiet("a group's chat", isChat)
	byName := a.chat("x", "y", "by callsign alone") // as clients do that know no uid of ours
	byName.Find("__chat").Attrs[4], byName.Find("__chat").Children = cot.Attr{Name: "id", Value: "bravo"}, nil
	byName.Detail = append(byName.Detail, cot.E("marti").With(cot.E("dest", "callsign", "bravo")))
	a.send(byName)
	b.waitText("by callsign alone")
	a.send(a.team("named", "bravo", "UserGroups", "bravo", bravo)) // a group of one, with that one's name
	if chat := new(b.waitText("to the ford")).Find("__chat"); chat.Attr("parent") != "UserGroups" {
		t.Errorf("a group's chat came as %+v", chat)
	}
}

// thing is something on the map that is not the device.
func thing(uid, kind, callsign string, detail ...cot.Element) cot.Event {
	e := made(uid, kind, "h-g-i-g-o", time.Hour, append(detail, cot.E("contact", "callsign", callsign))...)
	e.Point = cot.Point{Lat: 61.5, Lon: 11.5, HAE: cot.Unknown, CE: cot.Unknown, LE: cot.Unknown}
	return e
}

// L03: only the device itself becomes its user, whatever it speaks of first.
func TestL03OnlyTheDeviceIsAPerson(t *testing.T) {
	nodes := world(t, "alpha", "bravo")
	alpha := uidOf(nodes[0].user.self.ID)
	b := nodes[1].device("ANDROID-bb", "bravo")
	for name, first := range map[string]cot.Event{
		"a marker":    thing("marker-1", "a-h-G", "ENEMY TANK", cot.E("link", "uid", "ANDROID-aa", "type", "a-f-G-U-C", "relation", "p-p"), cot.E("archive")),
		"a friend":    thing("marker-2", "a-f-G-U-C", "OTHERS", cot.E("link", "uid", "ANDROID-aa", "type", "a-f-G-U-C", "relation", "p-p")),
		"a feed":      thing("ICAO-3C6444", "a-n-A-C-F", "DLH123", cot.E("track", "course", "90", "speed", "200")),
		"a drone":     thing("UAS-1", "a-f-A-M-H-Q", "EYE", cot.E("contact", "callsign", "EYE", "endpoint", viaServer)),
		"a neighbour": thing("ANDROID-zz", "a-f-G-U-C", "ZULU", cot.E("takv", "platform", "ATAK-CIV")), // relayed by a gateway, and the ping tells
	} {
		cert, _ := nodes[0].enrol()
		a := nodes[0].connect("ANDROID-aa", "alpha", cert)
		if name == "a neighbour" {
			a.quiet("anything", func(cot.Event) bool { return false })
		}
		a.send(first)
		a.here(59.1, 10.1)
		a.send(a.chat(nodes[1].user.self.ID, name, name))
		b.waitText(name)
		e := b.wait("alpha", func(e cot.Event) bool { return isAt(e, alpha) })
		if e.Callsign() != "alpha" || e.Point.Lat != 59.1 {
			t.Errorf("after %s alpha is shown as %s at %v", name, e.Callsign(), e.Point.Lat)
		}
		a.conn.Close()
		nodes[0].eventually("the client to leave", func(st Stats) bool { return st.Clients == 0 })
	}
	b.quiet("a thing as a person", func(e cot.Event) bool { return e.UID == alpha && e.Point.Lat == 61.5 })
}

// L03: a device that tells no position gets its texts: those that waited and new
// ones, once it has said anything of itself, and after a while even if it never does.
func TestL03DeviceWithoutPositionGetsItsChat(t *testing.T) {
	nodes := world(t, "alpha", "bravo")
	a := nodes[0].device("ANDROID-aa", "alpha")
	bravo := nodes[1].user.self.ID
	a.send(a.chat(bravo, "1", "from before"))
	a.waitType("b-t-f-d")
	for name, speak := range map[string]func(d *device){
		"a ping": func(d *device) { d.send(made(d.uid+"-ping", "t-x-c-t", "m-g", 10*time.Second)) },
		"a chat": func(d *device) { d.send(d.chat(nodes[0].user.self.ID, "2", "write back")) },
		"a login": func(d *device) {
			d.raw([]byte(`<auth><cot username="b" password="x" uid="` + d.uid + `"/></auth>`))
		},
	} {
		cert, _ := nodes[1].enrol()
		b := nodes[1].connect("ANDROID-"+name[2:], "bravo", cert)
		b.waitType("t-x-takp-v")
		speak(b)
		if e := b.waitText("from before"); e.Find("__chat").Attr("id") != b.uid {
			t.Errorf("after %s it is for %q", name, e.Find("__chat").Attr("id"))
		}
		a.send(a.chat(bravo, name, "new after "+name))
		b.waitText("new after " + name)
	}

	cert, _ := nodes[1].enrol()
	mute := nodes[1].connect("", "", cert)
	mute.waitType("t-x-takp-v")
	nodes[1].eventually("all to be there", func(st Stats) bool { return st.Clients == 4 })
	nodes[1].srv.mu.Lock()
	session := nodes[1].srv.sessions[bravo]
	nodes[1].srv.mu.Unlock()
	waits := func(back time.Duration) (it *client) {
		for _, c := range session.clients.all() {
			c.mu.Lock()
			if c.uid == "" && !c.hushed.IsZero() {
				it, c.hushed = c, c.hushed.Add(-back)
			}
			c.mu.Unlock()
		}
		return it
	}
	nodes[1].eventually("the mute one to be waited for", func(Stats) bool { return waits(0) != nil })
	a.here(7, 8)
	a.send(a.chat(bravo, "3", "and this"))
	nodes[1].eventually("a position to be held back", func(Stats) bool {
		c := waits(0)
		c.mu.Lock()
		defer c.mu.Unlock()
		return c.missed
	})
	waits(hushTime)
	mute.waitText("and this")
	mute.wait("what was held back", func(e cot.Event) bool { return e.Point.Lat == 7 })
}

// L03: a client is told each time that something is not carried.
func TestL03EachCallIsAnswered(t *testing.T) {
	nodes := world(t, "alpha", "bravo")
	a := nodes[0].device("ANDROID-aa", "alpha")
	nodes[1].device("ANDROID-bb", "bravo").wait("alpha", func(e cot.Event) bool { return isAt(e, uidOf(a.user.self.ID)) })
	said := func(e cot.Event) bool { return isChat(e) }
	for range 2 {
		a.send(thing("task", "t-k", "S.1"))
		a.waitText("are not carried")
	}
	a.quiet("a third word", said)
	a.mesh.mu.Lock()
	a.user.fail = &Forbidden{"the policy forbids it"}
	a.mesh.mu.Unlock()
	for _, kind := range []string{"b-a-o-tbl", "b-a-o-tbl", "b-a-g", "b-r-f-h-c"} {
		a.send(thing("ANDROID-aa-9-1-1", kind, "alpha-Alert"))
		a.waitText("NOBODY WAS ALERTED")
	}
	a.send(thing("ANDROID-aa-9-1-1", "b-a-o-can", "alpha-Alert"))
	a.waitText("THE ALERT IS NOT CANCELLED")
	for range 2 {
		a.send(thing("marker", "b-m-p-s-m", "S.1", cot.E("marti").With(cot.E("dest", "callsign", "bravo"))))
		a.waitText("S.1 was not sent")
	}
	broken := []byte(`<event uid="GeoChat.x" type="b-t-f" how="h"><point lat="none" lon="0"/></event>`)
	for range 2 {
		a.raw(broken)
		a.waitText("was refused and not sent")
	}
	a.raw(fmt.Appendf(nil, `<event uid="big">%s</event>`, bytes.Repeat([]byte("x"), tak.MaxMessage)))
	a.waitText("more than 1 MiB")
	for range 2 {
		a.raw(bytes.Replace(broken, []byte("b-t-f"), []byte("a-f-G"), 1))
		a.waitText("was refused and not sent")
	}
	a.quiet("a word too many", said)
}

// A device that comes back by another way replaces its silent streams; a user is
// given back soon after the last one has gone, and receipts find the next.
func TestL03DevicesComeAndGo(t *testing.T) {
	nodes := world(t, "alpha", "bravo")
	cert, _ := nodes[0].enrol()
	for i := range MaxUserClients {
		nodes[0].connect("ANDROID-aa", "alpha", cert)
		nodes[0].eventually("it to be there", func(st Stats) bool { return st.Clients == i+1 })
	}
	nodes[0].srv.mu.Lock()
	session := nodes[0].srv.sessions[nodes[0].user.self.ID]
	nodes[0].srv.mu.Unlock()
	for _, c := range session.clients.all() {
		c.mu.Lock()
		c.heard = c.heard.Add(-silentTime)
		c.mu.Unlock()
	}
	a := nodes[0].connect("ANDROID-aa", "alpha", cert)
	a.quiet("an end", func(cot.Event) bool { return false })
	a.mesh.setCut(true)
	a.send(a.chat(nodes[1].user.self.ID, "7d3c", "under way"))
	a.quiet("a receipt", func(e cot.Event) bool { return e.Type == "b-t-f-d" })
	for _, c := range session.clients.all() {
		c.conn.Close()
	}
	nodes[0].eventually("the user to be given back", func(st Stats) bool { return st.Users == 0 })
	again := nodes[0].device("ANDROID-aa", "alpha")
	again.quiet("anything", func(cot.Event) bool { return false })
	a.mesh.setCut(false)
	if r := again.waitType("b-t-f-d"); r.UID != "7d3c" {
		t.Errorf("%s", r.XML())
	}
}

// What a device that is lost has not taken ends its connection soon.
func TestL03LostDevicesAreNoticed(t *testing.T) {
	l, err := listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	far, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer far.Close()
	near, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer near.Close()
	raw, err := near.(*net.TCPConn).SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	err = raw.Control(func(fd uintptr) {
		if ms, err := unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT); err != nil || ms != int(deafTime.Milliseconds()) {
			t.Errorf("a connection waits %d ms, %v", ms, err)
		}
	})
	if err != nil {
		t.Error(err)
	}
}
