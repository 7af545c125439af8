package atak

import (
	"cmp"
	"context"
	"slices"

	"outrider/atak/cot"
)

// A team is everybody whose device names one colour. Its chat is the user's room of that
// title. Without one it is a group that the bridge keeps: each chat to the team first
// makes its members those whom the writer's devices show in that colour.

// teams are the colours that clients know; each has a chat of its name.
var teams = []string{
	"White", "Yellow", "Orange", "Magenta", "Red", "Maroon", "Purple", "Dark Blue", "Blue", "Cyan", "Teal", "Green", "Dark Green", "Brown",
}

// defaultTeam is the team of a client that has chosen none.
const defaultTeam = "Cyan"

// keptTitle is that of the group that the bridge keeps. Nobody chooses it by chance.
func keptTitle(colour string) string { return colour + " (TAK team)" }

// teamGroup returns the group in which the user writes to a team; the zero one if there is
// none. Nodes that were apart have each made one: all go on with the same of those.
func teamGroup(groups []Group, colour string) (g Group) {
	if len(called(groups, colour)) > 0 {
		g, _ = standing(groups, colour)
		return g
	}
	for _, kept := range called(groups, keptTitle(colour)) {
		if kept.Equals && (g.In == "" || kept.In < g.In) {
			g = kept
		}
	}
	return g
}

// teamChat returns a colour if what is said in a group stands in that team's chat, else nothing.
func teamChat(groups []Group, g Group, colour string) string {
	if g.Equals && g.Title == keptTitle(colour) && len(called(groups, colour)) == 0 {
		return colour
	}
	return titled(groups, g, colour)
}

// teamOf is the colour in which a device is shown somebody who names no team. A device writes in its
// team's chat only if it sees somebody of its colour, so the group's members have it.
func (r *roll) teamOf(ctx context.Context, p PersonID, c *client) string {
	team := cmp.Or(c.team(), defaultTeam)
	if team == defaultTeam {
		return team
	}
	groups, _ := r.all(ctx) // without them nobody is known to be in it
	if teamGroup(groups, team).has(p) {
		return team
	}
	return defaultTeam
}

// team returns where a chat to a team goes.
func (d *desk) team(ctx context.Context, colour string, e cot.Event) (Person, error) {
	r := d.roll
	r.made.changing.Lock()
	defer r.made.changing.Unlock()
	groups, err := r.all(ctx)
	if err != nil {
		return Person{}, err
	}
	if len(called(groups, colour)) > 0 || !slices.Contains(teams, colour) {
		g, err := standing(groups, colour)
		return g.address(), err
	}
	people, err := d.contacts(ctx)
	if err != nil {
		return Person{}, err
	}
	g, listed := teamGroup(groups, colour), listingOf(e.Find("__chat"), "", d.self.ID).people
	var do GroupChange
	alone := true
	for _, p := range people {
		named, member := d.people.Teams(p.ID), g.has(p.ID)
		belongs := slices.Contains(named, colour) ||
			len(named) == 0 && (member || p.Keys && (colour == defaultTeam || slices.Contains(listed, p.ID)))
		switch alone = alone && !belongs; {
		case belongs && !member:
			do.Add = append(do.Add, p.ID)
		case member && !belongs:
			do.Remove = append(do.Remove, p.ID)
		}
	}
	switch {
	case alone:
		return Person{}, misaddressed("nobody else is known to be in team " + colour)
	case g.In == "":
		g.Title = keptTitle(colour)
		g.In, err = r.user.MakeGroup(ctx, g.Title, do.Add, act("team", e.UID, Person{}))
	case len(do.Add)+len(do.Remove) > 0:
		err = r.user.ChangeGroup(ctx, g.In, do)
	default:
		return g.address(), nil
	}
	r.stale.Store(true)
	return g.address(), err
}
