package rooms

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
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

// Look applies changes of the roster (the directory of users and devices) and of the policies
// to all rooms. It also sends all pending room control messages.
func (rs *Rooms) Look(ctx context.Context) {
	rs.maintainDefaults(ctx)
	rs.maintainOwnRequests(ctx)
	for _, r := range rs.sorted() {
		if rs.hist.Closed() || ctx.Err() != nil {
			return
		}
		if rs.evaluate(r) {
			rs.notifyChanged(r)
		}
		rs.repeatReminders(r)
		rs.askMembers(ctx, r)
		rs.deliver(ctx, r)
		announceLoneDeletion(ctx, rs, r)
		rs.maintainInvites(ctx, r)
	}
}

// announceLoneDeletion tells the archive and the user's other devices that a room was deleted, if
// the room has no other member to send the deletion to.
func announceLoneDeletion(ctx context.Context, rs *Rooms, r *replica) {
	if !r.current.Deleted || !r.Owed || r.damaged() || len(rs.people.Others(r.in())) > 0 || rs.hist.Closed() || rs.mayAct() != nil {
		return
	}
	e, err := rs.epochs.EpochAlone(ctx, r.in())
	if err == nil {
		err = rs.Precede(ctx, r.in(), e)
	}
	if unlessNoKeys(err) != nil && !history.Quiet(err) {
		rs.Cfg.Log.Warn("chat: the deletion of a room is delayed", "err", err)
	}
}

// Minute does the periodic maintenance, which includes Look. Call it once a minute.
func (rs *Rooms) Minute(ctx context.Context) {
	clear(rs.triedOps)
	t := rs.hist.Begin()
	rs.witnesses.sweep(t)
	if err := rs.hist.CommitRows(ctx, t); err != nil && !history.Quiet(err) {
		rs.Cfg.Log.Warn("chat: cannot delete old receipts", "err", err)
	}
	rs.Look(ctx)
	for _, r := range rs.sorted() {
		if rs.hist.Closed() || ctx.Err() != nil || rs.arch.Archives() {
			return
		}
		if err := rs.maintain(ctx, r); err != nil && !history.Quiet(err) {
			rs.Cfg.Log.Warn("chat: room maintenance failed", "err", err)
		}
	}
}

// retentionSeconds returns how long a room is kept after the user can no longer write in it: until
// its last message has arrived and expired.
func retentionSeconds(maxTTL time.Duration) int64 {
	return int64((2*maxTTL + history.ExpiredNote) / time.Second)
}

// maintain does one room's periodic work: it requests lost operations (the signed changes in
// the room's log), confirms other members' changes, and eventually deletes a room that the user
// has left.
func (rs *Rooms) maintain(ctx context.Context, r *replica) error {
	if r.damaged() {
		requestLostOps(rs, r)
		return nil
	}
	if err := leaveIfRemovalFragile(ctx, rs, r); err != nil {
		return err
	}
	if r.current.Deleted && rs.inside(r) {
		if err := rs.confirm(ctx, r); err != nil {
			return err
		}
	}
	switch inside := rs.Inside(r.in()); {
	case inside && r.Out == 0:
		return rs.confirm(ctx, r)
	case inside:
		r.Out = 0
	case r.current.Deleted && len(slices.Collect(r.log.Users())) == 1: // it never had another member, so it has no messages
		return forgetWithInvites(ctx, rs, r)
	case r.Out == 0:
		r.Out = max(1, rs.Elapsed())
	case rs.Elapsed()-r.Out > retentionSeconds(rs.Cfg.MaxTTL):
		return forgetWithInvites(ctx, rs, r)
	default:
		return nil
	}
	return rs.save(ctx, r)
}

func forgetWithInvites(ctx context.Context, rs *Rooms, r *replica) error {
	if err := rs.writeInvites(r, invites{}); err != nil {
		return err
	}
	return rs.forget(ctx, r)
}

// confirm makes other members' changes final, by adding a merge: an operation that only builds
// on the earlier ones. It also repeats a removal or demotion that is unsettled, which means
// that its author was losing their own role at the same time; see room.View. Members take turns
// of turnSeconds each, so that the first one online does this work for all.
func (rs *Rooms) confirm(ctx context.Context, r *replica) error {
	unconfirmed := len(r.current.Fragile) > 0 || slices.ContainsFunc(r.current.Unconfirmed, func(u identity.UserID) bool { return u != rs.User })
	if !unconfirmed && len(r.current.Unsettled) == 0 || rs.mayAct() != nil || !rs.turnHasCome(r) {
		return nil
	}
	if len(r.current.Fragile) > 0 {
		err := rs.confirmFragile(ctx, r)
		rs.deliver(ctx, r)
		return err
	}
	c := room.Change{Kind: envelope.OpMerge}
	if i := slices.IndexFunc(r.current.Unsettled, func(u identity.UserID) bool { return u != rs.User }); i >= 0 && mayManageMembers(r, rs.User) &&
		rs.epochs.RekeyDue("room/again/"+r.current.Unsettled[i].String()+"/"+r.in().String()) {
		c = room.Change{Kind: envelope.OpRemove, Users: r.current.Unsettled[i : i+1]}
		if r.current.Role(c.Users[0]) != room.Outside {
			c.Kind, c.Role = envelope.OpSetRole, room.Member
		}
	} else if !unconfirmed {
		return nil
	}
	if _, err := r.current.Draft(rs.User, c); err != nil {
		return nil // this user has made too many operations; another member will do it
	}
	if err := rs.change(ctx, r, c); err != nil {
		return err
	}
	rs.deliver(ctx, r)
	return nil
}

