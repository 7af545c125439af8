package rooms

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/mesh/envelope/room"
	"outrider/mesh/identity"
	"outrider/node/chat/epochs"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// defaults are the rooms that policies name. They have no operations: id and members
// follow from what every node is told anyway. What is kept here is only what a policy
// says no more.
type defaults struct {
	history.Owner
	hist *history.History
	recs *history.Records
	arch *epochs.Archive

	rooms  map[envelope.ConversationID]*defaultRoom // nil until they are read
	policy <-chan struct{}                          // closed when rooms are behind the policies
}

// A defaultRoom is one that this user is or was in. An archive's reader has all.
type defaultRoom struct {
	ID      envelope.ConversationID       `cbor:"1,keyasint"`
	Title   string                        `cbor:"2,keyasint"`
	Group   string                        `cbor:"3,keyasint,omitempty"` // empty: everybody
	Members []identity.UserID             `cbor:"4,keyasint,omitempty"` // by id
	Gone    map[identity.UserID]departure `cbor:"5,keyasint,omitempty"`
	Frozen  bool                          `cbor:"6,keyasint,omitempty"`
	Crowd   int                           `cbor:"7,keyasint,omitempty"`
	Out     int64                         `cbor:"8,keyasint,omitempty"` // since when this user cannot write, s of Clock.Elapsed
	Until   int64                         `cbor:"9,keyasint,omitempty"` // who is no member now could write until then at most, ms since 1970

	noted  envelope.EpochID // in which the archive was told of it
	dirty  bool
	public bool // by the policies of now
}

// A departure is how somebody has left the security group.
type departure struct {
	Until  int64 `cbor:"1,keyasint"` // they could write until then, ms since 1970
	Learnt int64 `cbor:"2,keyasint"` // s of Clock.Elapsed
}

// recDefault + id is the record of a defaultRoom.
const recDefault = "room/default/"

// maxGone bounds the departures of one room, so that it fits its record.
const maxGone = 1024

func (d *defaultRoom) in() identity.Conversation {
	return identity.Conversation{Kind: chat.KindRoom, ID: d.ID}
}

func (d *defaultRoom) open(u identity.UserID) bool { return !d.Frozen && has(d.Members, u) }

// all never lags behind the policies: a user who logs in and writes at once seals for
// nobody who has left meanwhile.
func (ds *defaults) all() map[envelope.ConversationID]*defaultRoom {
	if ds.rooms == nil && !ds.hist.Closed() {
		ds.rooms = map[envelope.ConversationID]*defaultRoom{}
		for name := range ds.recs.Records(recDefault) {
			if d := new(defaultRoom); ds.recs.Read(name, d) {
				ds.rooms[d.ID] = d
			}
		}
		ds.follow()
	}
	select {
	case <-ds.policy:
		ds.follow()
	default:
	}
	return ds.rooms
}

// of returns nil if a conversation is no default room of this user.
func (ds *defaults) of(c identity.Conversation) *defaultRoom {
	if c.Kind != chat.KindRoom {
		return nil
	}
	return ds.all()[c.ID]
}

func (ds *defaults) isMember(id envelope.ConversationID, u identity.UserID) bool {
	d := ds.all()[id]
	return d != nil && has(d.Members, u)
}

// IsDefault tells whether a policy names or named a room.
func IsDefault(rs *Rooms, id envelope.ConversationID) bool { return rs.defaults.all()[id] != nil }

// IsPublic tells whether a policy lets outsiders read the texts of a conversation.
func IsPublic(rs *Rooms, c identity.Conversation) bool {
	d := rs.defaults.of(c)
	return d != nil && d.public
}

