package policy

import (
	"slices"

	"outrider/mesh/identity"
)

// MayErase reports whether a user may erase their node. Membership of a group with that option
// does not count if only an admin with limited roles has granted it. Nor does the group "default",
// to which anybody who invites can add a user.
func (s State) MayErase(user identity.UserID) bool {
	return s.grants(user, func(sw *Switches) bool { return sw.MayErase })
}

// grants reports whether a full admin has put the user into a group that has an option on.
func (s State) grants(user identity.UserID, on func(*Switches) bool) bool {
	return !s.Lost && slices.ContainsFunc(s.groupsOf(user), func(g *Group) bool {
		return on(&g.Switches) && slices.Contains(g.approved, user)
	})
}
