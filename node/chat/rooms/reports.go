package rooms

import (
	"slices"

	"outrider/mesh/envelope/room"
	"outrider/mesh/identity"
	"outrider/node/chat/epochs"
	"outrider/node/chat/internal/chat"
)

// PolicyMembers returns a default room and its members, archive users included, without any
// user's keys. A zero conversation means the room of Everybody. Other rooms have no members here.
func PolicyMembers(cfg *chat.Config, in identity.Conversation) (identity.Conversation, []identity.UserID) {
	named := func(group, title string) identity.Conversation {
		return identity.Conversation{Kind: chat.KindRoom, ID: room.Default(cfg.Network, group, title)}
	}
	all := chat.SecurityGroup{Rest: true}
	groups := map[identity.Conversation]chat.SecurityGroup{BuiltIn(cfg): all}
	var titles []string
	for _, g := range cfg.Policies.Groups() {
		for _, title := range g.Rooms {
			groups[named(g.Name, title)] = g
		}
		for _, title := range g.NetworkRooms {
			groups[named("", title)] = all
			titles = append(titles, title)
		}
	}
	if in.IsZero() && len(titles) > 0 {
		in = named("", slices.Min(titles))
	} else if in.IsZero() {
		in = BuiltIn(cfg)
	}
	return in, peopleOf(cfg, new(epochs.Archive), groups[in])
}

// InDefault reports whether a user is a member of one of this user's default rooms.
func InDefault(rs *Rooms, in identity.Conversation, u identity.UserID) bool {
	return in.Kind == chat.KindRoom && rs.defaults.isMember(in.ID, u)
}