// follow makes the rooms what the policies and the roster say.
func (ds *defaults) follow() {
	if ds.rooms == nil {
		return
	}
	ds.policy = ds.Cfg.Policies.Changed()
	groups, named := map[string]chat.SecurityGroup{"": {Rest: true}}, map[envelope.ConversationID]*defaultRoom{}
	for _, g := range ds.Cfg.Policies.Groups() {
		groups[g.Name] = g
		for group, titles := range map[string][]string{g.Name: g.Rooms, "": g.NetworkRooms} {
			for _, title := range titles {
				id := room.Default(ds.Cfg.Network, group, title)
				named[id] = &defaultRoom{ID: id, Title: title, Group: group, public: group != "" && slices.Contains(g.PublicRooms, title)}
			}
		}
	}
	named[everybodyID(ds.Cfg)] = everybody(ds.Cfg)
	for _, p := range ds.Cfg.Partners.All() {
		if group := "@" + p.Label; len(p.Theirs) > 0 { // no policy can name such a group
			groups[group] = chat.SecurityGroup{Members: slices.SortedFunc(slices.Values(slices.Concat(p.Ours, p.Theirs)), identity.UserID.Compare), Issued: p.Changed}
			named[p.Room] = &defaultRoom{ID: p.Room, Title: p.Title, Group: group}
		}
	}
	people := map[string][]identity.UserID{}
	peopleIn := func(group string) []identity.UserID {
		if _, known := people[group]; !known {
			people[group] = peopleOf(ds.Cfg, ds.arch, groups[group])
		}
		return people[group]
	}
	for id, d := range named {
		if ds.rooms[id] == nil && (ds.arch.Archives() || has(peopleIn(d.Group), ds.User)) {
			d.Members, d.dirty, ds.rooms[id] = []identity.UserID{ds.User}, true, d
		}
	}
	for id, d := range ds.rooms {
		if public := named[id] != nil && named[id].public; public != d.public {
			d.public, d.dirty = public, true
		}
		if g, known := groups[d.Group]; known {
			ds.update(d, peopleIn(d.Group), named[id] != nil, max(0, g.Issued.Add(time.Minute).UnixMilli()))
		} else { // withdrawn or lost: nothing says that anybody has left
			ds.update(d, d.Members, false, d.Until)
		}
	}
}

// update gives a room its people. While this user cannot write there, nobody comes in.
func (ds *defaults) update(d *defaultRoom, people []identity.UserID, named bool, until int64) {
	crowd := 0
	if named && len(people) > chat.MaxInRoom {
		crowd = len(people)
	}
	frozen := !named || crowd > 0
	live := !frozen && (ds.arch.Archives() || has(people, ds.User))
	if !live {
		people = slices.DeleteFunc(slices.Clone(d.Members), func(u identity.UserID) bool { return !has(people, u) })
	}
	if slices.Equal(people, d.Members) && frozen == d.Frozen && crowd == d.Crowd && live == (d.Out == 0) && (!live || until == d.Until) {
		return
	}
	gone := map[identity.UserID]departure{}
	for _, u := range d.Members {
		if !has(people, u) {
			gone[u] = departure{until, ds.Elapsed()}
		}
	}
	for _, u := range slices.SortedFunc(maps.Keys(d.Gone), func(a, b identity.UserID) int { return cmp.Compare(d.Gone[b].Learnt, d.Gone[a].Learnt) }) {
		if len(gone) < maxGone && !has(people, u) {
			gone[u] = d.Gone[u]
		}
	}
	d.Members, d.Gone, d.Frozen, d.Crowd, d.dirty = people, gone, frozen, crowd, true
	if live {
		d.Out, d.Until = 0, until
	} else if d.Out == 0 {
		d.Out = max(1, ds.Elapsed())
	}
}

// tendDefaults follows the network, makes that durable, and forgets rooms whose messages have ended.
func (rs *Rooms) tendDefaults(ctx context.Context) {
	rs.defaults.all()
	rs.defaults.follow()
	for _, d := range rs.defaults.rooms {
		over := d.Out > 0 && d.Crowd == 0 && rs.Elapsed()-d.Out > remembered(rs.Cfg.MaxTTL)
		if rs.hist.Closed() || !d.dirty && !over || rs.defaults.silent(d) {
			continue
		}
		t := rs.hist.Begin()
		if over {
			rs.recs.Set(t, recDefault+d.ID.String(), nil)
			rs.hist.DropConv(t, d.in())
		} else {
			rs.recs.Set(t, recDefault+d.ID.String(), d)
			enlist(rs, t, d.in())
		}
		if err := rs.hist.CommitRows(ctx, t); err != nil {
			if !history.Quiet(err) {
				rs.Cfg.Log.Warn("chat: cannot update a default room", "err", err)
			}
			return
		}
		if d.dirty = false; over {
			delete(rs.defaults.rooms, d.ID)
		}
		tell(rs, d.in())
	}
}

