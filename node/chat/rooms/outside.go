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

// Who is outside gets no news in the room, and would go on as a member. So they are sent,
// in a direct conversation, the operations that show their exit.

// An exit is how somebody came to be outside: removed, gone, or added by an operation
// that is void.
type exit struct {
	Ops   int `cbor:"1,keyasint"` // that were here when it showed; of an exit before this device's time, those up to it
	Added int `cbor:"2,keyasint"` // how many of them add the user
	// Answered is the date of their newest message that was answered by telling them.
	Answered uint64 `cbor:"3,keyasint,omitempty"`
}

// noteExits finds who is newly outside, and notes whom this user is to tell: those whom
// the user has removed, and as the owner those whom nobody has.
func (rs *Rooms) noteExits(r *replica, before *room.Room) {
	added, last := map[identity.UserID]int{}, map[identity.UserID]room.Step{}
	for _, s := range r.now.Steps {
		switch {
		case s.Kind == envelope.OpLeave && s.Stood:
			last[s.By] = s
		case s.Kind == envelope.OpRemove && s.Stood, s.Kind == envelope.OpAdd:
			for _, u := range s.Users {
				if last[u] = s; s.Kind == envelope.OpAdd {
					added[u]++
				}
			}
		}
	}
	maps.DeleteFunc(r.Exits, func(u identity.UserID, _ exit) bool { return r.now.Role(u) != room.Outside })
	for u, s := range last {
		was, known := r.Exits[u]
		if r.now.Role(u) != room.Outside || known && was.Added == added[u] || rs.people.Unknown(u) {
			continue
		}
		n := len(r.ops)
		if seen := before != nil && before.Role(u) != room.Outside; !seen && s.Kind != envelope.OpAdd {
			n = 1 + slices.IndexFunc(r.ops, func(o heldOp) bool { return o.Hash == s.Hash })
		}
		r.Exits[u] = exit{Ops: n, Added: added[u]}
		removed := s.Kind == envelope.OpRemove && !known
		if removed && s.By == rs.User || !removed && (known || s.Kind == envelope.OpAdd) && r.now.Role(rs.User) == room.Owner {
			rs.owe(r, u)
		}
	}
}

func (rs *Rooms) owe(r *replica, u identity.UserID) {
	if u != rs.User && !slices.Contains(r.Tell, u) {
		r.Tell = append(slices.Clip(r.Tell), u)
	}
}

// remind has the author of a message told, once an hour, who has not heard that one of the
// two is outside. What they were sent before may never have come.
func (rs *Rooms) remind(r *replica, m *envelope.Opened) {
	rs.repeatReminders(r)
	if n := rs.exitOps(r, m.User); n > 0 && !rs.crossed(m, r.ops[n-1]) && rs.due(pause{r.id, m.User, false}, n, m.Epoch) {
		rs.oweAll(r, m.User, m.Inner.Type == content.TypeNeedRekey)
	}
}

// repeatReminders repeats those that were sent before their reader's restore or new device was known here.
func (rs *Rooms) repeatReminders(r *replica) {
	for p, was := range rs.pauses {
		if p.room != r.id || p.answer {
			continue
		}
		if to := rs.people.Incarnation(p.user); to != was.to {
			was.to = to
			rs.pauses[p] = was
			rs.oweAll(r, p.user, true)
		}
	}
}

// oweAll has a user told of an exit with all that led to it, in a new epoch if they have lost keys.
func (rs *Rooms) oweAll(r *replica, u identity.UserID, lostKeys bool) {
	if lostKeys && !rs.hist.Closed() {
		if err := rs.epochs.Renew(identity.With(u)); err != nil {
			rs.Cfg.Log.Warn("chat: cannot renew the keys for a room's news", "err", err)
		}
	}
	for _, d := range rs.Cfg.Roster.Devices(u) {
		delete(r.Given, d.ID)
	}
	rs.owe(r, u)
	rs.changed = true // so that it is sent now
}

