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

// defaults holds the default rooms, which policies define. Unlike other rooms, they have no log
// of signed operations. Their IDs and members follow from the policies and the roster (the
// directory of users and devices), which every node has. Default rooms are stored only to
// remember facts that the current policies no longer contain, such as former members.
type defaults struct {
	history.Owner
	hist *history.History
	recs *history.Records
	arch *epochs.Archive

	rooms  map[envelope.ConversationID]*defaultRoom // nil until loaded
	policy <-chan struct{}                          // closed when the policies have changed since rooms was updated
}

// A defaultRoom is a default room of which this user is or was a member. An archive user has all of
// them.
type defaultRoom struct {
	ID      envelope.ConversationID       `cbor:"1,keyasint"`
	Title   string                        `cbor:"2,keyasint"`
	Group   string                        `cbor:"3,keyasint,omitempty"` // the security group; empty for all users
	Members []identity.UserID             `cbor:"4,keyasint,omitempty"` // sorted by ID
	Gone    map[identity.UserID]departure `cbor:"5,keyasint,omitempty"` // former members
	Frozen  bool                          `cbor:"6,keyasint,omitempty"` // no policy names it, or it has too many people
	Crowd   int                           `cbor:"7,keyasint,omitempty"` // number of people if that exceeds the limit, else 0
	Out     int64                         `cbor:"8,keyasint,omitempty"` // since when this user cannot write, s of Clock.Elapsed
	Until   int64                         `cbor:"9,keyasint,omitempty"` // latest time until which a non-member could have written, Unix ms

	archivedIn envelope.EpochID // the epoch (sender key period) in which the archive was last told of the room
	dirty      bool             // not stored yet
	public     bool             // a current policy lets non-members read the room's texts
	exported   bool             // a current policy lets TAK feeds export the room
}

// A departure records when a user left the room's security group.
type departure struct {
	Until  int64 `cbor:"1,keyasint"` // the user could write until then, Unix ms
	Learnt int64 `cbor:"2,keyasint"` // when this device learnt of the departure, s of Clock.Elapsed
}

// recDefault, followed by the room's ID, names the record of a defaultRoom.
const recDefault = "room/default/"

// maxGone limits the departures of one room, so that the room fits into its record.
const maxGone = 1024

func (d *defaultRoom) in() identity.Conversation {
	return identity.Conversation{Kind: chat.KindRoom, ID: d.ID}
}

func (d *defaultRoom) isOpenTo(u identity.UserID) bool {
	return !d.Frozen && containsSorted(d.Members, u)
}

// all returns the default rooms, after loading them and applying any policy change. A user who logs
// in and writes at once therefore never encrypts for someone who has left in the meantime.
func (ds *defaults) all() map[envelope.ConversationID]*defaultRoom {
	if ds.rooms == nil && !ds.hist.Closed() {
		ds.rooms = map[envelope.ConversationID]*defaultRoom{}
		for name := range ds.recs.Records(recDefault) {
			if d := new(defaultRoom); ds.recs.Read(name, d) {
				ds.rooms[d.ID] = d
			}
		}
		ds.applyPolicies()
	}
	select {
	case <-ds.policy:
		ds.applyPolicies()
	default:
	}
	return ds.rooms
}

// of returns the default room of a conversation, or nil if this user has no such room.
func (ds *defaults) of(c identity.Conversation) *defaultRoom {
	if c.Kind != chat.KindRoom {
		return nil
	}
	return ds.all()[c.ID]
}

func (ds *defaults) isMember(id envelope.ConversationID, u identity.UserID) bool {
	d := ds.all()[id]
	return d != nil && containsSorted(d.Members, u)
}

// IsDefault reports whether id is a current or former default room of this user.
func IsDefault(rs *Rooms, id envelope.ConversationID) bool { return rs.defaults.all()[id] != nil }

// IsPublic reports whether a policy lets non-members read the texts of a conversation.
func IsPublic(rs *Rooms, c identity.Conversation) bool {
	d := rs.defaults.of(c)
	return d != nil && d.public
}

