package rooms

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"outrider/mesh/envelope"
	"outrider/mesh/envelope/room"
	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// Create creates a group or a room. The room is durable on return, and is sent to the members
// as soon as their keys are known. If a room was already created with the same idempotency key
// (d.Once), Create returns that room and false.
func (rs *Rooms) Create(ctx context.Context, d chat.RoomDraft) (c identity.Conversation, fresh bool, err error) {
	if err := rs.mayAct(); err != nil {
		return c, false, err
	}
	var once [16]byte
	if d.Once != "" {
		once = rs.hist.Name(history.NameAct, []byte(d.Once))
		for _, r := range rs.replicas {
			if r.Once == once {
				return r.in(), false, nil
			}
		}
	}
	if len(rs.replicas) >= chat.MaxRooms {
		return c, false, &chat.Plain{Text: fmt.Sprintf("you have %d groups and rooms, which is the limit; those you leave are forgotten when their messages have ended", chat.MaxRooms), Is: chat.ErrRoomState}
	}
	if err := checkTimers(d.Edit); err != nil {
		return c, false, err
	}
	op, err := room.Create(d.Edit, d.Group)
	if err != nil {
		return c, false, userError(err)
	}
	first, err := rs.sign(op)
	if err != nil {
		return c, false, err
	}
	r := rs.newReplica(room.Of(first))
	r.From, r.Once = rs.User, once
	if rs.Restoring() {
		r.Recovery = recovery{Folder: rs.board.Back.Folder, Done: true}
	}
	if err := r.log.Add(first.Raw); err != nil {
		return c, false, err
	}
	rs.evaluate(r)
	others := slices.DeleteFunc(distinct(d.Members), func(u identity.UserID) bool { return u == rs.User })
	if err := rs.mayAdd(r, others); err != nil {
		return c, false, err
	}
	for some := range slices.Chunk(others, room.MaxNamed) {
		add, err := rs.draft(r, room.Change{Kind: envelope.OpAdd, Users: some, Role: room.Member})
		if err != nil {
			return c, false, err
		}
		if err := r.log.Add(add.Raw); err != nil {
			return c, false, err
		}
		rs.evaluate(r)
	}
	r.Owed = true
	if err := rs.save(ctx, r); err != nil {
		return c, false, err
	}
	rs.replicas[r.id] = r
	rs.notifyChanged(r)
	rs.deliver(ctx, r)
	return r.in(), true, nil
}

// Change applies a change to a room. Like Create, it is durable on return. Adding an existing
// member has no effect, and added lists only the new members.
func (rs *Rooms) Change(ctx context.Context, c identity.Conversation, change room.Change) (added []identity.UserID, err error) {
	r, err := changeable(rs, c)
	if err != nil {
		return nil, err
	}
	if err := checkTimers(change.Edit); err != nil {
		return nil, err
	}
	if change.Kind == envelope.OpAdd && len(change.Users) > 0 {
		change.Users = slices.DeleteFunc(distinct(change.Users), func(u identity.UserID) bool { return r.current.Role(u) != room.Outside })
		added = change.Users
		if len(added) == 0 {
			return nil, nil
		}
		if err := rs.mayAdd(r, added); err != nil {
			return nil, err
		}
	}
	if change.Kind == envelope.OpLeave && r.current.Role(rs.User) == room.Owner {
		if len(r.current.Members) == 1 { // no other member could take over
			change = room.Change{Kind: envelope.OpSetPolicy, Delete: true}
		} else if err := rs.transferGroupOwnership(ctx, r); err != nil {
			return nil, err
		}
	}
	parts, err := splitChange(r.current, rs.User, change)
	if err != nil {
		return nil, err
	}
	for _, part := range parts {
		if err := rs.change(ctx, r, part); err != nil {
			return nil, err
		}
	}
	rs.deliver(ctx, r)
	return added, nil
}

