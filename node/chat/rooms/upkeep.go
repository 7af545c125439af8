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

// Look takes in what the network says of people, and sends what others wait for.
func (rs *Rooms) Look(ctx context.Context) {
	rs.tendDefaults(ctx)
	rs.tendOwnRequests(ctx)
	for _, r := range rs.sorted() {
		if rs.hist.Closed() || ctx.Err() != nil {
			return
		}
		if rs.judge(r) {
			rs.tell(r)
		}
		rs.repeatReminders(r)
		rs.askMembers(ctx, r)
		rs.deliver(ctx, r)
		lastWord(ctx, rs, r)
		rs.tendInvites(ctx, r)
	}
}

// lastWord tells the archive and the user's other devices of a deletion that no other
// member is left to be sent.
func lastWord(ctx context.Context, rs *Rooms, r *replica) {
	if !r.now.Deleted || !r.Owed || r.damaged() || len(rs.people.Others(r.in())) > 0 || rs.hist.Closed() || rs.mayAct() != nil {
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

// Minute does what is due by time, and Look.
func (rs *Rooms) Minute(ctx context.Context) {
	clear(rs.tried)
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
		if err := rs.tend(ctx, r); err != nil && !history.Quiet(err) {
			rs.Cfg.Log.Warn("chat: room maintenance failed", "err", err)
		}
	}
}

// remembered is for how many seconds a room stays in which the user writes no more: until
// its last message has come and ended.
func remembered(maxTTL time.Duration) int64 {
	return int64((2*maxTTL + history.ExpiredNote) / time.Second)
}

func (rs *Rooms) tend(ctx context.Context, r *replica) error {
	if r.damaged() {
		wantBack(rs, r)
		return nil
	}
	if err := stayOut(ctx, rs, r); err != nil {
		return err
	}
	if r.now.Deleted && rs.inside(r) {
		if err := rs.confirm(ctx, r); err != nil {
			return err
		}
	}
	switch inside := rs.Inside(r.in()); {
	case inside && r.Out == 0:
		return rs.confirm(ctx, r)
	case inside:
		r.Out = 0
	case r.now.Deleted && len(slices.Collect(r.log.Users())) == 1: // nothing was ever written there
		return forget(ctx, rs, r)
	case r.Out == 0:
		r.Out = max(1, rs.Elapsed())
	case rs.Elapsed()-r.Out > remembered(rs.Cfg.MaxTTL):
		return forget(ctx, rs, r)
	default:
		return nil
	}
	return rs.save(ctx, r)
}

func forget(ctx context.Context, rs *Rooms, r *replica) error {
	if err := rs.writeInvites(r, invites{}); err != nil {
		return err
	}
	return rs.forget(ctx, r)
}

// confirm builds on the changes of others, and repeats removals that hang by a thread:
// see room.View. Members take turns of a minute, so that the first who is there does it for all.
func (rs *Rooms) confirm(ctx context.Context, r *replica) error {
	unconfirmed := len(r.now.Fragile) > 0 || slices.ContainsFunc(r.now.Unconfirmed, func(u identity.UserID) bool { return u != rs.User })
	if !unconfirmed && len(r.now.Unsettled) == 0 || rs.mayAct() != nil || rs.Elapsed()-r.quiet < rs.turnSeconds()*int64(1+rs.turn(r)) {
		return nil
	}
	if len(r.now.Fragile) > 0 {
		err := rs.vouch(ctx, r)
		rs.deliver(ctx, r)
		return err
	}
	c := room.Change{Kind: envelope.OpMerge}
	if i := slices.IndexFunc(r.now.Unsettled, func(u identity.UserID) bool { return u != rs.User }); i >= 0 && decides(r, rs.User) &&
		rs.epochs.RekeyDue("room/again/"+r.now.Unsettled[i].String()+"/"+r.in().String()) {
		c = room.Change{Kind: envelope.OpRemove, Users: r.now.Unsettled[i : i+1]}
		if r.now.Role(c.Users[0]) != room.Outside {
			c.Kind, c.Role = envelope.OpSetRole, room.Member
		}
	} else if !unconfirmed {
		return nil
	}
	if _, err := r.now.Draft(rs.User, c); err != nil {
		return nil // this user has made too many; it is another member's turn
	}
	if err := rs.change(ctx, r, c); err != nil {
		return err
	}
	rs.deliver(ctx, r)
	return nil
}

// vouch follows what a key did before it ended, so that it stands also for those who got it
// too late. They have not opened that news, so they are sent the operations again.
func (rs *Rooms) vouch(ctx context.Context, r *replica) error {
	merge := room.Change{Kind: envelope.OpMerge}
	if len(r.now.Fragile) == 0 || rs.mayAct() != nil {
		return nil
	}
	if _, err := r.now.Draft(rs.User, merge); err != nil {
		return nil // this user is outside, or has made too many
	}
	first := slices.IndexFunc(r.ops, func(o heldOp) bool { return slices.Contains(r.now.Fragile, o.Hash) })
	for d, n := range r.Given {
		r.Given[d] = min(n, first)
	}
	for u, e := range r.Exits {
		if e.Ops > first && !rs.Cfg.Roster.Revoked(u) {
			e.Ops = len(r.ops) + 1 // with the merge
			r.Exits[u] = e
			rs.owe(r, u)
		}
	}
	return rs.change(ctx, r, merge)
}

// turnSeconds is how long one member's confirmation may take to reach the others.
func (rs *Rooms) turnSeconds() int64 {
	if rs.Cfg.HasPacketRadio() {
		return 5 * 60
	}
	return 60
}

// turn is this user's place among the members, drawn anew for each state of the room.
func (rs *Rooms) turn(r *replica) (n int) {
	tip := r.log.Tips(1)[0]
	lot := func(u identity.UserID) []byte {
		sum := sha256.Sum256(append(tip[:], u[:]...))
		return sum[:]
	}
	mine := lot(rs.User)
	for _, s := range r.now.Members {
		if bytes.Compare(lot(s.User), mine) < 0 {
			n++
		}
	}
	return n
}

// A want is a room of which a person has shown to know more than this device.
type want struct {
	room envelope.ConversationID
	of   identity.UserID
}

// patience is how long what is missing may be under way before it is asked for. It doubles
// with each question, up to 2^maxDoubled times that.
const patience, maxDoubled = 10 * time.Minute, 7

// wanted is since when something is wanted, and when a message last showed that; in
// seconds of Clock.Elapsed.
type wanted struct {
	since, last int64
	doubled     int
}

func (rs *Rooms) want(id envelope.ConversationID, m *envelope.Opened) {
	w, now := want{id, m.User}, rs.Elapsed()
	if old, ok := rs.wants[w]; ok {
		rs.wants[w] = wanted{old.since, now, old.doubled}
	} else if len(rs.wants) < chat.MaxRooms {
		rs.wants[w] = wanted{now, now, 0}
	}
}

// Ask asks for the operations that messages have waited for too long: one person for each
// room. Waiting messages were tried again just before.
func (rs *Rooms) Ask(ctx context.Context) {
	for w, t := range rs.wants {
		switch now := rs.Elapsed(); {
		case rs.hist.Closed():
			return
		case now-t.last >= 60:
			delete(rs.wants, w)
		case (now-t.since >= int64(patience/time.Second)<<t.doubled || t.doubled == 0 && rs.Restoring()) && rs.mayAct() == nil:
			err := rs.ask(ctx, w)
			if err != nil && !errors.Is(err, epochs.ErrNoKeys) && !history.Quiet(err) {
				rs.Cfg.Log.Warn("chat: cannot request a room's changes", "err", err)
			}
			for other, t := range rs.wants {
				if err == nil && other.room == w.room {
					rs.wants[other] = wanted{now, t.last, t.doubled}
				}
			}
			rs.wants[w] = wanted{now, t.last, min(t.doubled+1, maxDoubled)}
		}
	}
}

func (rs *Rooms) ask(ctx context.Context, w want) error {
	news := content.RoomNews{Room: w.room, Ask: true}
	if r := rs.kept[w.room]; r != nil {
		news.Tips = r.log.Tips(content.MaxRoomTips)
	}
	return sendTo(ctx, rs, w.of, news)
}
