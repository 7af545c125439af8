package atak

import (
	"bytes"
	"encoding/json"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"outrider/atak/cot"
	"outrider/atak/object"
	"outrider/atak/stream"
)

func sample(t *testing.T, name string, more ...cot.Element) cot.Event {
	t.Helper()
	b, err := os.ReadFile("object/testdata/" + name + ".xml")
	if err != nil {
		t.Fatal(err)
	}
	e, err := cot.ParseXML(b)
	if err != nil {
		t.Fatal(err)
	}
	e.Detail = append(e.Detail, more...)
	return e
}

func dest(attrs ...string) cot.Element { return cot.E("marti").With(cot.E("dest", attrs...)) }

func under(uid string) func(cot.Event) bool { return func(e cot.Event) bool { return e.UID == uid } }

func takesOff(uid string) func(cot.Event) bool {
	return func(e cot.Event) bool {
		return e.Type == deletion && e.Find("link").Attr("uid") == uid && e.Find("__forcedelete") != nil
	}
}

func deletes(uid string) cot.Event {
	return made("d-"+uid, deletion, "m-g", 20*time.Second, cot.E("link", "uid", uid, "type", "none", "relation", "none"), cot.E("__forcedelete"))
}

// done returns when the bridge has handled all that the device has sent.
func (d *device) done() {
	d.t.Helper()
	d.send(made(d.uid+"-ping", "t-x-c-t", "m-g", 10*time.Second))
	d.waitType("t-x-c-t-r")
}

// carried is what the node's user has given to the mesh.
func (n *node) carried() []ItemDraft {
	n.mesh.mu.Lock()
	defer n.mesh.mu.Unlock()
	return slices.Clone(n.user.drafts)
}

// withClock starts the bridge again with a clock that can be put forward.
func (n *node) withClock() (forward func(time.Duration)) {
	var ahead atomic.Int64
	n.stop()
	n.cfg.Now = func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
	n.start()
	return func(d time.Duration) {
		ahead.Add(int64(d))
		n.changed.Notify()
	}
}

func TestObjectsCrossACutUnharmedAndWaitForLaterClients(t *testing.T) {
	nodes := world(t, "alpha", "bravo")
	a, tablet, b := nodes[0].device("ANDROID-aa", "alpha"), nodes[0].device("ANDROID-a2", "tablet"), nodes[1].device("ANDROID-bb", "bravo")
	names := []string{"marker", "route", "area", "circle", "nineline", "picture", "plugin"}
	want := func(d *device, name string) {
		t.Helper()
		sent := sample(t, name)
		got := d.wait(name, under(sent.UID))
		tags := *got.Find("_flow-tags_")
		got.Detail = slices.DeleteFunc(got.Detail, func(d cot.Element) bool { return d.Name == tags.Name })
		for _, e := range []cot.Event{got, sent} { // protobuf keeps no order among the elements
			slices.SortStableFunc(e.Detail, func(a, b cot.Element) int { return strings.Compare(a.Name, b.Name) })
		}
		if !bytes.Equal(got.XML(), sent.XML()) || tags.Attr(d.srv.tag) == "" {
			t.Errorf("%s came as\n%s\n%s", name, got.XML(), sent.XML())
		}
	}
	tablet.done()
	b.negotiate()
	a.mesh.setCut(true)
	for _, name := range names {
		a.send(sample(t, name))
		a.send(sample(t, name))
		want(tablet, name)
	}
	isObject := func(e cot.Event) bool { return object.Is(e.Type) && !object.Reserved(e.UID) && e.UID != tablet.uid }
	a.quiet("its own object", isObject)
	b.quiet("an object across the cut", isObject)
	if got := a.carried(); len(got) != len(names) || !got[4].Urgent || got[0].Urgent {
		t.Errorf("%d were carried; the 9-line must be urgent", len(got))
	}
	a.mesh.setCut(false)
	for _, name := range names {
		want(b, name)
	}

	marker, route := sample(t, "marker"), sample(t, "route")
	marker.Point.Lat = 60
	b.send(marker)
	b.send(deletes(route.UID))
	a.wait("the moved marker", func(e cot.Event) bool { return e.UID == marker.UID && e.Point.Lat == 60 && e.Find("usericon") != nil })
	a.wait("the deletion", takesOff(route.UID))

	later := nodes[0].device("ANDROID-a3", "later")
	want(later, "nineline")
	later.wait("the deletion", takesOff(route.UID))
	if e := later.wait("the marker", under(marker.UID)); e.Point.Lat != 60 {
		t.Errorf("a later client gets %s", e.XML())
	}
	later.quiet("what was deleted", under(route.UID))
}

