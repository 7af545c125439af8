package rooms

import (
	"slices"

	"outrider/mesh/identity"
	"outrider/node/chat/epochs"
	"outrider/node/chat/internal/chat"
)

// SecurityGroups returns the network's security groups. Members lists only the users who can be in
// a room.
func SecurityGroups(rs *Rooms) []chat.SecurityGroup {
	groups := rs.Cfg.Policies.Groups()
	for i, g := range groups {
		groups[i].Members = peopleOf(rs.Cfg, rs.arch, g)
	}
	return groups
}

// peopleOf returns the users of a security group who can be in a room, sorted by ID. It omits
// archive users and revoked users.
func peopleOf(cfg *chat.Config, arch *epochs.Archive, g chat.SecurityGroup) []identity.UserID {
	users := slices.Clone(g.Members)
	if g.Rest {
		for _, u := range cfg.Roster.Users() {
			if !containsSorted(g.Except, u.ID) {
				users = append(users, u.ID)
			}
		}
		slices.SortFunc(users, identity.UserID.Compare)
	}
	return slices.DeleteFunc(users, func(u identity.UserID) bool { return arch.Reader(u) != nil || cfg.Roster.Revoked(u) })
}

// inGroup reports whether the policies put a user in a security group, even if the user is revoked.
// The empty name means all users.
func inGroup(p chat.Policies, name string, u identity.UserID) bool {
	return name == "" || slices.ContainsFunc(p.Groups(), func(g chat.SecurityGroup) bool {
		return g.Name == name && (containsSorted(g.Members, u) || g.Rest && !containsSorted(g.Except, u))
	})
}

// listed reports whether a policy names a user. An ID that a policy names is not a typing
// error, even if nothing else about the user has arrived here.
func listed(p chat.Policies, u identity.UserID) bool {
	return slices.ContainsFunc(p.Groups(), func(g chat.SecurityGroup) bool { return containsSorted(g.Members, u) })
}

// containsSorted reports whether users, which must be sorted by ID, contains u.
func containsSorted(users []identity.UserID, u identity.UserID) bool {
	_, found := slices.BinarySearchFunc(users, u, identity.UserID.Compare)
	return found
}