// applyPolicies updates the default rooms from the policies, the roster and the federation
// agreements.
func (ds *defaults) applyPolicies() {
	if ds.rooms == nil {
		return
	}
	ds.policy = ds.Cfg.Policies.Changed()
	groups, named := map[string]chat.SecurityGroup{"": {Rest: true}}, map[envelope.ConversationID]*defaultRoom{}
	exported := map[envelope.ConversationID]bool{}
	for _, g := range ds.Cfg.Policies.Groups() {
		groups[g.Name] = g
		for group, titles := range map[string][]string{g.Name: g.Rooms, "": g.NetworkRooms} {
			for _, title := range titles {
				id := room.Default(ds.Cfg.Network, group, title)
				named[id] = &defaultRoom{ID: id, Title: title, Group: group, public: group != "" && slices.Contains(g.PublicRooms, title)}
				exported[id] = exported[id] || slices.Contains(g.ClearRooms, title)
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
		if ds.rooms[id] == nil && (ds.arch.Archives() || containsSorted(peopleIn(d.Group), ds.User)) {
			d.Members = []identity.UserID{ds.User}
			d.dirty = true
			ds.rooms[id] = d
		}
	}
	for id, d := range ds.rooms {
		if public := named[id] != nil && named[id].public; public != d.public {
			d.public, d.dirty = public, true
		}
		if exported[id] != d.exported {
			d.exported, d.dirty = exported[id], true
		}
		if g, known := groups[d.Group]; known {
			ds.update(d, peopleIn(d.Group), named[id] != nil, max(0, g.Issued.Add(time.Minute).UnixMilli()))
		} else { // the policy was withdrawn or lost, which does not show that anyone has left
			ds.update(d, d.Members, false, d.Until)
		}
	}
}

// update sets a room's members and records departures. The flag inPolicy says whether a policy
// still names the room. Users who have left could write up to untilMS, in Unix milliseconds.
// While this user cannot write in the room, members are only removed, never added.
func (ds *defaults) update(d *defaultRoom, people []identity.UserID, inPolicy bool, untilMS int64) {
	crowd := 0
	if inPolicy && len(people) > chat.MaxInRoom {
		crowd = len(people)
	}
	frozen := !inPolicy || crowd > 0
	live := !frozen && (ds.arch.Archives() || containsSorted(people, ds.User))
	if !live {
		people = slices.DeleteFunc(slices.Clone(d.Members), func(u identity.UserID) bool { return !containsSorted(people, u) })
	}
	if slices.Equal(people, d.Members) && frozen == d.Frozen && crowd == d.Crowd && live == (d.Out == 0) && (!live || untilMS == d.Until) {
		return
	}
	gone := map[identity.UserID]departure{}
	for _, u := range d.Members {
		if !containsSorted(people, u) {
			gone[u] = departure{untilMS, ds.Elapsed()}
		}
	}
	for _, u := range slices.SortedFunc(maps.Keys(d.Gone), func(a, b identity.UserID) int { return cmp.Compare(d.Gone[b].Learnt, d.Gone[a].Learnt) }) {
		if len(gone) < maxGone && !containsSorted(people, u) {
			gone[u] = d.Gone[u]
		}
	}
	d.Members = people
	d.Gone = gone
	d.Frozen = frozen
	d.Crowd = crowd
	d.dirty = true
	if live {
		d.Out, d.Until = 0, untilMS
	} else if d.Out == 0 {
		d.Out = max(1, ds.Elapsed())
	}
}

// maintainDefaults applies the current policies and stores the changed rooms. It deletes a room in
// which the user can no longer write, once all its messages have expired.
func (rs *Rooms) maintainDefaults(ctx context.Context) {
	rs.defaults.all()
	rs.defaults.applyPolicies()
	for _, d := range rs.defaults.rooms {
		over := d.Out > 0 && d.Crowd == 0 && rs.Elapsed()-d.Out > retentionSeconds(rs.Cfg.MaxTTL)
		if rs.hist.Closed() || !d.dirty && !over || rs.defaults.isUnusedBuiltin(d) {
			continue
		}
		t := rs.hist.Begin()
		if over {
			rs.recs.Set(t, recDefault+d.ID.String(), nil)
			rs.hist.DropConv(t, d.in())
		} else {
			rs.recs.Set(t, recDefault+d.ID.String(), d)
			addConversation(rs, t, d.in())
		}
		if err := rs.hist.CommitRows(ctx, t); err != nil {
			if !history.Quiet(err) {
				rs.Cfg.Log.Warn("chat: cannot update a default room", "err", err)
			}
			return
		}
		d.dirty = false
		if over {
			delete(rs.defaults.rooms, d.ID)
		}
		notifyRoomChanged(rs, d.in())
	}
}

// admitInDefault is Rooms.Admit in a default room.
func (rs *Rooms) admitInDefault(d *defaultRoom, m *envelope.Opened, visible bool) (late bool, err error) {
	if containsSorted(d.Members, m.User) || rs.Cfg.Roster.Revoked(m.User) && inGroup(rs.Cfg.Policies, d.Group, m.User) {
		if d.Frozen && visible && rs.Elapsed()-d.Out >= rs.maxTTLSeconds() { // until then, senders may not have known of the freeze
			return false, ErrBehind
		}
		return false, nil
	}
	end, known := d.Gone[m.User]
	if !known { // this device never saw the author as a member; accept that if a current member began the epoch
		info, _ := rs.epochs.Ring.Info(m.Epoch)
		end = departure{d.Until, rs.Elapsed()}
		known = slices.ContainsFunc(info.Members, func(o envelope.Member) bool { return o.Device == info.Issuer && containsSorted(d.Members, o.User) })
	}
	switch {
	case known && !visible && m.Inner.Type != content.TypeNeedRekey:
		return false, nil
	case known && visible && (m.Inner.Written() <= uint64(end.Until) || witnessed(rs, m)) && rs.Elapsed()-end.Learnt < rs.maxTTLSeconds():
		return true, nil
	}
	return false, ErrBehind
}

// precedeInDefault sends an empty room update (content.RoomNews) before the first message of an
// epoch that includes an archive user. The update makes the archive user record the room's
// current state.
func (rs *Rooms) precedeInDefault(ctx context.Context, c identity.Conversation, e envelope.EpochID) error {
	d := rs.defaults.of(c)
	if d == nil || d.archivedIn == e {
		return nil
	}
	info, _ := rs.epochs.Ring.Info(e)
	if slices.ContainsFunc(info.Members, func(m envelope.Member) bool { return rs.arch.Reader(m.User) != nil }) {
		if err := rs.sendNews(ctx, e, content.RoomNews{Room: d.ID}); err != nil {
			return err
		}
	}
	d.archivedIn = e
	return nil
}

func (ds *defaults) mayWrite(d *defaultRoom) error {
	switch {
	case !containsSorted(d.Members, ds.User):
		return &chat.Plain{Text: "you are not in its security group any more", Is: chat.ErrRole}
	case d.Crowd > 0 && d.ID == everybodyID(ds.Cfg):
		return &chat.Plain{Text: fmt.Sprintf("nothing can go to everybody: the network has %d users, and a room has at most %d; use a group or room", d.Crowd, chat.MaxInRoom), Is: chat.ErrRoomState}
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
		In: d.in(), Conversation: rs.hist.ConvOf(d.in()), Settings: room.Settings{Title: d.Title}, MayWrite: d.isOpenTo(rs.User),
		Default: &chat.DefaultRoom{Group: d.Group, Frozen: d.Frozen, Crowd: d.Crowd, Public: d.public, Clear: d.exported},
	}
	if containsSorted(d.Members, rs.User) {
		v.Role = room.Member
	}
	for _, u := range d.Members {
		v.Members = append(v.Members, member(rs, u, room.Member, u))
	}
	slices.SortStableFunc(v.Members, byName)
	return v
}
