package api

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"outrider/mesh/envelope"
	"outrider/mesh/envelope/room"
	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/internal/httpapi/httpd"
	"outrider/offline/typed"
)

// roomRoutes serves the endpoints for groups and rooms. Both are a chat.Room; in a group all
// members have the same rights.
type roomRoutes struct{}

func (c roomRoutes) add(m *router) {
	m.Handle("GET /v1/rooms", httpd.Users, c.list).Describe(httpd.Doc{
		Summary: "List groups and rooms", Response: wire.Rooms{},
		Text: "Returns `rooms` by title, without `steps` and `removal`. A room that the user has left stays listed for twice " +
			"the network's longest time to live, plus a week.",
	})
	m.Handle("POST /v1/rooms", httpd.Active, c.create).Describe(httpd.Doc{
		Summary: "Create a group or room", Request: wire.NewRoom{}, Response: wire.Room{}, Status: 201, Idempotent: true,
		Text: "Takes `title` (at most 128 bytes), and optionally `description` (1,024 bytes), `group`, `members` (names or " +
			"ids), `security_groups`, `ttl_s`, `burn_s` and `moderators_only`. A group takes none of the last three. " +
			"`security_groups` adds the current members of those groups. The room is durable when the response arrives. A " +
			"user has at most 1,024 groups and rooms, and any one other person can add the user to 128.",
	})
	m.Handle("GET /v1/rooms/security-groups", httpd.Member, c.securityGroups).Describe(httpd.Doc{
		Summary: "List security groups", Response: wire.SecurityGroups{},
		Text: "Returns `security_groups`, each with its `name` and the count `people`.",
	})
	m.Handle("GET /v1/rooms/{in}", httpd.Users, inRoom(oneRoom)).Describe(httpd.Doc{
		Summary: "Get a room", Response: wire.Room{},
		Text: "Includes `steps` and `removal`.",
	})
	m.Handle("POST /v1/rooms/{in}/settings", httpd.Active, changeHandler(envelope.OpSetPolicy)).Describe(httpd.Doc{
		Summary: "Change a room's settings", Request: wire.RoomSettings{}, Response: wire.Room{},
		Text: "Takes the fields to be set. `0` turns a timer off.",
	})
	m.Handle("POST /v1/rooms/{in}/add", httpd.Active, changeHandler(envelope.OpAdd)).Describe(httpd.Doc{
		Summary: "Add members", Request: wire.RoomPeople{}, Response: wire.Room{},
		Text: "Takes `members` (names or ids) or `security_groups`, and optionally the `role` `member` or `moderator`. Adding a " +
			"member again changes nothing. It also approves a request to join.",
	})
	m.Handle("POST /v1/rooms/{in}/remove", httpd.Active, changeHandler(envelope.OpRemove)).Describe(httpd.Doc{
		Summary: "Remove members", Request: wire.RoomPeople{}, Response: wire.Room{},
		Text: "Takes `members` (names or ids), and no `role`.",
	})
	m.Handle("POST /v1/rooms/{in}/role", httpd.Active, changeHandler(envelope.OpSetRole)).Describe(httpd.Doc{
		Summary: "Set members' roles", Request: wire.RoomPeople{}, Response: wire.Room{},
		Text: "Takes `members` (names or ids) and the `role` `member`, `moderator` or `owner`.",
	})
	m.Handle("POST /v1/rooms/{in}/leave", httpd.Users, changeHandler(envelope.OpLeave)).Describe(httpd.Doc{
		Summary: "Leave a room", Response: wire.Room{},
		Text: "The owner of a room must hand it over first. If the only member leaves, the room is deleted.",
	})
	m.Handle("POST /v1/rooms/{in}/delete", httpd.Active, inRoom(deleteRoom)).Describe(httpd.Doc{
		Summary: "Delete a room", Response: wire.Room{},
		Text: "The owner ends the room for all members. It then has `deleted`, the role `outside`, no members, and a step of " +
			"kind `delete`. Its messages stay until they expire.",
	})
	m.Handle("POST /v1/rooms/{in}/link", httpd.Active, createInviteLink).Describe(httpd.Doc{
		Summary: "Create a room link", Request: wire.NewRoomLink{}, Response: wire.RoomLink{}, Status: 201,
		Text: "`ttl_s` is 60 s to 30 days, by default 7 days. Returns `id`, `link`, `ends` and `qr`, the rows of the QR code " +
			"with `1` for dark. A room's `links` lists the links that the user has created on this node, at most 16.",
	})
	m.Handle("POST /v1/rooms/{in}/revoke", httpd.Users, inRoom(revokeLink)).Describe(httpd.Doc{
		Summary: "Revoke a room link", Request: wire.RevokedRoomLink{}, Response: wire.Room{},
		Text: "Revokes the link `id`, or all links with `{}`.",
	})
	m.Handle("POST /v1/rooms/{in}/refuse", httpd.Active, inRoom(refuseJoinRequests)).Describe(httpd.Doc{
		Summary: "Refuse requests to join", Request: wire.RoomPeople{}, Response: wire.Room{},
		Text: "Takes `members`.",
	})
	m.Handle("POST /v1/rooms/{in}/petition", httpd.Active, petition).Describe(httpd.Doc{
		Summary: "Ask an admin to name the room's owner", Request: wire.RoomPeople{}, Response: wire.GivenRoomLink{},
		Text: "`members` names the new owner. Returns the `link` that an admin must sign.",
	})
	m.Handle("POST /v1/rooms/join", httpd.Active, byLink(chat.RoomAccess.Join)).Describe(httpd.Doc{
		Summary: "Join a room by link", Request: wire.GivenRoomLink{}, Response: wire.Room{},
		Text: "`link` is an invite link, or a text that contains one. Returns the room as the link names it. Its `request` is " +
			"`waiting`, then `refused` or `link_ended`, and disappears once the user is a member. A user has at most 64 " +
			"requests. Members who may add people see the requests in `asking`, each with `id`, `name`, `via` and `time`.",
	})
	m.Handle("POST /v1/rooms/accept", httpd.Active, byLink(chat.RoomAccess.Accept)).Describe(httpd.Doc{
		Summary: "Apply an admin's approval to a room", Request: wire.GivenRoomLink{}, Response: wire.Room{},
		Text: "Takes the `link` that the admin has signed, and returns the room. The resulting step has `admin`, and an empty " +
			"`by`.",
	})
}

