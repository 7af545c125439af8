package policy

import (
	"slices"

	"outrider/mesh/identity"
)

// The members of a security group read its default rooms. So once a full admin has signed a
// room, only a full admin's version can widen its audience.

// limitAudience cancels what limited admins have added to the audience of full's rooms. full is
// the group according to full admins' versions alone.
func (g *Group) limitAudience(full Group) {
	g.approved, g.guarded = full.Members, len(full.Rooms) > 0
	widened := func(title string) bool { return full.Names(title) && !slices.Contains(full.Clear, title) }
	if slices.ContainsFunc(g.Clear, widened) {
		g.Clear = slices.DeleteFunc(slices.Clone(g.Clear), widened)
		g.AudienceIgnored = true
	}
	if !g.guarded {
		return
	}
	for _, u := range g.Members {
		if !full.lists(u) {
			g.Disputed = append(g.Disputed, u)
			g.AudienceIgnored = true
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