func TestAnObjectReachesOnlyWhomItIsFor(t *testing.T) {
	s := newSection(t)
	s.a.make("Patrol", s.carol)
	s.b.done()
	s.a.send(thing("for-bravo", "a-h-G", "1", dest("callsign", "bravo")))
	s.a.send(thing("for-patrol", "a-h-G", "2", dest("group", "patrol")))
	s.a.send(thing("for-all", "a-h-G", "3"))
	for d, c := range map[*device][2]string{s.b: {"for-bravo", "for-patrol"}, s.c: {"for-patrol", "for-bravo"}} {
		if e := d.wait(c[0], under(c[0])); e.Find("marti") != nil {
			t.Errorf("it names its receivers: %s", e.XML())
		}
		d.wait("what is for all", under("for-all"))
		d.quiet("what is for others", under(c[1]))
	}
	s.a.send(thing(s.b.uid, "a-h-G", "moves bravo's own marker"))
	s.c.wait("it", under(s.b.uid))
	s.a.send(thing("last", "a-h-G", "4"))
	s.b.wait("the next", under("last"))
	s.b.quiet("an object as the device itself", under(s.b.uid))
}

func TestEachRefusedObjectIsToldAndCounted(t *testing.T) {
	nodes := world(t, "alpha", "bravo")
	a := nodes[0].device("ANDROID-aa", "alpha")
	for _, c := range []struct {
		e      cot.Event
		words  string
		reason stream.Reason
	}{
		{thing("1", "u-d-f", "Line", dest("callsign", "nobody")), "Line was not sent: nobody of that name", stream.NoReceiver},
		{thing("OUTRIDER-id-bravo", "u-d-f", "bravo"), "those of people and groups", stream.Malformed},
		{thing("3", "b-i-x-i", "Photo", cot.E("image", "data", strings.Repeat("Z", object.MaxBody))), "send it in a data package", stream.TooLarge},
	} {
		for range 2 {
			a.send(c.e)
			a.waitText(c.words)
		}
		if n := a.srv.losses.Of(stream.Object, c.reason); n != 2 {
			t.Errorf("%d counted as %s", n, c.reason)
		}
	}
	if got := a.carried(); len(got) > 0 {
		t.Errorf("%d were carried", len(got))
	}
}

func TestATrackOfAMachineGoesOnceInTheInterval(t *testing.T) {
	nodes := world(t, "alpha", "bravo")
	nodes[0].cfg.Interval = 30 * time.Second
	forward := nodes[0].withClock()
	a, b := nodes[0].device("ANDROID-aa", "alpha"), nodes[1].device("ANDROID-bb", "bravo")
	plane := made("ICAO-3C6444", "a-n-A-C-F", "m-g", 2*time.Minute)
	for lat := range 20 {
		plane.Point.Lat = float64(lat)
		a.send(plane)
	}
	a.done()
	forward(time.Minute)
	b.wait("the newest", func(e cot.Event) bool { return e.UID == plane.UID && e.Point.Lat == 19 })
	if got := a.carried(); len(got) != 2 || got[1].TTL != 2*time.Minute {
		t.Errorf("%d versions were carried", len(got))
	}
}

func TestAnAlertIsCarriedOnceRepeatedConfirmedAndCancelled(t *testing.T) {
	nodes := world(t, "alpha", "bravo", "carol")
	forward := nodes[2].withClock()
	a, b := nodes[0].device("ANDROID-0a1b2c3d4e5f6071", "RAVEN"), nodes[1].device("ANDROID-bb", "bravo")
	alert := sample(t, "alert")
	raised := func(e cot.Event) bool { return e.UID == alert.UID && e.Type == alert.Type }
	a.mesh.setCut(true)
	for range 3 { // as its device repeats it
		alert.Time, alert.Point.Lat = alert.Time.Add(10*time.Second), alert.Point.Lat+1e-5
		a.send(alert)
	}
	a.waitText("NOBODY HAS IT YET")
	a.done()
	a.mesh.setCut(false)
	a.waitText("Your alert has reached 2 of 2: bravo, carol")
	first := b.wait("the alert", raised)
	next := b.wait("its repetition", func(e cot.Event) bool { return raised(e) && e.Time.Sub(first.Time) > time.Second })
	if !next.Stale.After(time.Now()) || next.Find("link").Attr("uid") != uidOf(a.user.self.ID) || next.Find("emergency").Attr("type") != "911 Alert" {
		t.Errorf("%s", next.XML())
	}
	if got := a.carried(); len(got) != 1 || !got[0].Flash || !got[0].Personal {
		t.Errorf("carried: %+v", got)
	}

	c := nodes[2].device("ANDROID-cc", "carol")
	c.wait("the alert, at a later client", raised)
	forward(object.AlertLife)
	c.waitType(object.Cancel)

	cancel := alert
	cancel.Type = object.Cancel
	b.send(cancel)
	b.waitText("only the user who raised an alert can cancel it")
	b.send(deletes(alert.UID))
	b.done()
	if got := b.carried(); len(got) > 0 {
		t.Errorf("another has sent %+v", got)
	}
	a.send(cancel)
	a.waitText("Your alert is cancelled")
	if e := b.waitType(object.Cancel); e.UID != alert.UID || e.Find("emergency").Attr("cancel") != "true" {
		t.Errorf("%s", e.XML())
	}
	// An alert that stands shows that another round of repetitions is over.
	b.passed, alert.UID = nil, "another"
	a.send(alert)
	first = b.wait("another alert", raised)
	b.wait("its repetition", func(e cot.Event) bool { return raised(e) && e.Time.After(first.Time) })
	b.quiet("the cancelled alert", under(cancel.UID))
}

