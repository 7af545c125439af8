package atak

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"outrider/atak/cot"
	"outrider/atak/depot"
)

func set(e *cot.Element, name, value string) {
	e.Attrs = append(slices.DeleteFunc(e.Attrs, func(a cot.Attr) bool { return a.Name == name }), cot.Attr{Name: name, Value: value})
}

// A section is three nodes with a device each.
type section struct {
	t                   *testing.T
	a, b, c             *device
	alpha, bravo, carol PersonID
}

func newSection(t *testing.T) section {
	n := world(t, "alpha", "bravo", "carol")
	return section{
		t, n[0].device("ANDROID-aa", "RAVEN"), n[1].device("ANDROID-bb", "bravo"), n[2].device("ANDROID-cc", "carol"),
		n[0].user.self.ID, n[1].user.self.ID, n[2].user.self.ID,
	}
}

// make makes a group as the page does.
func (d *device) make(title string, members ...PersonID) ConversationID {
	d.t.Helper()
	in, err := d.user.MakeGroup(d.t.Context(), title, members, "")
	if err != nil {
		d.t.Fatal(err)
	}
	return in
}

func (d *device) change(in ConversationID, c GroupChange) {
	d.t.Helper()
	if err := d.user.ChangeGroup(d.t.Context(), in, c); err != nil {
		d.t.Fatal(err)
	}
}

// in is a chat in one of the device's conversations, addressed to one callsign or to nobody.
func (d *device) in(folder, uid, title, id, text, to string) cot.Event {
	e := d.chat("x", id, text)
	e.UID = "GeoChat." + d.uid + "." + title + "." + id
	*e.Find("__chat") = cot.E("__chat", "parent", folder, "groupOwner", "false", "messageId", id, "chatroom", title, "id", uid, "senderCallsign", d.callsign).
		With(cot.E("chatgrp", "uid0", d.uid, "id", uid))
	if to != "" {
		e.Detail = append(e.Detail, cot.E("marti").With(cot.E("dest", "callsign", to)))
	}
	return e
}

// own is a chat in the group that the device has made.
func (d *device) own(title, id, text, to string, members ...PersonID) cot.Event {
	e := d.in(groupsFolder, "c0ffee", title, id, text, to)
	group := cot.E("group", "uid", "c0ffee", "name", title).With(cot.E("contact", "uid", d.uid, "name", d.callsign))
	for _, m := range members {
		group = group.With(cot.E("contact", "uid", uidOf(m), "name", string(m)))
	}
	chat := e.Find("__chat")
	set(chat, "groupOwner", "true")
	*chat = chat.With(cot.E("hierarchy").With(cot.E("group", "uid", groupsFolder, "name", "Groups").With(group)))
	return e
}

// says sends events and waits until the bridge has dealt with them.
func (d *device) says(events ...cot.Event) {
	d.t.Helper()
	for _, e := range events {
		d.send(e)
	}
	d.send(made(d.uid+"-ping", "t-x-c-t", "m-g", 10*time.Second))
	d.waitType("t-x-c-t-r")
}

func (d *device) chatWith(text string) *cot.Element {
	d.t.Helper()
	return new(d.waitText(text)).Find("__chat")
}

// listed is whom a device lists in the group of a chat.
func listed(chat *cot.Element) string {
	var out []string
	if g := groupIn(chat.Child("hierarchy"), chat.Attr("id")); g != nil {
		for _, c := range g.Children {
			out = append(out, c.Attr("uid")+"="+c.Attr("name"))
		}
	}
	return strings.Join(out, " ")
}

// want checks all groups of the network, and all texts that have reached carol.
func (s section) want(groups string, carolRead ...string) {
	s.t.Helper()
	s.a.mesh.mu.Lock()
	defer s.a.mesh.mu.Unlock()
	var got, read []string
	for _, g := range s.a.mesh.groups {
		got = append(got, fmt.Sprint(g.title, slices.Sorted(slices.Values(g.members))))
	}
	for _, m := range s.c.user.messages {
		if m.Kind == Text && !m.Out {
			read = append(read, m.Text)
		}
	}
	if all := strings.ReplaceAll(strings.Join(got, " "), "id-", ""); all != groups || !slices.Equal(read, carolRead) {
		s.t.Fatalf("the groups are %q, want %q; carol has %q, want %q", all, groups, read, carolRead)
	}
}