// crossed tells whether, on a thin channel, a message was written while the news of an exit
// may still have been on its way to the author. Each reminder costs a wrap and the room's past.
func (rs *Rooms) crossed(m *envelope.Opened, exit heldOp) bool {
	age := max(0, rs.NowMS()-int64(min(m.Inner.Written(), 1<<62))) / 1000
	return rs.Cfg.OnThinChannel() && rs.Elapsed()-age-exit.learnt < int64(patience/time.Second)
}

// remindOutsider is remind for a message in the room that waits, and is looked at every
// minute. All members get it: the owner answers, and the first two of its readers. So does
// who is outside too, as its author may know none of today's members.
func (rs *Rooms) remindOutsider(r *replica, m *envelope.Opened) {
	e := r.Exits[m.User]
	if m.Inner.Sent <= e.Answered {
		return
	}
	info, _ := rs.epochs.Ring.Info(m.Epoch)
	first := slices.DeleteFunc(info.Members, func(o envelope.Member) bool { return r.now.Role(o.User) == room.Outside })
	if role := r.now.Role(rs.User); role == room.Owner || role == room.Outside || slices.ContainsFunc(first[:min(2, len(first))], func(o envelope.Member) bool { return o.Device == rs.Device }) {
		e.Answered = m.Inner.Sent
		r.Exits[m.User] = e
		rs.remind(r, m)
	}
}

// exitOps is how many operations show that a user, or else this one, is outside; 0 if neither is.
func (rs *Rooms) exitOps(r *replica, u identity.UserID) int {
	if r.now.Role(u) != room.Outside {
		u = rs.User
	}
	return min(r.Exits[u].Ops, len(r.ops))
}

// tellOutside sends what is owed of that. Who cannot be sealed for yet stays owed.
func (rs *Rooms) tellOutside(ctx context.Context, r *replica) error {
	for _, u := range r.Tell {
		if rs.hist.Closed() {
			return nil
		}
		if err := rs.tellOne(ctx, r, u); errors.Is(err, epochs.ErrNoKeys) {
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

func (rs *Rooms) tellOne(ctx context.Context, r *replica, u identity.UserID) error {
	n := rs.exitOps(r, u)
	if n == 0 {
		return nil
	}
	e, err := rs.direct(ctx, u)
	if err != nil {
		return err
	}
	least := n - 1
	for _, d := range rs.Cfg.Roster.Devices(u) {
		least = min(least, r.Given[d.ID])
	}
	var tips []room.Hash // of the newest few
	for _, o := range r.ops[max(0, n-content.MaxRoomTips):n] {
		tips = append(slices.DeleteFunc(tips, r.log.Known([]room.Hash{o.Hash})), o.Hash)
	}
	return rs.send(ctx, r, e, r.ops[least:n], tips, bundle.Routine)
}

// A pause keeps one person from being sent the same of a room again and again.
type pause struct {
	room   envelope.ConversationID
	user   identity.UserID
	answer bool
}

// paused is since when, in seconds of Clock.Elapsed, and after how many operations.
type paused struct {
	since int64
	ops   int
	to    uint32           // the person's incarnation
	epoch envelope.EpochID // of the message that was answered
}

// due reports whether there are other operations to send than last time, the person may have lost them, or an hour has passed.
func (rs *Rooms) due(p pause, ops int, e envelope.EpochID) bool {
	now := rs.Elapsed()
	maps.DeleteFunc(rs.pauses, func(_ pause, was paused) bool { return now-was.since >= int64(time.Hour/time.Second) })
	to := rs.people.Incarnation(p.user)
	if was, ok := rs.pauses[p]; ok && was.ops == ops && was.to == to {
		return false
	}
	rs.pauses[p] = paused{now, ops, to, e}
	return true
}

// answeredElsewhere tells whether a question falls into a pause that began in another epoch. It then
// waits and is not dropped: it may have overtaken the prekeys that show its sender's restore.
func (rs *Rooms) answeredElsewhere(id envelope.ConversationID, m *envelope.Opened) bool {
	was, ok := rs.pauses[pause{id, m.User, true}]
	r := rs.kept[id]
	return ok && r != nil && was.ops == len(r.ops) && was.epoch != m.Epoch && was.to == rs.people.Incarnation(m.User) &&
		rs.Elapsed()-was.since < int64(time.Hour/time.Second)
}