func TestACancellationThatArrivesFirstHolds(t *testing.T) {
	nodes := world(t, "alpha", "bravo")
	a, b := nodes[0].device("ANDROID-aa", "alpha"), nodes[1].device("ANDROID-bb", "bravo")
	b.wait("alpha", func(e cot.Event) bool { return e.Point.Lat == 1 })
	a.mesh.setCut(true)
	alert := sample(t, "alert")
	a.send(alert)
	alert.Type = object.Cancel
	a.send(alert)
	a.send(thing("after", "a-h-G", "x"))
	a.done()
	a.mesh.mu.Lock()
	slices.Reverse(a.mesh.held)
	a.mesh.mu.Unlock()
	a.mesh.setCut(false)
	b.waitType(object.Cancel)
	later := nodes[1].device("ANDROID-b2", "later")
	for _, d := range []*device{b, later} {
		d.wait("the marker", under("after"))
		d.quiet("the alert", func(e cot.Event) bool { return object.IsAlert(e.Type) })
	}
}

func TestPeopleAreContactsThenTracksThenOldThenGone(t *testing.T) {
	nodes := world(t, "alpha", "bravo", "carol")
	forward := nodes[1].withClock()
	alpha, carol := uidOf(nodes[0].user.self.ID), uidOf(nodes[2].user.self.ID)
	contact := func(uid string) func(cot.Event) bool {
		return func(e cot.Event) bool {
			return e.UID == uid && e.Point == cot.NoPoint && e.Find("contact").Attr("endpoint") == viaServer && e.Find("__group") != nil
		}
	}
	b := nodes[1].device("ANDROID-bb", "bravo")
	before := b.wait("alpha without a position", contact(alpha))
	b.wait("carol without a position", contact(carol))

	cert, _ := nodes[0].enrol()
	phone := nodes[0].connect("ANDROID-aa", "RAVEN", cert)
	me := made(phone.uid, "a-f-G-E-V", "m-g", time.Minute, cot.E("contact", "callsign", "RAVEN", "endpoint", viaServer),
		cot.E("__group", "name", "Red", "role", "Medic"), cot.E("status", "battery", "81"))
	me.Point.Lat = 5
	phone.send(me)
	e := b.wait("the phone", func(e cot.Event) bool { return e.UID == alpha && e.Point.Lat == 5 })
	if g := e.Find("__group"); e.Type != me.Type || g.Attr("name") != "Red" || g.Attr("role") != "Medic" || e.Find("status").Attr("battery") != "81" ||
		!e.Stale.Equal(me.Stale) || !e.Time.After(before.Time) {
		t.Errorf("%s", e.XML())
	}
	nodes[0].device("ANDROID-a2", "alpha")
	second := b.wait("the tablet", func(e cot.Event) bool { return e.Point.Lat == 1 })
	if second.UID == alpha || second.Callsign() != "alpha (2)" || second.Find("contact").Attr("endpoint") != "" {
		t.Errorf("%s", second.XML())
	}
	me.Type, me.Point.Lat = "a-h-G", 6
	phone.send(me)
	if e := b.wait("the phone again", func(e cot.Event) bool { return e.Point.Lat == 6 }); e.UID != alpha || e.Type != usualType {
		t.Errorf("a person as an enemy: %s", e.XML())
	}

	forward(7 * time.Minute)
	b.wait("the phone to go", takesOff(alpha))
	b.wait("the tablet to go", takesOff(second.UID))
	b.wait("alpha as a contact again", contact(alpha))

	b.mesh.mu.Lock()
	delete(b.mesh.users, nodes[2].user.self.ID)
	b.mesh.mu.Unlock()
	b.srv.Regroup(b.user.self.ID)
	b.wait("who has left the network to go", takesOff(carol))
}