// shown removes from ms the messages of conversations that are hidden from the client of r.
func shown(r *httpd.Request, ms []chat.Message) []chat.Message {
	return slices.DeleteFunc(ms, func(m chat.Message) bool { return r.Hidden(m.In) })
}

func (roomRoutes) list(w http.ResponseWriter, r *httpd.Request) error {
	all, err := r.Session.Rooms(r.Context())
	if err != nil {
		return err
	}
	out := wire.Rooms{Rooms: make([]wire.Room, len(all))}
	for i, v := range all {
		out.Rooms[i] = roomFor(r, v)
	}
	httpd.WriteJSON(w, http.StatusOK, out)
	return nil
}

// inRoom returns a handler that resolves the room in the path, calls action, and responds with
// the resulting room.
func inRoom(action func(*httpd.Request, User, identity.Conversation) (chat.Room, error)) httpd.Handler {
	return func(w http.ResponseWriter, r *httpd.Request) error {
		c, err := namedConversation(r.Context(), r.Session, r.PathValue("in"))
		if err != nil {
			return err
		}
		v, err := action(r, r.Session, c)
		if err != nil {
			return err
		}
		httpd.WriteJSON(w, http.StatusOK, roomFor(r, v))
		return nil
	}
}

func oneRoom(r *httpd.Request, u User, c identity.Conversation) (chat.Room, error) {
	return u.Room(r.Context(), c)
}