// admitInDefault is Rooms.Admit in a default room.
func (rs *Rooms) admitInDefault(d *defaultRoom, m *envelope.Opened, visible bool) (late bool, err error) {
	if has(d.Members, m.User) || rs.Cfg.Roster.Revoked(m.User) && inGroup(rs.Cfg.Policies, d.Group, m.User) {
		if d.Frozen && visible && rs.Elapsed()-d.Out >= rs.longest() { // until then from those who had not heard
			return false, ErrBehind
		}
		return false, nil
	}
	end, known := d.Gone[m.User]
	if !known { // they came and went unseen by this device; a member who sealed for them saw it
		info, _ := rs.epochs.Ring.Info(m.Epoch)
		end = departure{d.Until, rs.Elapsed()}
		known = slices.ContainsFunc(info.Members, func(o envelope.Member) bool { return o.Device == info.Issuer && has(d.Members, o.User) })
	}
	switch {
	case known && !visible && m.Inner.Type != content.TypeNeedRekey:
		return false, nil
	case known && visible && (m.Inner.Written() <= uint64(end.Until) || witnessed(rs, m)) && rs.Elapsed()-end.Learnt < rs.longest():
		return true, nil
	}
	return false, ErrBehind
}

// precedeInDefault sends empty news ahead of the first message of an epoch that is archived. The
// reader notes the room as it is then.
func (rs *Rooms) precedeInDefault(ctx context.Context, c identity.Conversation, e envelope.EpochID) error {
	d := rs.defaults.of(c)
	if d == nil || d.noted == e {
		return nil
	}
	info, _ := rs.epochs.Ring.Info(e)
	if slices.ContainsFunc(info.Members, func(m envelope.Member) bool { return rs.arch.Reader(m.User) != nil }) {
		if err := rs.seal(ctx, e, content.RoomNews{Room: d.ID}); err != nil {
			return err
		}
	}
	d.noted = e
	return nil
}

func (ds *defaults) mayWrite(d *defaultRoom) error {
	switch {
	case !has(d.Members, ds.User):
		return &chat.Plain{Text: "you are not in its security group any more", Is: chat.ErrRole}
	case d.Crowd > 0:
		return &chat.Plain{Text: fmt.Sprintf("its policy names %d people; a room has at most %d", d.Crowd, chat.MaxInRoom), Is: chat.ErrRoomState}
	case d.Frozen:
		return &chat.Plain{Text: "it is frozen: no policy names it any more", Is: chat.ErrRoomState}
	case len(d.Members) < 2:
		return &chat.Plain{Text: "nobody else is in it yet", Is: chat.ErrRoomState}
	}
	return nil
}

var errDefault = &chat.Plain{Text: "a policy says who is in this room and what it is called; ask an admin", Is: chat.ErrRole}

func (rs *Rooms) defaultView(d *defaultRoom) chat.Room {
	v := chat.Room{
		In: d.in(), Conversation: rs.hist.ConvOf(d.in()), Settings: room.Settings{Title: d.Title}, MayWrite: d.open(rs.User),
		Default: &chat.DefaultRoom{Group: d.Group, Frozen: d.Frozen, Crowd: d.Crowd, Public: d.public},
	}
	if has(d.Members, rs.User) {
		v.Role = room.Member
	}
	for _, u := range d.Members {
		v.Members = append(v.Members, member(rs, u, room.Member, u))
	}
	slices.SortStableFunc(v.Members, byName)
	return v
}