// A group of the network is a group at each device, with its members' names, before
// anybody writes. What a device answers there goes to all, once.
func TestGroupOfTheNetwork(t *testing.T) {
	s := newSection(t)
	in := s.c.make("Convoy", s.alpha, s.bravo)
	const all = "ANDROID-aa=RAVEN OUTRIDER-id-bravo=bravo OUTRIDER-id-carol=carol"
	shown := s.a.chatWith("In “Convoy”: alpha, bravo, carol.")
	if shown.Attr("parent") != groupsFolder || shown.Attr("groupOwner") != "true" || listed(shown) != all {
		t.Fatalf("the group is shown as %+v", shown)
	}
	if _, err := s.c.user.SendText(t.Context(), in, "halt at the ford", "1"); err != nil {
		t.Fatal(err)
	}
	uid := shown.Attr("id")
	if chat := s.a.chatWith("halt at the ford"); chat.Attr("chatroom") != "Convoy" || chat.Attr("id") != uid || chat.Attr("senderCallsign") != "carol" || listed(chat) != all {
		t.Fatalf("in the group's chat stands %+v", chat)
	}
	other := s.a.in(groupsFolder, uid, "Convoy", "7d3c", "understood", "carol")
	other.UID += "-2"
	s.a.says(s.a.in(groupsFolder, uid, "Convoy", "7d3c", "understood", "bravo"), other)
	if got := s.b.chatWith("understood"); got.Attr("id") != uid || got.Attr("senderCallsign") != "alpha" {
		t.Errorf("the answer came as %+v", got)
	}
	s.a.says(s.a.in(groupsFolder, uid, "Convoy", "u", updatedText, "bravo"))
	s.a.waitText("has changed on your device only: a device changes only the groups that it has made")
	s.want("Convoy[alpha bravo carol]", "understood")

	again := s.a.connect(s.a.uid, s.a.callsign, s.a.cert)
	again.here(1, 2)
	if id := again.chatWith("In “Convoy”").Attr("messageId"); id != shown.Attr("messageId") {
		t.Errorf("a device that returns is shown the line %s anew, as %s", shown.Attr("messageId"), id)
	}
	s.c.change(in, GroupChange{Remove: []PersonID{s.alpha}})
	if gone := s.a.chatWith("You are not in “Convoy” any more."); gone.Attr("id") != uid || gone.Attr("groupOwner") != "true" || gone.Child("hierarchy") == nil || listed(gone) != "" {
		t.Errorf("the removal is shown as %+v", gone)
	}
	s.a.says(s.a.in(groupsFolder, uid, "Convoy", "8", "hello?", "bravo"))
	s.a.waitText("Your message was not sent: you have left it")
}

func TestAllChatRoomsAndTeams(t *testing.T) {
	s := newSection(t)
	s.a.says(s.a.in(rootFolder, allChat, allChat, "1", "anybody?", ""))
	s.a.waitText(`outrider room create "All Chat Rooms"`)
	s.b.make("all chat rooms", s.alpha, s.carol)
	s.a.says(s.a.in(rootFolder, oldAllChat, oldAllChat, "2", "radio check", ""))
	if chat := s.b.chatWith("radio check"); chat.Attr("id") != allChat || chat.Attr("chatroom") != allChat || chat.Child("hierarchy") != nil {
		t.Errorf("a chat to all came as %+v", chat)
	}

	s.a.make("Red", s.bravo)
	s.a.colour = "Red"
	s.a.here(3, 4)
	s.a.says(s.a.in(teamsFolder, "Red", "Red", "3", "red only", "bravo"))
	other := s.b.chatWith("red only") // bravo's device is of no team
	s.b.says(s.b.in(groupsFolder, other.Attr("id"), "Red", "4", "red copies", "RAVEN"))
	if team := s.a.chatWith("red copies"); other.Attr("parent") != groupsFolder || team.Attr("parent") != teamsFolder || team.Attr("id") != "Red" {
		t.Errorf("the team's chat came as %+v, and outside the team as %+v", team, other)
	}
	for d, colour := range map[*device]string{s.b: "Red", s.c: defaultTeam} {
		d.here(7, 8)
		e := s.a.wait("a position", func(e cot.Event) bool { return e.UID == uidOf(d.user.self.ID) && e.Point.Lat == 7 })
		if got := e.Find("__group").Attr("name"); got != colour {
			t.Errorf("%s is shown in %s, want %s", d.callsign, got, colour)
		}
	}

	s.c.make("RED", s.alpha) // who takes a team's title gets nothing by that
	s.a.says(s.a.in(teamsFolder, "Red", "Red", "5", "which?", "bravo"))
	s.a.waitText(`you are in 2 rooms called "Red"`)
	s.want("all chat rooms[alpha bravo carol] Red[alpha bravo] RED[alpha carol]", "radio check")
}

