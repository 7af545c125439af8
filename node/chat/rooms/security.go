package rooms

import (
	"slices"

	"outrider/mesh/identity"
	"outrider/node/chat/epochs"
	"outrider/node/chat/internal/chat"
)

// SecurityGroups returns the network's, each with the Members who can be in a room.
func SecurityGroups(rs *Rooms) []chat.SecurityGroup {
	groups := rs.Cfg.Policies.Groups()
	for i, g := range groups {
		groups[i].Members = peopleOf(rs.Cfg, rs.arch, g)
	}
	return groups
}

// peopleOf returns who of a security group can be in a room, by id.
func peopleOf(cfg *chat.Config, arch *epochs.Archive, g chat.SecurityGroup) []identity.UserID {
	users := slices.Clone(g.Members)
	if g.Rest {
		for _, u := range cfg.Roster.Users() {
			if !has(g.Except, u.ID) {
				users = append(users, u.ID)
			}
		}
		slices.SortFunc(users, identity.UserID.Compare)
	}
	return slices.DeleteFunc(users, func(u identity.UserID) bool { return arch.Reader(u) != nil || cfg.Roster.Revoked(u) })
}

// inGroup tells whether the policies put a user in a security group, revoked or not. The
// empty name stands for everybody.
func inGroup(p chat.Policies, name string, u identity.UserID) bool {
	return name == "" || slices.ContainsFunc(p.Groups(), func(g chat.SecurityGroup) bool {
		return g.Name == name && (has(g.Members, u) || g.Rest && !has(g.Except, u))
	})
}

// listed tells whether a policy names a user. Such an id is not mistyped, even if
// nothing else of its user has arrived here.
func listed(p chat.Policies, u identity.UserID) bool {
	return slices.ContainsFunc(p.Groups(), func(g chat.SecurityGroup) bool { return has(g.Members, u) })
}

// has searches users who are in the order of their ids.
func has(users []identity.UserID, u identity.UserID) bool {
	_, found := slices.BinarySearchFunc(users, u, identity.UserID.Compare)
	return found
}
