package rooms

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/mesh/envelope/room"
	"outrider/mesh/identity"
	"outrider/node/chat/epochs"
)

// A former member no longer receives the messages of the room, and so would not learn of their
// own removal. The room's operations (signed changes) that show the removal are therefore sent
// in a direct conversation. That message is an "exit notice", and a repeated exit notice is a
// "reminder".

// An exit records that a user is no longer a member: the user was removed, left, or was added by an
// operation that is void.
type exit struct {
	// Ops is the number of operations that this device held when it noticed the exit. If this
	// device never saw the user as a member, Ops counts only the operations up to the exit.
	Ops   int `cbor:"1,keyasint"`
	Added int `cbor:"2,keyasint"` // number of operations that add the user
	// Answered is the date of the user's newest message that was answered with a reminder.
	Answered uint64 `cbor:"3,keyasint,omitempty"`
}

// noteExits records the users who are newly outside the room, and queues the notices that this user
// must send. A user notifies those whom they removed. The owner notifies those whom nobody removed.
func (rs *Rooms) noteExits(r *replica, before *room.Room) {
	added, last := map[identity.UserID]int{}, map[identity.UserID]room.Step{}
	for _, s := range r.current.Steps {
		switch {
		case s.Kind == envelope.OpLeave && s.Stood:
			last[s.By] = s
		case s.Kind == envelope.OpRemove && s.Stood, s.Kind == envelope.OpAdd:
			for _, u := range s.Users {
				last[u] = s
				if s.Kind == envelope.OpAdd {
					added[u]++
				}
			}
		}
	}
	maps.DeleteFunc(r.Exits, func(u identity.UserID, _ exit) bool { return r.current.Role(u) != room.Outside })
	for u, s := range last {
		was, known := r.Exits[u]
		if r.current.Role(u) != room.Outside || known && was.Added == added[u] || rs.people.Unknown(u) {
			continue
		}
		n := len(r.ops)
		if seen := before != nil && before.Role(u) != room.Outside; !seen && s.Kind != envelope.OpAdd {
			n = 1 + slices.IndexFunc(r.ops, func(o heldOp) bool { return o.Hash == s.Hash })
		}
		r.Exits[u] = exit{Ops: n, Added: added[u]}
		removed := s.Kind == envelope.OpRemove && !known
		if removed && s.By == rs.User || !removed && (known || s.Kind == envelope.OpAdd) && r.current.Role(rs.User) == room.Owner {
			rs.queueExitNotice(r, u)
		}
	}
}

func (rs *Rooms) queueExitNotice(r *replica, u identity.UserID) {
	if u != rs.User && !slices.Contains(r.Tell, u) {
		r.Tell = append(slices.Clip(r.Tell), u)
	}
}

// remind queues an exit notice for the author of m. Either that author or this user has left
// the room, and the author does not know it, perhaps because an earlier notice was lost. The
// same notice is sent at most once an hour.
func (rs *Rooms) remind(r *replica, m *envelope.Opened) {
	rs.repeatReminders(r)
	if n := rs.exitOps(r, m.User); n > 0 && !rs.crossedNotice(m, r.ops[n-1]) && rs.allowReply(replyKey{r.id, m.User, false}, n, m.Epoch) {
		rs.queueFullExitNotice(r, m.User, m.Inner.Type == content.TypeNeedRekey)
	}
}

// repeatReminders repeats the reminders that were sent before this device knew of their recipient's
// restore or new device.
func (rs *Rooms) repeatReminders(r *replica) {
	for p, was := range rs.replies {
		if p.room != r.id || p.answer {
			continue
		}
		if to := rs.people.Incarnation(p.user); to != was.incarnation {
			was.incarnation = to
			rs.replies[p] = was
			rs.queueFullExitNotice(r, p.user, true)
		}
	}
}

// queueFullExitNotice queues an exit notice with all operations that led to the exit. If
// lostKeys is set, the notice is sent in a new epoch, that is, under a new key.
func (rs *Rooms) queueFullExitNotice(r *replica, u identity.UserID, lostKeys bool) {
	if lostKeys && !rs.hist.Closed() {
		if err := rs.epochs.Renew(identity.With(u)); err != nil {
			rs.Cfg.Log.Warn("chat: cannot renew the keys for a room's news", "err", err)
		}
	}
	for _, d := range rs.Cfg.Roster.Devices(u) {
		delete(r.Given, d.ID)
	}
	rs.queueExitNotice(r, u)
	rs.changed = true // so that Look sends it now
}

// maxCrossingAge limits the age that crossedNotice takes from a message's date. Otherwise an
// author whose clock is months behind would get no reminder for months.
const maxCrossingAge = time.Hour

// crossedNotice reports whether, on a slow channel, m was written while the exit notice may
// still have been in transit to m's author. No reminder is sent then, because each reminder
// costs the airtime of an encrypted epoch key and of the room's history.
func (rs *Rooms) crossedNotice(m *envelope.Opened, exit heldOp) bool {
	age := max(0, rs.NowMS()-int64(min(m.Inner.Written(), 1<<62))) / 1000
	age = min(age, int64(maxCrossingAge/time.Second))
	return rs.Elapsed()-age-exit.learnt < int64(firstAskDelay/time.Second) && rs.Cfg.PathToUsers(m.User).Scarce()
}