func deleteRoom(r *httpd.Request, u User, c identity.Conversation) (chat.Room, error) {
	if err := r.Decode(nil); err != nil {
		return chat.Room{}, err
	}
	return u.ChangeRoom(r.Context(), c, room.Change{Kind: envelope.OpSetPolicy, Delete: true})
}

func (roomRoutes) create(w http.ResponseWriter, r *httpd.Request) (err error) {
	var in wire.NewRoom
	if err := r.Decode(&in); err != nil {
		return err
	}
	d := chat.RoomDraft{Group: in.Group}
	if d.Edit, err = parseRoomEdit(in.RoomSettings); err != nil {
		return err
	}
	if d.Members, err = resolveMembers(r, in.Members, in.SecurityGroups); err != nil {
		return err
	}
	if d.Once, err = r.IdempotencyKey(); err != nil {
		return err
	}
	v, err := r.Session.CreateRoom(r.Context(), d)
	if err != nil {
		return err
	}
	w.Header().Set("Location", "/v1/rooms/"+v.In.String())
	httpd.WriteJSON(w, http.StatusCreated, roomFor(r, v))
	return nil
}

// changeHandler returns the handler for one kind of change to a room.
func changeHandler(kind envelope.OpKind) httpd.Handler {
	return inRoom(func(r *httpd.Request, u User, c identity.Conversation) (chat.Room, error) {
		change, err := decodeRoomChange(r, kind)
		if err != nil {
			return chat.Room{}, err
		}
		return u.ChangeRoom(r.Context(), c, change)
	})
}

// decodeRoomChange reads a change of the given kind from the request body.
func decodeRoomChange(r *httpd.Request, kind envelope.OpKind) (c room.Change, err error) {
	c.Kind = kind
	switch kind {
	case envelope.OpLeave:
		return c, r.Decode(nil)
	case envelope.OpSetPolicy:
		var in wire.RoomSettings
		if err := r.Decode(&in); err != nil {
			return c, err
		}
		if in == (wire.RoomSettings{}) {
			return c, httpd.BadRequest("name at least one of title, description, ttl_s, burn_s and moderators_only")
		}
		c.Edit, err = parseRoomEdit(in)
		return c, err
	}
	var in wire.RoomPeople
	if err := r.Decode(&in); err != nil {
		return c, err
	}
	switch {
	case len(in.SecurityGroups) > 0 && kind != envelope.OpAdd:
		return c, httpd.BadRequest("security groups are added; to remove people or give roles, name them")
	case len(in.Members)+len(in.SecurityGroups) == 0:
		return c, httpd.BadRequest("members must name at least one person")
	}
	if c.Role, err = parseRole(kind, in); err != nil {
		return c, err
	}
	c.Users, err = resolveMembers(r, in.Members, in.SecurityGroups)
	return c, err
}

// roleNames has the API's name for each room.Role.
var roleNames = []string{room.Outside: "outside", room.Member: "member", room.Moderator: "moderator", room.Owner: "owner"}

// parseRole returns the role that a request names, and checks that the change can give it.
func parseRole(kind envelope.OpKind, in wire.RoomPeople) (room.Role, error) {
	role := room.Role(max(0, slices.Index(roleNames, in.Role)))
	switch {
	case kind == envelope.OpRemove && in.Role != "":
		return 0, httpd.BadRequest("a member who is being removed cannot be given a role")
	case kind == envelope.OpAdd && in.Role == "":
		return room.Member, nil
	case kind == envelope.OpAdd && role != room.Member && role != room.Moderator:
		return 0, httpd.BadRequest("role must be member or moderator")
	case kind == envelope.OpSetRole && role == room.Outside:
		return 0, httpd.BadRequest("role must be member, moderator or owner")
	case role == room.Owner && len(in.Members) > 1:
		return 0, httpd.BadRequest("a room has one owner")
	}
	return role, nil
}

