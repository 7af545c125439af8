package atak

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"outrider/atak/cot"
)

// A team is everybody whose device names the same colour. The team's chat is the user's room with
// that title. Without such a room, the bridge manages a group: before each chat to the team, it
// sets the members to the people whom the writer's devices show in that colour.

// teams are the colours that clients know; each has a chat of its name.
var teams = []string{
	"White", "Yellow", "Orange", "Magenta", "Red", "Maroon", "Purple", "Dark Blue", "Blue", "Cyan", "Teal", "Green", "Dark Green", "Brown",
}

// defaultTeam is the team of a client that has chosen none.
const defaultTeam = "Cyan"

// managedTeamTitle returns the title of the group that the bridge manages for a team. A user is
// unlikely to choose that title by chance.
func managedTeamTitle(colour string) string { return colour + " (TAK team)" }

// managedTeamGroups returns the groups that the bridge manages for a team, sorted by id. During a partition each
// side may have created one; all nodes continue with the first.
func managedTeamGroups(groups []Group, colour string) []Group {
	list := slices.DeleteFunc(groupsTitled(groups, managedTeamTitle(colour)), func(g Group) bool { return !g.Equals })
	slices.SortFunc(list, func(a, b Group) int { return cmp.Compare(a.In, b.In) })
	return list
}

// teamGroup returns the group in which the user writes to a team, or the zero Group.
func teamGroup(groups []Group, colour string) (g Group) {
	if len(groupsTitled(groups, colour)) > 0 {
		g, _ = builtInChatGroup(groups, colour)
	} else if list := managedTeamGroups(groups, colour); len(list) > 0 {
		g = list[0]
	}
	return g
}

// teamChat returns colour if g's messages belong in that team's chat, and "" otherwise.
func teamChat(groups []Group, g Group, colour string) string {
	if g.Equals && g.Title == managedTeamTitle(colour) && len(groupsTitled(groups, colour)) == 0 {
		return colour
	}
	return titled(groups, g, colour)
}

// teamOf returns the colour in which a device sees a person who names no team. A device writes in
// its team's chat only if it sees somebody of its colour, so members of the team's group get that
// colour.
func (r *groupIndex) teamOf(ctx context.Context, p PersonID, c *client) string {
	team := cmp.Or(c.team(), defaultTeam)
	if team == defaultTeam {
		return team
	}
	groups, _ := r.all(ctx) // on error, nobody counts as a member
	if teamGroup(groups, team).has(p) {
		return team
	}
	return defaultTeam
}

// team returns the conversation for a chat to a team, and creates or updates its group if necessary.
func (dir *directory) team(ctx context.Context, colour string, e cot.Event) (Person, error) {
	r := dir.groupIndex
	r.made.changing.Lock()
	defer r.made.changing.Unlock()
	groups, err := r.all(ctx)
	if err != nil {
		return Person{}, err
	}
	if len(groupsTitled(groups, colour)) > 0 || !slices.Contains(teams, colour) {
		g, err := builtInChatGroup(groups, colour)
		return g.address(), err
	}
	people, err := usersOf(ctx, dir.user, dir.self)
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
		return Person{}, addressError("nobody else is known to be in team " + colour)
	}
	for _, g := range managedTeamGroups(groups, colour) {
		if fits, err := r.fit(ctx, g, mates, others); fits || err != nil {
			return g.address(), err
		}
	}
	defer r.stale.Store(true)
	in, err := r.user.MakeGroup(ctx, managedTeamTitle(colour), mates, idempotencyKey("team", e.UID, Person{}))
	return Person{In: in, Name: managedTeamTitle(colour)}, err
}

// fit adds the people in mates to a group and removes those in others, and reports whether it
// succeeded. The change may be forbidden, because nobody can remove a group's creator. In that
// case the user leaves the group.
func (r *groupIndex) fit(ctx context.Context, g Group, mates, others []PersonID) (bool, error) {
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
	_ = r.user.ChangeGroup(ctx, g.In, GroupChange{Leave: true}) // on failure, the group is skipped again next time
	return false, nil
}
