package tak

import (
	"context"
	"slices"

	"outrider/atak"
	"outrider/mesh/envelope"
	"outrider/mesh/envelope/room"
	"outrider/mesh/identity"
	"outrider/node/chat"
)

// Regroup notifies a user's clients that groups, or their members' names, have changed.
func (b *Bridge) Regroup(user identity.UserID) {
	if b != nil {
		b.srv.Regroup(atak.PersonID(user.String()))
	}
}

// Groups implements atak.User. The result always includes the room of all users of the network,
// and the groups that the user has left come last.
func (u *account) Groups(ctx context.Context) ([]atak.Group, error) {
	rooms, err := u.session.Rooms(ctx)
	if err != nil {
		return nil, u.failed(err)
	}
	all, err := u.session.Talk().Items().Everybody(ctx)
	if err != nil {
		return nil, u.failed(err)
	}
	unlisted := !slices.ContainsFunc(rooms, func(r chat.Room) bool { return r.In == all })
	if unlisted {
		rooms = append(rooms, chat.Room{In: all})
	}
	var inside, outside []atak.Group
	for _, r := range rooms {
		if whole, err := u.session.Room(ctx, r.In); err == nil { // it may have been forgotten meanwhile
			r = whole
		}
		g := atak.Group{In: atak.ConversationID(r.In.String()), Title: r.Title, Inside: r.Role != room.Outside, MayWrite: r.MayWrite, Changes: len(r.Steps)}
		g.Default, g.Equals = r.Default != nil && !r.Default.Frozen, r.Group && r.Default == nil && r.In != all
		g.Everybody, g.Unlisted = r.In == all, r.In == all && unlisted
		g.Public = r.Default != nil && r.Default.Public
		g.Clear = r.Default != nil && r.Default.Clear
		if !g.Inside {
			outside = append(outside, g)
			continue
		}
		for _, m := range r.Members {
			g.Members = append(g.Members, personOf(m.Person))
		}
		inside = append(inside, g)
	}
	return slices.Concat(inside, outside), nil
}

func (u *account) MakeGroup(ctx context.Context, title string, members []atak.PersonID, once string) (atak.ConversationID, error) {
	if err := u.bridge.permitted(u.id); err != nil {
		return "", err
	}
	ids, err := userIDs(members)
	if err != nil {
		return "", err
	}
	r, err := u.session.CreateRoom(ctx, chat.RoomDraft{Group: true, Edit: room.Edit{Title: &title}, Members: ids, Once: once})
	return atak.ConversationID(r.In.String()), u.failed(err)
}

func (u *account) ChangeGroup(ctx context.Context, in atak.ConversationID, c atak.GroupChange) error {
	id, err := u.address(in)
	if err != nil {
		return err
	}
	changes, err := changesOf(c)
	if err != nil {
		return err
	}
	for _, change := range changes {
		if _, err := u.session.ChangeRoom(ctx, id, change); err != nil {
			return u.failed(err)
		}
	}
	return nil
}

// changesOf converts a group change to room changes. The removal comes first, so that it takes
// effect even if the rest is refused.
func changesOf(c atak.GroupChange) (out []room.Change, err error) {
	remove, err := userIDs(c.Remove)
	if err != nil {
		return nil, err
	}
	add, err := userIDs(c.Add)
	if err != nil {
		return nil, err
	}
	if len(remove) > 0 {
		out = append(out, room.Change{Kind: envelope.OpRemove, Users: remove})
	}
	if len(add) > 0 {
		out = append(out, room.Change{Kind: envelope.OpAdd, Users: add, Role: room.Member})
	}
	if c.Title != "" {
		out = append(out, room.Change{Kind: envelope.OpSetPolicy, Edit: room.Edit{Title: &c.Title}})
	}
	if c.Leave {
		out = append(out, room.Change{Kind: envelope.OpLeave})
	}
	return out, nil
}

func userIDs(people []atak.PersonID) ([]identity.UserID, error) {
	ids := make([]identity.UserID, len(people))
	for i, p := range people {
		var err error
		if ids[i], err = identity.ParseUserID(string(p)); err != nil {
			return nil, &atak.Forbidden{Rule: "one of its contacts is not a user of this network"}
		}
	}
	return ids, nil
}