func TestAnEditComesAsAnotherChat(t *testing.T) {
	nodes := world(t, "alpha", "bravo")
	a, b := nodes[0].device("ANDROID-aa", "alpha"), nodes[1].device("ANDROID-bb", "bravo")
	b.done()
	a.send(a.chat(b.user.self.ID, "1", "at nine"))
	first := b.waitText("at nine")
	m := Message{ID: MessageID(first.Find("__chat").Attr("messageId")), Peer: a.user.self, Kind: Text, Text: "at ten", Edited: time.Now()}
	b.srv.Update(b.user.self.ID, m)
	edit := b.waitText("[edited] at ten")
	b.srv.Update(b.user.self.ID, m) // as for a reaction
	b.quiet("the edit again", isChat)
	if edit.UID == first.UID {
		t.Error("a client would take the edit for the text that it has")
	}
	b.send(made(edit.Find("__chat").Attr("messageId"), "b-t-f-r", "m-g", time.Hour))
	a.waitType("b-t-f-r")
}

func TestAllChatRoomsIsEverybodyUnlessARoomHasThatTitle(t *testing.T) {
	all, titled := Group{In: everybodyIn, Title: "Everybody", Inside: true, Everybody: true}, Group{In: "room:made", Title: allChat, Inside: true}
	for want, groups := range map[ConversationID][]Group{all.In: {all}, titled.In: {all, titled}, "": {all, titled, titled}} {
		if g, _ := builtInChatGroup(groups, allChat); g.In != want {
			t.Errorf("of %+v: %q", groups, g.In)
		}
	}
	if _, err := builtInChatGroup([]Group{all}, "Cyan"); err == nil {
		t.Error("a team's chat goes to everybody")
	}
}

func TestChannelsChooseWhatIsShownAndWhoIsTold(t *testing.T) {
	s := newSection(t)
	s.a.mesh.mu.Lock()
	all := []PersonID{s.alpha, s.bravo, s.carol}
	s.a.mesh.groups = append(s.a.mesh.groups, &fakeGroup{in: everybodyIn, title: "Everybody", members: all, ever: all})
	s.a.mesh.mu.Unlock()
	s.a.done()
	s.a.make("Patrol", s.carol)
	s.a.waitType("t-x-g-c")
	active := func() (names []string) {
		var answer struct{ Data []channelRow }
		_, body, _ := s.a.http(s.a.cert, "GET", "/Marti/api/groups/all?useCache=true", "", nil)
		if err := json.Unmarshal([]byte(body), &answer); err != nil {
			t.Fatal(err)
		}
		for _, row := range answer.Data {
			if row.Active && row.Direction == "OUT" {
				names = append(names, row.Name)
			}
		}
		return names
	}
	if got := active(); !slices.Equal(got, []string{publicChannel, "Patrol"}) {
		t.Errorf("at first: %q", got)
	}
	const choice = `[{"name":"__ANON__","active":false},{"name":"Patrol","direction":"OUT","active":true}]`
	if code, body, _ := s.a.http(s.a.cert, "PUT", "/Marti/api/groups/active?clientUid="+s.a.uid, "application/json", strings.NewReader(choice)); code != 200 {
		t.Fatal(code, body)
	}
	s.a.stop()
	s.a.start()
	s.b.make("Trap", s.alpha) // being added switches nothing on
	a := s.a.node.device("ANDROID-aa", "RAVEN")
	if got := active(); !slices.Equal(got, []string{"Patrol"}) {
		t.Errorf("after a restart: %q", got)
	}
	a.send(thing("narrow", "a-h-G", "1"))
	a.here(33, 3)
	s.c.wait("the marker", under("narrow"))
	s.c.wait("the position", func(e cot.Event) bool { return e.Point.Lat == 33 })
	a.send(sample(t, "alert"))
	s.b.waitType("b-a-o-tbl")
	s.b.quiet("what is for the channel", func(e cot.Event) bool { return e.UID == "narrow" || e.Point.Lat == 33 })
	s.b.send(thing("public", "a-h-G", "2"))
	s.b.done()
	s.c.send(thing("inner", "a-h-G", "3", dest("group", "Patrol")))
	a.wait("what is said in the channel", under("inner"))
	a.quiet("what is public", under("public"))
}
