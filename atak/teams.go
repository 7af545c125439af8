package atak

import (
	"cmp"
	"context"
	"errors"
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

// kept returns the groups that the bridge keeps for a team. Nodes that were apart have each
// made one: all go on with the first.
func kept(groups []Group, colour string) []Group {
	list := slices.DeleteFunc(called(groups, keptTitle(colour)), func(g Group) bool { return !g.Equals })
	slices.SortFunc(list, func(a, b Group) int { return cmp.Compare(a.In, b.In) })
	return list
}

// teamGroup returns the group in which the user writes to a team; the zero one if there is none.
func teamGroup(groups []Group, colour string) (g Group) {
	if len(called(groups, colour)) > 0 {
		g, _ = standing(groups, colour)
	} else if list := kept(groups, colour); len(list) > 0 {
		g = list[0]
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
func (dir *directory) team(ctx context.Context, colour string, e cot.Event) (Person, error) {
	r := dir.roll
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
	people, err := contactsOf(ctx, dir.user, dir.self)
	if err != nil {
		return Person{}, err
	}
	g, listed := teamGroup(groups, colour), listingOf(e.Find("__chat"), "", dir.self.ID).people
	var mates, others []PersonID
	for _, p := range people {
		named := dir.people.Teams(p.ID)
		if slices.Contains(named, colour) || len(named) == 0 && (g.has(p.ID) || p.Keys && (colour == defaultTeam || slices.Contains(listed, p.ID))) {
			mates = append(mates, p.ID)
		} else {
			others = append(others, p.ID)
		}
	}
	if len(mates) == 0 {
		return Person{}, misaddressed("nobody else is known to be in team " + colour)
	}
	for _, g := range kept(groups, colour) {
		if fits, err := r.fit(ctx, g, mates, others); fits || err != nil {
			return g.address(), err
		}
	}
	defer r.stale.Store(true)
	in, err := r.user.MakeGroup(ctx, keptTitle(colour), mates, act("team", e.UID, Person{}))
	return Person{In: in, Name: keptTitle(colour)}, err
}

// fit gives a group the mates as its members, and none of the others. A group may refuse
// that: nobody can remove who has made it. The user then leaves it.
func (r *roll) fit(ctx context.Context, g Group, mates, others []PersonID) (bool, error) {
	do := GroupChange{
		Add:    slices.DeleteFunc(slices.Clone(mates), g.has),
		Remove: slices.DeleteFunc(slices.Clone(others), func(p PersonID) bool { return !g.has(p) }),
	}
	if len(do.Add)+len(do.Remove) == 0 {
		return true, nil
	}
	defer r.stale.Store(true)
	err := r.user.ChangeGroup(ctx, g.In, do)
	if _, refused := errors.AsType[*Forbidden](err); !refused {
		return err == nil, err
	}
	_ = r.user.ChangeGroup(ctx, g.In, GroupChange{Leave: true}) // else it is passed over each time
	return false, nil
}