func parseRoomEdit(s wire.RoomSettings) (room.Edit, error) {
	if s.TTLS != nil && *s.TTLS > httpd.MaxTTLSeconds || s.BurnS != nil && *s.BurnS > httpd.MaxTTLSeconds {
		return room.Edit{}, httpd.BadRequest("ttl_s and burn_s must be 0 to %d", int64(httpd.MaxTTLSeconds))
	}
	return room.Edit{Title: s.Title, Description: s.Description, Lifetime: s.TTLS, Burn: s.BurnS, ModeratorsOnly: s.ModeratorsOnly}, nil
}

// resolveMembers returns the ids of the named users and of all members of the named security groups.
func resolveMembers(r *httpd.Request, names, groups []string) (ids []identity.UserID, err error) {
	ctx, u := r.Context(), r.Session
	if len(names) > chat.MaxInRoom {
		return nil, httpd.BadRequest("members names %d people; a group or room has at most %d", len(names), chat.MaxInRoom)
	}
	for i, name := range names {
		if name == "" || len(name) > httpd.MaxName {
			return nil, httpd.BadRequest("members must be user ids or unique names")
		}
		id, err := u.Resolve(ctx, name)
		if err != nil {
			return nil, &chat.Plain{Text: fmt.Sprintf("person %d of %d: %s", i+1, len(names), Sentence(err)), Is: err}
		}
		ids = append(ids, id)
	}
	if len(groups) == 0 {
		return ids, nil
	}
	if err := r.Require(httpd.Member); err != nil { // the room would list the groups' members
		return nil, err
	}
	known, err := u.RoomDesk().SecurityGroups(ctx)
	if err != nil {
		return nil, err
	}
	for _, name := range slices.Compact(slices.Sorted(slices.Values(groups))) {
		i := slices.IndexFunc(known, func(g chat.SecurityGroup) bool { return strings.EqualFold(g.Name, name) })
		if i < 0 {
			return nil, httpd.Fail(http.StatusNotFound, "not_found", "no security group of that name has a policy at this node", "outrider policy list shows those that have")
		}
		if len(known[i].Members) == 0 {
			return nil, httpd.BadRequest("the security group %s has nobody who can be in a room", known[i].Name)
		}
		ids = append(ids, known[i].Members...)
		slices.SortFunc(ids, identity.UserID.Compare)
		ids = slices.Compact(ids)
	}
	return ids, nil
}

func (roomRoutes) securityGroups(w http.ResponseWriter, r *httpd.Request) error {
	all, err := r.Session.RoomDesk().SecurityGroups(r.Context())
	if err != nil {
		return err
	}
	out := wire.SecurityGroups{Groups: make([]wire.SecurityGroup, len(all))}
	for i, g := range all {
		out.Groups[i] = wire.SecurityGroup{Name: g.Name, People: len(g.Members)}
	}
	httpd.WriteJSON(w, http.StatusOK, out)
	return nil
}

// namedConversation resolves a conversation's name, which is KIND:ID, "group:TITLE" or
// "room:TITLE". Among rooms with the same title, those of which u is a member are preferred.
func namedConversation(ctx context.Context, u Rooms, name string) (identity.Conversation, error) {
	c, err := identity.ParseConversation(name)
	if err == nil && c.Kind != "group" {
		return c, nil
	}
	title, ok := wire.RoomTitle(name)
	if !ok {
		return c, httpd.BadRequest("in must be what GET /v1/conversations gives as in, KIND:ID, or room:TITLE")
	}
	all, err := u.Rooms(ctx)
	if err != nil {
		return c, err
	}
	found := typed.Named(all, func(r chat.Room) string { return r.Title }, title)
	if inside := slices.DeleteFunc(slices.Clone(found), func(r chat.Room) bool { return r.Role == room.Outside }); len(inside) > 0 {
		found = inside
	}
	switch len(found) {
	case 0:
		return c, httpd.Fail(http.StatusNotFound, "not_found", "you are in no group or room of that title", "outrider group list shows them")
	case 1:
		return found[0].In, nil
	}
	var ids []string
	for _, r := range found[:min(3, len(found))] {
		ids = append(ids, r.In.String())
	}
	return c, httpd.Fail(http.StatusConflict, "ambiguous", fmt.Sprintf("%d groups and rooms have that title: use the id, %s", len(found), strings.Join(ids, ", ")),
		"outrider group show ID tells who is in each")
}