// splitChange splits a change into parts that each fit into one signed operation. If the change
// needs several parts and one of them is not allowed, splitChange returns an error and no
// parts.
func splitChange(current *room.Room, author identity.UserID, c room.Change) (parts []room.Change, err error) {
	users := distinct(c.Users)
	if len(users) <= room.MaxNamed {
		return []room.Change{c}, nil
	}
	if i := slices.Index(users, author); i >= 0 { // the author goes last, because that part may remove the author's right to make the other parts
		users = append(slices.Delete(users, i, i+1), author)
	}
	for c.Users = range slices.Chunk(users, room.MaxNamed) {
		if _, err := current.Draft(author, c); err != nil {
			return nil, userError(err)
		}
		parts = append(parts, c)
	}
	return parts, nil
}

func distinct(users []identity.UserID) []identity.UserID {
	return slices.Compact(slices.SortedFunc(slices.Values(users), identity.UserID.Compare))
}

// transferGroupOwnership makes another member the owner of a group, so that the owner can leave
// like any member; users need not know that a group has an owner. It does nothing for a room, whose
// owner must choose a successor.
func (rs *Rooms) transferGroupOwnership(ctx context.Context, r *replica) error {
	if !r.current.Group {
		return nil
	}
	i := slices.IndexFunc(r.current.Members, func(s room.Seat) bool { return s.User != rs.User })
	return rs.change(ctx, r, room.Change{Kind: envelope.OpSetRole, Users: []identity.UserID{r.current.Members[i].User}, Role: room.Owner})
}

// change signs one operation of this user and commits it.
func (rs *Rooms) change(ctx context.Context, r *replica, c room.Change) error {
	op, err := rs.draft(r, c)
	if err != nil {
		return err
	}
	return commit(ctx, rs, r, op)
}

// commit adds an operation that originates at this device to the room, and stores it. If storing
// fails, the operation is undone.
func commit(ctx context.Context, rs *Rooms, r *replica, op envelope.SignedOp) error {
	if err := r.log.Add(op.Raw); err != nil {
		return err
	}
	before := r.clone()
	rs.evaluate(r)
	r.Owed = true
	if err := rs.save(ctx, r); err != nil {
		r.state = before
		rs.undo(r)
		return err
	}
	rs.notifyChanged(r)
	return nil
}

// undo removes the newest operation after it could not be stored. A log cannot remove
// operations, so the replica (this device's copy of the room) is rebuilt.
func (rs *Rooms) undo(r *replica) {
	ops, rebuilt := r.ops[:len(r.ops)-1], rs.newReplica(r.id)
	rebuilt.signers = r.signers
	rebuilt.state = r.state
	rebuilt.ops = ops
	rebuilt.stored = r.stored
	for _, o := range slices.Backward(ops) {
		_ = rebuilt.log.Add(o.Raw) // each was accepted before
	}
	rs.evaluate(rebuilt)
	if !rs.hist.Closed() {
		rs.replicas[r.id] = rebuilt
	}
}

func (rs *Rooms) draft(r *replica, c room.Change) (envelope.SignedOp, error) {
	op, err := r.current.Draft(rs.User, c)
	if err != nil {
		return envelope.SignedOp{}, userError(err)
	}
	return rs.sign(op)
}

func (rs *Rooms) sign(op envelope.Op) (envelope.SignedOp, error) {
	rand.Read(op.Nonce[:])
	// Steps are compared with the dates of messages, so a clock that once was fast must not date them.
	op.Sent = uint64(min(rs.stamps.Next(), rs.NowMS()+time.Minute.Milliseconds()))
	return rs.epochs.Ring.SignOp(op)
}

func (rs *Rooms) mayAdd(r *replica, users []identity.UserID) error {
	if n := len(r.current.Members) + len(users); n > chat.MaxInRoom {
		return &chat.Plain{Text: fmt.Sprintf("that would be %d people; a group or room has at most %d", n, chat.MaxInRoom), Is: chat.ErrInvalid}
	}
	for _, u := range users {
		switch {
		case rs.arch.Reader(u) != nil:
			return &chat.Plain{Text: "an archive user gets a copy of everything and cannot be a member", Is: chat.ErrInvalid}
		case rs.Cfg.Partners.Of(u) != nil:
			return &chat.Plain{Text: "people of another network are written to one by one, or in the room of the agreement", Is: chat.ErrInvalid}
		case rs.Cfg.Roster.Revoked(u):
			return &chat.Plain{Text: "the certificates of " + u.String() + " were revoked", Is: chat.ErrInvalid}
		case rs.people.Unknown(u) && !listed(rs.Cfg.Policies, u):
			return &chat.Plain{Text: "nobody with the identifier " + u.String() + " is known at this node", Is: chat.ErrNotFound}
		}
	}
	return nil
}

