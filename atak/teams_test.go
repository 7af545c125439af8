package atak

import (
	"testing"

	"outrider/atak/cot"
)

// join gives a device a colour, and waits until others show it.
func (d *device) join(colour string, others ...*device) {
	d.t.Helper()
	d.colour = colour
	d.here(5, 6)
	for _, o := range others {
		o.wait("a new colour", func(e cot.Event) bool {
			return isAt(e, uidOf(d.user.self.ID)) && e.Point.Lat == 5 && e.Find("__group").Attr("name") == colour
		})
	}
}

func (d *device) toTeam(colour, text string) {
	d.t.Helper()
	d.says(d.in(teamsFolder, colour, colour, text, text, "bravo"), d.in(teamsFolder, colour, colour, text, text, "carol"))
}

func (d *device) inTeamChat(text string) {
	d.t.Helper()
	if chat := d.chatWith(text); chat.Attr("parent") != teamsFolder || chat.Attr("id") != d.colour {
		d.t.Errorf("%q came as %+v", text, chat)
	}
}

func TestATeamNeedsNoRoomAndFollowsTheColours(t *testing.T) {
	s := newSection(t)
	s.a.join("Red", s.b, s.c)
	s.a.toTeam("Red", "anybody?")
	s.a.waitText("nobody else is known to be in team Red")

	s.b.join("Red", s.a, s.c)
	s.a.toTeam("Red", "red only")
	s.b.inTeamChat("red only")
	if tick := s.a.waitType("b-t-f-d"); tick.UID != "red only" {
		t.Errorf("the tick is for %s", tick.UID)
	}
	s.b.toTeam("Red", "red copies")
	s.a.inTeamChat("red copies")
	s.want("Red (TAK team)[alpha bravo]")

	s.c.join("Red", s.a)
	s.b.join("Blue", s.a)
	s.a.toTeam("Red", "without bravo")
	s.c.inTeamChat("without bravo")
	s.want("Red (TAK team)[alpha carol]", "without bravo")

	s.b.join("Red", s.c)
	s.a.join("Blue", s.c) // he has made the group, and cannot be removed
	s.c.toTeam("Red", "without alpha")
	s.b.inTeamChat("without alpha")
	s.want("Red (TAK team)[alpha] Red (TAK team)[bravo carol]", "without bravo")
}

// Who names no team is shown in the default colour, and in that of a team that has added them.
func TestWhoNamesNoTeam(t *testing.T) {
	n := world(t, "alpha", "bravo", "carol")
	a, b, carol := n[0].device("ANDROID-aa", "alpha"), n[1].device("ANDROID-bb", "bravo"), n[2].user.self.ID
	s := section{t: t, a: a, c: &device{node: n[2]}}
	b.join("Red", a)
	a.toTeam(defaultTeam, "cyan")
	in := b.make(managedTeamTitle("Red"), carol)
	b.wait("carol in red", func(e cot.Event) bool { return e.UID == uidOf(carol) && e.Find("__group").Attr("name") == "Red" })
	b.toTeam("Red", "red")
	s.want("Cyan (TAK team)[alpha carol] Red (TAK team)[bravo carol]", "cyan", "red")
	b.change(in, GroupChange{Remove: []PersonID{carol}})
	b.wait("carol in cyan", func(e cot.Event) bool { return e.UID == uidOf(carol) && e.Find("__group").Attr("name") == defaultTeam })
}

func TestTeamsMadeApartBecomeOne(t *testing.T) {
	kept := func(in ConversationID, equals bool) Group {
		return Group{In: in, Title: managedTeamTitle("Red"), Inside: true, Equals: equals}
	}
	groups := []Group{kept("room:c", true), kept("room:a", false), kept("room:b", true)}
	if g := teamGroup(groups, "Red"); g.In != "room:b" || teamChat(groups, groups[0], "Red") != "Red" || teamChat(groups, groups[1], "Red") != "" {
		t.Errorf("the team writes in %s", g.In)
	}
	groups = append(groups, Group{In: "room:d", Title: "red", Inside: true})
	if g := teamGroup(groups, "Red"); g.In != "room:d" || teamChat(groups, groups[0], "Red") != "" {
		t.Errorf("with a room of its colour the team writes in %s", g.In)
	}
}