func TestDefaultRoomKeepsItsChat(t *testing.T) {
	policy := Group{In: "room:policy", Title: allChat, Inside: true, Default: true}
	made, second, former := policy, policy, policy
	made.In, made.Title, made.Default = "room:made", "all chat rooms", false
	second.In = "room:second"
	former.Inside = false
	for _, c := range []struct {
		groups []Group
		want   ConversationID
	}{
		{[]Group{made, policy}, policy.In},
		{[]Group{policy, made, made}, policy.In},
		{[]Group{policy, made, second}, ""},
		{[]Group{former, made}, made.In},
	} {
		if g, err := builtInChatGroup(c.groups, allChat); g.In != c.want || (err != nil) != (c.want == "") {
			t.Errorf("of %+v: %q, %v; want %q", c.groups, g.In, err, c.want)
		}
	}
}

// A group that a device makes and changes is made and changed in the network, also over
// a restart. What others change there stands, though the device never takes it in.
func TestGroupOfADevice(t *testing.T) {
	s := newSection(t)
	a := s.a
	a.says(a.own("Patrol", "1", updatedText, "bravo", s.bravo))
	s.want("Patrol[alpha bravo]")
	uid := s.b.chatWith("In “Patrol”: alpha, bravo.").Attr("id")
	in, _ := groupOf(uid)
	if id := a.chatWith("In “Patrol”").Attr("id"); id != "c0ffee" {
		t.Fatalf("its maker is shown it as %s", id)
	}
	early := a.own("Patrol", "2", "all three", "carol", s.bravo, s.carol)
	a.says(a.own("Patrol", "2", "all three", "bravo", s.bravo, s.carol), early)
	s.want("Patrol[alpha bravo carol]", "all three")

	a.says(a.own("Patrol", "3", "out of sight", "bravo", s.bravo))
	a.waitText("also goes to carol")
	kick := a.own("Scouts", "4", "[AUS DER GRUPPE ENTFERNT]", "carol", s.bravo)
	kick.Time = early.Time.Add(time.Minute)
	a.says(kick, early)
	s.want("Scouts[alpha bravo]", "all three", "out of sight")

	a.stop()
	a.start()
	a = a.connect(a.uid, a.callsign, a.cert)
	a.here(1, 2)
	s.b.says(s.b.in(groupsFolder, uid, "Scouts", "5", "still here", "alpha"))
	if id := a.chatWith("still here").Attr("id"); id != "c0ffee" {
		t.Errorf("after a restart its maker gets an answer in %s", id)
	}
	later := func(e cot.Event) cot.Event { e.Time = kick.Time.Add(time.Minute); return e }
	a.says(later(a.own("Scouts", "6", updatedText, "carol", s.bravo, s.carol)))
	s.b.change(in, GroupChange{Remove: []PersonID{s.carol}, Title: "Recce"})
	a.says(later(a.own("Scouts", "7", "not for carol", "carol", s.bravo, s.carol)))
	s.b.waitText("not for carol")
	s.want("Recce[alpha bravo]", "all three", "out of sight")

	file, err := os.ReadFile(filepath.Join(a.cfg.Dir, "groups", string(s.alpha)))
	if err != nil || bytes.Contains(file, []byte("Scouts")) || bytes.Contains(file, []byte(s.bravo)) {
		t.Errorf("on the disk lies %q, %v", file, err)
	}
	gone := a.in(rootFolder, groupsFolder, "Groups", "8", "Deleted group: Scouts", "bravo")
	set(gone.Find("__chat"), "deleteChild", "c0ffee")
	a.says(gone, gone)
	a.waitText("You have left “Scouts”")
	s.want("Recce[bravo]", "all three", "out of sight")
}

// If the change that comes with a text is refused, the text is not sent.
func TestRefusedChangeOfAGroup(t *testing.T) {
	s := newSection(t)
	s.a.says(s.a.own("Patrol", "0", updatedText, ""))
	s.a.waitText("nobody in that group is known")
	s.a.says(s.a.own("Patrol", "1", updatedText, "carol", s.carol))
	s.a.mesh.mu.Lock()
	s.a.mesh.groups[0].refuse = &Forbidden{"the owner cannot be removed"}
	s.a.mesh.mu.Unlock()
	s.a.says(s.a.own("Patrol", "2", kickedText, "carol"), s.a.own("Patrol", "3", "for both", "bravo", s.bravo, s.carol))
	s.a.waitText("“Patrol” has changed on your device only: the owner cannot be removed")
	s.a.waitText("Your message was not sent: the owner")
	s.want("Patrol[alpha carol]")
}