func checkTimers(e room.Edit) error {
	if e.Lifetime != nil && *e.Lifetime > 0 && time.Duration(*e.Lifetime)*time.Second < chat.MinTTL {
		return &chat.Plain{Text: "messages live for a minute at least; 0 leaves that to their writers", Is: chat.ErrInvalid}
	}
	return nil
}

// mayAct returns an error if this user cannot make changes now, because nobody would accept them.
func (rs *Rooms) mayAct() error {
	if rs.arch.Archives() {
		return chat.ErrReceiveOnly
	}
	if since, is := rs.people.Revoked(); is {
		return &chat.RevokedError{Since: since}
	}
	return rs.board.MayWrite()
}

var (
	errNoRoom  = &chat.Plain{Text: "you are in no such group or room", Is: chat.ErrNotFound}
	errOutside = &chat.Plain{Text: "you have left it or were removed; a member can add you again", Is: chat.ErrRole}
	errDeleted = &chat.Plain{Text: room.ErrDeleted.Error(), Is: chat.ErrRoomState}
	errAsked   = &chat.Plain{Text: "you have asked to join it, and are not in it", Is: chat.ErrRole}
)

// changeable returns the replica of a room that the user may change, or the reason why not.
func changeable(rs *Rooms, c identity.Conversation) (*replica, error) {
	r := rs.of(c)
	if r == nil {
		return nil, notChangeable(rs, c)
	}
	switch err := rs.mayAct(); {
	case err != nil:
		return nil, err
	case r.current.Deleted:
		return nil, errDeleted
	case r.damaged():
		return nil, errDamaged
	case !rs.inside(r):
		return nil, errOutside
	}
	return r, nil
}

// notChangeable returns the error for a conversation that has no replica.
func notChangeable(rs *Rooms, c identity.Conversation) error {
	if rs.defaults.of(c) != nil {
		return errDefault
	}
	if _, ok := rs.requests.of(c); ok {
		return errAsked
	}
	return errNoRoom
}

// MayWrite returns an error if the user cannot send a message to the room, for example because its
// members would not show it.
func (rs *Rooms) MayWrite(c identity.Conversation) error {
	if d := rs.defaults.of(c); d != nil {
		return rs.defaults.mayWrite(d)
	}
	switch r := rs.of(c); {
	case r == nil:
		return notChangeable(rs, c)
	case r.current.Deleted:
		return errDeleted
	case r.damaged():
		return errDamaged
	case !rs.inside(r):
		return errOutside
	case !r.current.MayWrite(rs.User):
		return &chat.Plain{Text: "only moderators write in this room", Is: chat.ErrRole}
	case len(rs.people.Others(c)) == 0:
		return &chat.Plain{Text: "nobody else is in it; add somebody first", Is: chat.ErrRoomState}
	}
	return nil
}

// userError converts an error of package room into one for the user.
func userError(err error) error {
	text, class := strings.TrimPrefix(err.Error(), "room: "), chat.ErrInvalid
	switch {
	case errors.Is(err, room.ErrNotAllowed):
		text, class = strings.TrimSuffix(text, ": "+room.ErrNotAllowed.Error()), chat.ErrRole
	case errors.Is(err, room.ErrOwner):
		text, class = room.ErrOwner.Error(), chat.ErrRole
	case errors.Is(err, room.ErrNotMember):
		text, class = "somebody whom you name is not a member", chat.ErrNotFound
	case errors.Is(err, room.ErrFlood), errors.Is(err, room.ErrWorn), errors.Is(err, room.ErrDeleted):
		class = chat.ErrRoomState
	default:
		text = strings.TrimSuffix(text, ": "+errors.Unwrap(err).Error())
	}
	return &chat.Plain{Text: text, Is: class}
}
