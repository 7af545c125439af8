package atak

import (
	"strings"
	"testing"
	"time"

	"outrider/atak/cot"
)

// sectionWithUIDs has devices that have seen each other under their own uids.
func sectionWithUIDs(t *testing.T, bravo, carol string) section {
	n := world(t, "alpha", "bravo", "carol")
	n[0].mesh.uids = true
	s := section{t: t, a: n[0].device("ANDROID-aa", "RAVEN"), alpha: n[0].user.self.ID, bravo: n[1].user.self.ID, carol: n[2].user.self.ID}
	s.a.wait("carol before her first position", under(uidOf(s.carol)))
	s.b, s.c = n[1].device("ANDROID-bb", bravo), n[2].device("ANDROID-cc", carol)
	for _, d := range []*device{s.a, s.b, s.c} {
		for _, other := range []*device{s.a, s.b, s.c} {
			if other != d {
				d.passed = append(d.passed, d.wait(other.uid, under(other.uid)))
			}
		}
	}
	return s
}

const someUUID = "7d3c1a52-0b1e-4c7a-9f10-2a6b8c4d5e6f"

func TestContactsAndChatsKeepTheIDsThatMulticastCarries(t *testing.T) {
	s := sectionWithUIDs(t, "bravo", "carol")
	s.a.wait("carol's first contact to go", takesOff(uidOf(s.carol)))
	s.a.make(allChat, s.bravo, s.carol)
	line := s.a.in(rootFolder, allChat, allChat, someUUID, "to all", "")
	s.a.send(line)
	if e := s.c.waitText("to all"); e.UID != line.UID || e.Find("__chat").Attr("messageId") != someUUID || strings.Contains(string(e.XML()), uidPrefix) {
		t.Errorf("%s", e.XML())
	}
	s.c.send(made(someUUID, "b-t-f-r", "m-g", time.Hour))
	s.a.waitType("b-t-f-r")

	s.a.restart()
	a := s.a.back()
	a.send(a.in(rootFolder, s.c.uid, "carol", "1", "private", ""))
	s.c.waitText("private")
	if e := a.wait("the tick", under("1")); e.Find("link").Attr("uid") != s.c.uid || e.Find("__chatreceipt").Attr("id") != s.c.uid {
		t.Errorf("%s", e.XML())
	}
}

func TestReferencesSurviveTheMesh(t *testing.T) {
	s := sectionWithUIDs(t, "bravo", "carol")
	for _, end := range []string{s.b.uid, uidOf(s.bravo)} {
		s.a.send(thing("line-"+end, "u-rb-a", "R&B", cot.E("anchorUID", "value", s.a.uid), cot.E("rangeUID", "value", end)))
		for _, d := range []*device{s.b, s.c} {
			if e := d.wait("the line", under("line-"+end)); e.Find("anchorUID").Attr("value") != s.a.uid || e.Find("rangeUID").Attr("value") != s.b.uid {
				t.Errorf("%s gets %s", d.uid, e.XML())
			}
		}
	}
}

func TestNobodyTakesAnothersUIDOrMessageID(t *testing.T) {
	s := sectionWithUIDs(t, "bravo", "carol")
	s.b.says(thing(s.c.uid, "a-h-G", "fake", cot.E("archive")))
	if e := s.a.wait("the marker", func(e cot.Event) bool { return e.Callsign() == "fake" }); e.UID == s.c.uid {
		t.Error("a marker moves carol")
	}
	s.b.send(deletes(s.c.uid))
	s.a.wait("only the marker to go", takesOff(displacedPrefix+s.c.uid))

	s.a.make(allChat, s.bravo, s.carol)
	s.c.says(s.c.in(rootFolder, allChat, allChat, someUUID, "hold", ""))
	s.a.waitText("hold")
	s.b.send(s.b.in(rootFolder, allChat, allChat, someUUID, "advance", ""))
	for _, d := range []*device{s.a, s.c} {
		if d.chatWith("advance").Attr("messageId") == someUUID {
			t.Error("bravo overwrites carol's text")
		}
	}

	for i, uid := range []string{s.c.uid, s.a.uid, uidOf(s.carol), allChat} {
		lat := float64(40 + i)
		s.b.post(s.a.user.self.In, Message{Kind: Place, Position: Position{Lat: lat, UID: uid, Device: "0", Time: time.Now()}})
		if e := s.a.wait("bravo", func(e cot.Event) bool { return e.Point.Lat == lat }); e.UID != uidOf(s.bravo) {
			t.Errorf("claiming %s, bravo appears as %s", uid, e.UID)
		}
	}
	s.a.says(s.a.in(rootFolder, s.c.uid, "carol", "1", "for carol", "carol"))
	s.c.waitText("for carol")
	if got, _ := s.b.user.filter(func(m *fakeMessage) bool { return m.Text == "for carol" }); len(got) > 0 {
		t.Error("bravo has carol's text")
	}
}

func TestEqualCallsignsAreToldApart(t *testing.T) {
	s := sectionWithUIDs(t, "MEDIC", "MEDIC")
	for _, name := range []string{"MEDIC (bravo)", "MEDIC (carol)"} {
		s.a.wait(name, func(e cot.Event) bool { return e.Callsign() == name })
	}
	s.a.send(thing("1", "a-h-G", "1", dest("callsign", "MEDIC")))
	s.a.waitText("several people have that name")
	s.b.callsign = "MEDIC (carol)"
	s.b.here(9, 9)
	if e := s.a.wait("bravo", func(e cot.Event) bool { return e.Point.Lat == 9 }); e.Callsign() != "bravo" {
		t.Errorf("bravo appears as %q", e.Callsign())
	}
	data, hash := zipped(t, "x")
	s.a.share(data, hash, "MEDIC (carol)")
	s.c.waitType("b-f-t-r")
	s.b.quiet("carol's file", isOffer)
}

func TestAPositionMovesOnAfterItsClockIsPutBack(t *testing.T) {
	n := world(t, "alpha", "bravo")
	a, b := n[0].device("ANDROID-aa", "alpha"), n[1].device("ANDROID-bb", "bravo")
	for i, off := range []time.Duration{time.Hour, 0, -time.Hour} {
		e := made(a.uid, usualType, "m-g", time.Minute)
		e.Time, e.Point.Lat = e.Time.Add(off), float64(10+i)
		a.send(e)
		b.wait("the position", func(got cot.Event) bool { return got.Point.Lat == e.Point.Lat })
	}
}

func TestAGroupFollowsTheUIDsOfItsMembers(t *testing.T) {
	n := world(t, "alpha", "bravo")
	n[0].mesh.uids = true
	a := n[0].device("ANDROID-aa", "alpha")
	a.make("Patrol", n[1].user.self.ID)
	first := a.chatWith("In “Patrol”")
	n[1].device("ANDROID-bb", "bravo")
	if next := a.chatWith("In “Patrol”"); listed(next) != "ANDROID-aa=alpha ANDROID-bb=bravo" || next.Attr("messageId") != first.Attr("messageId") {
		t.Errorf("%+v", next)
	}
}