func TestGroupsOfDevicesOutlastANewKey(t *testing.T) {
	path, old, now := filepath.Join(t.TempDir(), "groups", "u"), [32]byte{1}, [32]byte{2}
	under := func(key [32]byte, earlier ...[32]byte) *spool {
		s, err := depot.OpenSpool(t.TempDir(), time.Now, key, earlier...)
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	m, err := openMade(path, under(old))
	if err == nil {
		err = m.edit(func(by map[string]madeGroup) { by["g"] = madeGroup{In: "room:1", Device: "d"} })
	}
	if err != nil {
		t.Fatal(err)
	}
	for i, keys := range []*spool{under(now, old), under(now), under(old)} {
		m, err := openMade(path, keys)
		if err != nil {
			t.Fatal(err)
		}
		if _, ok := m.uidOf("room:1", "d"); ok != (i < 2) {
			t.Errorf("with keys %d the group is known: %v", i, ok)
		}
	}
}

// Positions go to the groups that the settings name, once each.
func TestPositionsToAGroup(t *testing.T) {
	n := world(t, "alpha", "bravo", "carol")
	n[0].stop()
	n[0].cfg.ShareWith = []string{"group:convoy", "room:0", "room:Nowhere"}
	n[0].start()
	b := n[1].device("ANDROID-bb", "bravo")
	in := b.make("Convoy", n[0].user.self.ID)
	a := n[0].device("ANDROID-aa", "alpha")
	b.wait("alpha's position", func(e cot.Event) bool { return isAt(e, uidOf(a.user.self.ID)) })
	if got, _ := b.user.Positions(t.Context(), 0); len(got) != 1 || got[0].Group.In != in {
		t.Errorf("bravo has %+v", got)
	}
	if got, _ := n[2].user.filter(func(m *fakeMessage) bool { return m.Peer.ID == a.user.self.ID }); len(got) != 0 {
		t.Errorf("carol has %+v", got)
	}
	if sent, _ := a.user.filter(func(m *fakeMessage) bool { return m.Out }); len(sent) != 1 {
		t.Errorf("a group that is named twice got %d positions", len(sent))
	}
}

// More than a queue holds waits for a device that returns, and it gets all of it.
func TestBacklogOfALargeGroup(t *testing.T) {
	n := world(t, "alpha", "bravo")
	members := []PersonID{n[0].user.self.ID}
	for i := range 200 {
		u := &fakeUser{mesh: n[0].mesh, node: n[1].srv, self: Person{ID: PersonID(fmt.Sprint("p", i)), Name: fmt.Sprint("person ", i)}}
		n[0].mesh.users[u.self.ID], members = u, append(members, u.self.ID)
	}
	in, err := n[1].user.MakeGroup(t.Context(), "Company", members, "")
	if err != nil {
		t.Fatal(err)
	}
	const texts = 150
	for i := range texts {
		n[0].user.messages = append(n[0].user.messages, &fakeMessage{Message: Message{
			ID: MessageID(fmt.Sprint("m", i)), Kind: Text, Unread: true, Text: fmt.Sprint("text ", i), Peer: n[1].user.self, Group: Person{In: in},
		}})
	}
	n[0].device("ANDROID-aa", "alpha").waitText(fmt.Sprint("text ", texts-1))
}

func FuzzListing(f *testing.F) {
	d := &device{uid: "ANDROID-aa", callsign: "a"}
	f.Add(new(d.own("Patrol", "1", updatedText, "bravo", "self", "bravo", "bravo")).XML())
	f.Add(new(d.team("1", "Patrol", groupsFolder, "bravo", "bravo")).XML())
	f.Fuzz(func(t *testing.T, b []byte) {
		e, err := cot.ParseXML(b)
		if err != nil {
			return
		}
		l := listingOf(e.Find("__chat"), d.uid, "self")
		if slices.Contains(l.people, "self") || slices.Contains(l.people, "") || len(slices.Compact(slices.Sorted(slices.Values(l.people)))) != len(l.people) {
			t.Errorf("%+v", l)
		}
	})
}

func TestPositionsReachMoreThanCanBeNamed(t *testing.T) {
	n := world(t, "alpha")[0]
	n.mesh.mu.Lock()
	for i := range MaxRecipients + 1 {
		id := PersonID(fmt.Sprint("id-", i))
		n.mesh.users[id] = &fakeUser{mesh: n.mesh, node: n.srv, self: Person{ID: id, In: ConversationID(id), Name: string(id), Keys: true}}
	}
	n.mesh.groups = append(n.mesh.groups, &fakeGroup{in: everybodyIn, members: slices.Collect(maps.Keys(n.mesh.users))})
	n.mesh.mu.Unlock()
	n.device("ANDROID-aa", "alpha")
	n.eventually("everybody to have the position", func(Stats) bool {
		n.mesh.mu.Lock()
		defer n.mesh.mu.Unlock()
		for _, u := range n.mesh.users {
			if len(u.messages) == 0 || u.messages[0].Group.In != everybodyIn {
				return false
			}
		}
		return true
	})
}

func TestAPublicRoomIsAnnouncedAsSuch(t *testing.T) {
	for _, public := range []bool{true, false} {
		if text := describe(Group{Inside: true, Public: public}); strings.Contains(text, "READABLE BY OTHERS") != public {
			t.Errorf("public %v: %s", public, text)
		}
	}
}