// remindOutsider calls remind for a message that a former member sent in the room. Such a
// message is not accepted, and is retried every minute. All members receive it, so only the
// owner and the first two current members in the message's epoch send a reminder. If this user
// is a former member too, this device also sends one, because the author may know none of the
// current members.
func (rs *Rooms) remindOutsider(r *replica, m *envelope.Opened) {
	e := r.Exits[m.User]
	if m.Inner.Sent <= e.Answered {
		return
	}
	info, _ := rs.epochs.Ring.Info(m.Epoch)
	first := slices.DeleteFunc(info.Members, func(o envelope.Member) bool { return r.current.Role(o.User) == room.Outside })
	if role := r.current.Role(rs.User); role == room.Owner || role == room.Outside || slices.ContainsFunc(first[:min(2, len(first))], func(o envelope.Member) bool { return o.Device == rs.Device }) {
		e.Answered = m.Inner.Sent
		r.Exits[m.User] = e
		rs.remind(r, m)
	}
}

// exitOps returns how many operations show the exit of u or, if u is a member, of this user. It
// returns 0 if neither has left.
func (rs *Rooms) exitOps(r *replica, u identity.UserID) int {
	if r.current.Role(u) != room.Outside {
		u = rs.User
	}
	return min(r.Exits[u].Ops, len(r.ops))
}

// sendExitNotices sends the queued exit notices. A notice stays queued while its recipient's keys
// are unknown.
func (rs *Rooms) sendExitNotices(ctx context.Context, r *replica) error {
	for _, u := range r.Tell {
		if rs.hist.Closed() {
			return nil
		}
		if err := rs.sendExitNotice(ctx, r, u); errors.Is(err, epochs.ErrNoKeys) {
			continue
		} else if err != nil {
			return err
		}
		r.Tell = slices.DeleteFunc(slices.Clone(r.Tell), func(o identity.UserID) bool { return o == u })
		if err := rs.save(ctx, r); err != nil {
			return err
		}
	}
	return nil
}

func (rs *Rooms) sendExitNotice(ctx context.Context, r *replica, u identity.UserID) error {
	n := rs.exitOps(r, u)
	if n == 0 {
		return nil
	}
	e, err := rs.directEpoch(ctx, u)
	if err != nil {
		return err
	}
	least := n - 1
	for _, d := range rs.Cfg.Roster.Devices(u) {
		least = min(least, r.Given[d.ID])
	}
	var tips []room.Hash // among the last operations sent, those that no other builds on
	for _, o := range r.ops[max(0, n-content.MaxRoomTips):n] {
		tips = append(slices.DeleteFunc(tips, r.log.Known([]room.Hash{o.Hash})), o.Hash)
	}
	return rs.send(ctx, r, e, r.ops[least:n], tips, bundle.Routine)
}

// A replyKey identifies the reminders or the answers sent to one user about one room, which are
// rate-limited.
type replyKey struct {
	room   envelope.ConversationID
	user   identity.UserID
	answer bool // an answer to a request, not a reminder
}

// A lastReply describes the latest reply sent for a replyKey.
type lastReply struct {
	since       int64            // when it was sent, s of Clock.Elapsed
	ops         int              // number of operations at that time
	incarnation uint32           // changes when the recipient gets a new device or is restored; see epochs.People.Incarnation
	epoch       envelope.EpochID // of the message that was answered
}

// allowReply reports whether a reply may be sent, and records it if so. It may if the number of
// operations has changed, the recipient may have lost the last reply, or an hour has passed.
func (rs *Rooms) allowReply(p replyKey, ops int, e envelope.EpochID) bool {
	now := rs.Elapsed()
	maps.DeleteFunc(rs.replies, func(_ replyKey, was lastReply) bool { return now-was.since >= int64(time.Hour/time.Second) })
	to := rs.people.Incarnation(p.user)
	if was, ok := rs.replies[p]; ok && was.ops == ops && was.incarnation == to {
		return false
	}
	rs.replies[p] = lastReply{now, ops, to, e}
	return true
}

// answeredElsewhere reports whether request m is rate-limited because its sender's earlier
// request, made in another epoch, was already answered. The sender may have been restored from
// a backup since, and m may have overtaken the new prekeys that would reveal the restore. So m
// waits instead of being dropped.
func (rs *Rooms) answeredElsewhere(id envelope.ConversationID, m *envelope.Opened) bool {
	was, ok := rs.replies[replyKey{id, m.User, true}]
	r := rs.replicas[id]
	return ok && r != nil && was.ops == len(r.ops) && was.epoch != m.Epoch && was.incarnation == rs.people.Incarnation(m.User) &&
		rs.Elapsed()-was.since < int64(time.Hour/time.Second)
}