// confirmFragile adds a merge after the fragile operations. An operation is fragile if it is
// valid here only because it arrived before its issuer's key became invalid. The merge makes it
// valid for the members who received it too late. Those members never decrypted the message
// that carried it, so the operation is sent to them again.
func (rs *Rooms) confirmFragile(ctx context.Context, r *replica) error {
	merge := room.Change{Kind: envelope.OpMerge}
	if len(r.current.Fragile) == 0 || rs.mayAct() != nil {
		return nil
	}
	if _, err := r.current.Draft(rs.User, merge); err != nil {
		return nil // this user is not a member, or has made too many operations
	}
	first := slices.IndexFunc(r.ops, func(o heldOp) bool { return slices.Contains(r.current.Fragile, o.Hash) })
	for d, n := range r.Given {
		r.Given[d] = min(n, first)
	}
	for u, e := range r.Exits {
		if e.Ops > first && !rs.Cfg.Roster.Revoked(u) {
			e.Ops = len(r.ops) + 1 // including the merge
			r.Exits[u] = e
			rs.queueExitNotice(r, u)
		}
	}
	return rs.change(ctx, r, merge)
}

// A turn is how long one member's confirmation may take to reach the others.
const turnSeconds, turnSecondsByRadio = 60, 5 * 60

// turnHasCome reports whether the members before this user have had their turns.
func (rs *Rooms) turnHasCome(r *replica) bool {
	perTurn := (rs.Elapsed() - r.lastChange) / int64(1+rs.turn(r))
	if perTurn < turnSeconds || perTurn >= turnSecondsByRadio {
		return perTurn >= turnSecondsByRadio
	}
	var others []identity.UserID
	for _, s := range r.current.Members {
		if s.User != rs.User {
			others = append(others, s.User)
		}
	}
	return !rs.Cfg.PathToUsers(others...).PacketPossible
}

// turn returns this user's rank among the members, from 0. The order is pseudorandom, and
// changes with the room's newest operation.
func (rs *Rooms) turn(r *replica) (n int) {
	tip := r.log.Tips(1)[0]
	sortKey := func(u identity.UserID) []byte {
		sum := sha256.Sum256(append(tip[:], u[:]...))
		return sum[:]
	}
	mine := sortKey(rs.User)
	for _, s := range r.current.Members {
		if bytes.Compare(sortKey(s.User), mine) < 0 {
			n++
		}
	}
	return n
}

// A missingKey identifies a room and a user whose message showed that this device lacks operations
// of that room.
type missingKey struct {
	room envelope.ConversationID
	of   identity.UserID // the user to ask for the operations
}

// firstAskDelay is how long missing operations may be in transit before they are requested. The
// delay doubles with each request, at most maxDoubled times.
const firstAskDelay, maxDoubled = 10 * time.Minute, 7

// A missingState holds the timing of the requests for a missingKey.
type missingState struct {
	since, last int64 // start of the current delay, and when a message last needed the operations; s of Clock.Elapsed
	doubled     int   // how often the delay has doubled
}

// noteMissing records that m depends on operations of a room that this device lacks.
func (rs *Rooms) noteMissing(id envelope.ConversationID, m *envelope.Opened) {
	w, now := missingKey{id, m.User}, rs.Elapsed()
	if old, ok := rs.missing[w]; ok {
		rs.missing[w] = missingState{old.since, now, old.doubled}
	} else if len(rs.missing) < chat.MaxRooms {
		rs.missing[w] = missingState{now, now, 0}
	}
}

// LacksOperations reports whether a message of an author has waited, within the last minute or two,
// for operations of a room that this device lacks.
func LacksOperations(rs *Rooms, c identity.Conversation, author identity.UserID) bool {
	_, waits := rs.missing[missingKey{c.ID, author}]
	return waits
}

// Ask requests the operations for which messages have waited too long, from one user per room. Call
// it just after the waiting messages were retried.
func (rs *Rooms) Ask(ctx context.Context) {
	for w, t := range rs.missing {
		switch now := rs.Elapsed(); {
		case rs.hist.Closed():
			return
		case now-t.last >= 60:
			delete(rs.missing, w)
		case (now-t.since >= int64(firstAskDelay/time.Second)<<t.doubled || t.doubled == 0 && rs.Restoring()) && rs.mayAct() == nil:
			err := rs.ask(ctx, w)
			if err != nil && !errors.Is(err, epochs.ErrNoKeys) && !history.Quiet(err) {
				rs.Cfg.Log.Warn("chat: cannot request a room's changes", "err", err)
			}
			for other, t := range rs.missing {
				if err == nil && other.room == w.room {
					rs.missing[other] = missingState{now, t.last, t.doubled}
				}
			}
			rs.missing[w] = missingState{now, t.last, min(t.doubled+1, maxDoubled)}
		}
	}
}

// ask sends a user the hashes of this device's newest operations (its tips), as a request for
// the operations that follow them.
func (rs *Rooms) ask(ctx context.Context, w missingKey) error {
	news := content.RoomNews{Room: w.room, Ask: true}
	if r := rs.replicas[w.room]; r != nil {
		news.Tips = r.log.Tips(content.MaxRoomTips)
	}
	return sendTo(ctx, rs, w.of, news)
}
