package policy

import (
	"slices"

	"outrider/mesh/identity"
)

// Who is in a security group reads its default rooms. So the audience of a room that an
// admin with all roles has signed grows only by such an admin's version.

// limitAudience takes from g what limited admins have added to the audience of full's rooms.
func (g *Group) limitAudience(full Group) {
	g.approved, g.guarded = full.Members, len(full.Rooms) > 0
	if widened := func(title string) bool { return full.Names(title) && !slices.Contains(full.Clear, title) }; slices.ContainsFunc(g.Clear, widened) {
		g.Clear, g.AudienceIgnored = slices.DeleteFunc(slices.Clone(g.Clear), widened), true
	}
	if !g.guarded {
		return
	}
	for _, u := range g.Members {
		if !full.lists(u) {
			g.Disputed, g.AudienceIgnored = append(g.Disputed, u), true
		} else if slices.Contains(full.Disputed, u) {
			g.Disputed = append(g.Disputed, u)
		}
	}
	slices.SortFunc(g.Disputed, identity.UserID.Compare)
	g.Disputed = slices.Compact(g.Disputed)
}

// released returns the members whom only limited admins have taken out of g.
func (g Group) released() []identity.UserID {
	return slices.DeleteFunc(slices.Clone(g.approved), g.lists)
}