// stepKinds has the API's name for each kind of change in a room's history.
var stepKinds = map[envelope.OpKind]string{
	envelope.OpCreate: "create", envelope.OpAdd: "add", envelope.OpRemove: "remove", envelope.OpSetRole: "role",
	envelope.OpSetPolicy: "settings", envelope.OpLeave: "leave",
}

// removalView reports which members have confirmed the room's last removal of members, or nil
// if there is none.
func removalView(r chat.Room) *wire.RoomRemoval {
	if r.Removal == nil {
		return nil
	}
	v := &wire.RoomRemoval{Known: len(r.Members), Unaware: []wire.Person{}}
	for _, p := range r.Removal.Of {
		v.Of = append(v.Of, personView(p))
	}
	for _, m := range r.Members { // keeps the order of r.Members
		if slices.ContainsFunc(r.Removal.Unaware, func(p chat.Person) bool { return p.ID == m.ID }) {
			v.Known = v.Known - 1
			v.Unaware = append(v.Unaware, personView(m.Person))
		}
	}
	return v
}

// roomFor returns the room as the caller may see it. A blocked or revoked user sees no other
// people in it, because a default room (one that a policy defines) can list all users of the
// network.
func roomFor(r *httpd.Request, v chat.Room) wire.Room {
	out := roomView(v)
	if !r.Kind.Has(httpd.Active) {
		out.Members = slices.DeleteFunc(out.Members, func(m wire.RoomMember) bool { return m.ID != r.User.String() })
		out.Steps = nil
		out.Asking = nil
		out.Removal = nil
	}
	return out
}

func roomView(r chat.Room) wire.Room {
	v := wire.Room{
		In: r.In.String(), Conversation: r.Conversation.String(), Group: r.Group, Title: r.Title, Description: r.Description, TTLS: r.Lifetime,
		BurnS: r.Burn, ModeratorsOnly: r.ModeratorsOnly, Role: roleNames[r.Role], MayWrite: r.MayWrite, Members: make([]wire.RoomMember, len(r.Members)),
		Default: (*wire.DefaultRoom)(r.Default), Deleted: r.Deleted, Request: string(r.Request), Removal: removalView(r),
	}
	for _, l := range r.Links {
		v.Links = append(v.Links, roomLinkView(l))
	}
	for _, a := range r.Asking {
		v.Asking = append(v.Asking, wire.RoomAsker{Person: personView(a.Person), Via: personView(a.Via), Time: wire.At(a.At)})
	}
	for i, m := range r.Members {
		v.Members[i] = wire.RoomMember{
			Person: personView(m.Person), Role: roleNames[m.Role], AddedBy: personView(m.AddedBy), HasKeys: m.HasKeys, KeyChanged: m.KeyChanged, Outdated: m.Old,
		}
	}
	for _, s := range r.Steps {
		e := s.Edit
		step := wire.RoomStep{
			RoomSettings: wire.RoomSettings{Title: e.Title, Description: e.Description, TTLS: e.Lifetime, BurnS: e.Burn, ModeratorsOnly: e.ModeratorsOnly},
			Kind:         stepKinds[s.Kind], By: personView(s.By), Time: wire.At(s.At), Void: s.Void, Admin: s.Admin,
		}
		if s.Delete {
			step.Kind = "delete"
		}
		if s.Role != room.Outside {
			step.Role = roleNames[s.Role]
		}
		for _, p := range s.People {
			step.People = append(step.People, personView(p))
		}
		v.Steps = append(v.Steps, step)
	}
	return v
}
