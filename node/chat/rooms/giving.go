package rooms

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/mesh/envelope/room"
	"outrider/mesh/identity"
	"outrider/node/chat/epochs"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// newsBytes is after how many bytes of operations and chains a message is full. One
// more of each fits into envelope.MaxBody.
const newsBytes = 48 << 10

// deliver sends what others are waiting for from this device. What cannot go now is
// durable, and Look comes back to it.
func (rs *Rooms) deliver(ctx context.Context, r *replica) {
	if rs.mayAct() != nil || r.damaged() {
		return
	}
	err := errors.Join(rs.giveOwed(ctx, r), rs.tellOutside(ctx, r), rs.answerWaiting(ctx, r))
	if err != nil && !history.Quiet(err) {
		rs.Cfg.Log.Warn("chat: a room change is delayed", "err", err)
	}
}

func (rs *Rooms) giveOwed(ctx context.Context, r *replica) error {
	if !r.Owed && !rs.hostsLack(r) && !rs.standsIn(r) {
		return nil
	}
	e, err := rs.epochs.EpochFor(ctx, r.in(), bundle.Priority)
	if errors.Is(err, epochs.ErrNoKeys) {
		return nil
	}
	if err != nil {
		return err
	}
	return rs.giveIn(ctx, r, e, bundle.Routine)
}

// Removers implements epochs.Rooms: the owner and the moderators.
func (rs *Rooms) Removers(c identity.Conversation) (out []identity.UserID) {
	if r := rs.of(c); r != nil {
		for _, s := range r.now.Members {
			if s.Role >= room.Moderator {
				out = append(out, s.User)
			}
		}
	}
	return out
}

// hostsLack tells whether operations are missing on a device of this user, or of somebody
// whom this user has added; the owner stands in for who has left. Were all members to
// answer for all, each would send the same.
func (rs *Rooms) hostsLack(r *replica) bool {
	if !rs.inside(r) {
		return false
	}
	mine := map[room.Hash]bool{}
	for _, s := range r.now.Steps {
		if s.By == rs.User || r.now.Role(s.By) == room.Outside && r.now.Role(rs.User) == room.Owner {
			mine[s.Hash] = true
		}
	}
	lacks := func(d chat.Device) bool {
		return d.ID != rs.Device && r.Given[d.ID] < len(r.ops) && rs.epochs.PrekeyOf(d) != nil
	}
	return slices.ContainsFunc(r.now.Members, func(s room.Seat) bool {
		return (s.User == rs.User || mine[s.Since]) && rs.arch.Reader(s.User) == nil && slices.ContainsFunc(rs.Cfg.Roster.Devices(s.User), lacks)
	})
}

// standsIn tells whether it is this member's turn to give the room to a device that nobody has
// served: that of an owner with new keys, or one whose host is away or has lost the room too.
func (rs *Rooms) standsIn(r *replica) bool {
	unserved := func(d chat.Device) bool {
		return d.ID != rs.Device && r.Given[d.ID] == 0 && rs.epochs.PrekeyOf(d) != nil
	}
	if !rs.Inside(r.in()) || !slices.ContainsFunc(rs.people.Others(r.in()), func(u identity.UserID) bool { return slices.ContainsFunc(rs.Cfg.Roster.Devices(u), unserved) }) {
		r.unserved = 0
		return false
	}
	r.unserved = cmp.Or(r.unserved, rs.Elapsed())
	return rs.Elapsed()-r.unserved >= 60*int64(1+rs.turn(r))
}

// Precede sends what the readers of an epoch need to judge a message that follows in it.
func (rs *Rooms) Precede(ctx context.Context, c identity.Conversation, e envelope.EpochID) error {
	return rs.PrecedeAt(ctx, c, e, bundle.Routine)
}

// PrecedeAt is Precede for a message of some precedence.
func (rs *Rooms) PrecedeAt(ctx context.Context, c identity.Conversation, e envelope.EpochID, p bundle.Precedence) error {
	if r := rs.of(c); r != nil {
		return rs.giveIn(ctx, r, e, p)
	}
	return rs.precedeInDefault(ctx, c, e)
}

// giveIn sends the operations that some device of an epoch was not sent. In a new epoch
// it sends the tips at least, by which a device finds out that something never came.
func (rs *Rooms) giveIn(ctx context.Context, r *replica, e envelope.EpochID, p bundle.Precedence) error {
	if r.damaged() {
		return epochs.ErrNoKeys // the message waits
	}
	if err := rs.vouch(ctx, r); err != nil { // or a new device would take a removal for void
		return err
	}
	info, _ := rs.epochs.Ring.Info(e)
	readers := slices.DeleteFunc(info.Members, func(m envelope.Member) bool { return m.Device == rs.Device })
	if info.Large && len(readers) > 0 {
		if err := rs.catchUp(ctx, r, readers, p); err != nil {
			return err
		}
	}
	least := len(r.ops)
	for _, m := range readers {
		least = min(least, r.Given[m.Device])
	}
	all := r.Owed && rs.reachesAll(r, readers)
	if least == len(r.ops) && r.Epoch == e && !all {
		return nil
	}
	if err := rs.send(ctx, r, e, r.ops[least:], r.log.Tips(content.MaxRoomTips), p); err != nil {
		return err
	}
	for _, m := range readers {
		r.Given[m.Device] = len(r.ops)
	}
	r.Epoch, r.Owed = e, r.Owed && !all
	rs.trimGiven(r, readers)
	return rs.save(ctx, r)
}

// directBytes is about what it takes to begin a direct conversation.
const directBytes = 2000

// catchUp sends newcomers the past of a large room in direct conversations, if they are few.
// In the room it would travel to everybody.
func (rs *Rooms) catchUp(ctx context.Context, r *replica, readers []envelope.Member, p bundle.Precedence) error {
	given := make([]int, len(readers))
	for i, m := range readers {
		given[i] = min(r.Given[m.Device], len(r.ops))
	}
	slices.Sort(given)
	most := given[len(given)/8]
	behind := map[identity.UserID]int{}
	for _, m := range readers {
		if n, ok := behind[m.User]; r.Given[m.Device] < most && m.Flags == 0 && (!ok || r.Given[m.Device] < n) {
			behind[m.User] = r.Given[m.Device]
		}
	}
	for u, has := range behind {
		size := 0
		for _, o := range r.ops[has:most] {
			size += len(o.Raw)
		}
		if size < directBytes {
			continue
		}
		e, err := rs.direct(ctx, u)
		if errors.Is(err, epochs.ErrNoKeys) {
			continue
		}
		if err == nil {
			err = rs.send(ctx, r, e, r.ops[has:], r.log.Tips(content.MaxRoomTips), p)
			rs.epochs.RaiseWraps(ctx, e, p)
		}
		if err != nil {
			return err
		}
		for _, m := range readers {
			if m.User == u {
				r.Given[m.Device] = len(r.ops)
			}
		}
	}
	return nil
}

// reachesAll tells whether some devices are of all members who can be written to.
func (rs *Rooms) reachesAll(r *replica, readers []envelope.Member) bool {
	in := map[identity.UserID]bool{}
	for _, m := range readers {
		in[m.User] = true
	}
	return !slices.ContainsFunc(rs.people.Others(r.in()), func(u identity.UserID) bool { return !in[u] && rs.epochs.Reachable(identity.With(u)) })
}

// trimGiven forgets devices that are gone, once they are many.
func (rs *Rooms) trimGiven(r *replica, keep []envelope.Member) {
	if len(r.Given) > envelope.MaxMembers {
		maps.DeleteFunc(r.Given, func(d identity.DeviceID, _ int) bool {
			return !slices.ContainsFunc(keep, func(m envelope.Member) bool { return m.Device == d })
		})
	}
}

// send seals operations in an epoch, in as many messages as they need. The last has the tips.
func (rs *Rooms) send(ctx context.Context, r *replica, e envelope.EpochID, ops []heldOp, tips []room.Hash, p bundle.Precedence) error {
	if r.stored < len(r.ops) { // nobody is given what a crash would take from this device
		if err := rs.save(ctx, r); err != nil {
			return err
		}
	}
	for {
		var news content.RoomNews
		if news, ops = rs.fill(r, ops); len(ops) == 0 {
			news.Tips = tips
			return rs.sealAt(ctx, e, news, p)
		}
		if err := rs.sealAt(ctx, e, news, p); err != nil {
			return err
		}
	}
}

// fill makes news of as many operations as fit, and returns the rest.
func (rs *Rooms) fill(r *replica, ops []heldOp) (content.RoomNews, []heldOp) {
	news, size, signed := content.RoomNews{Room: r.id}, 0, map[identity.DeviceID]bool{}
	for ; len(ops) > 0 && size < newsBytes && len(news.Ops) < content.MaxRoomOps && len(news.Signers) < content.MaxRoomSigners; ops = ops[1:] {
		o := ops[0]
		news.Ops, size = append(news.Ops, o.Raw), size+len(o.Raw)
		if (r.facts.Revoked[o.Issuer] || isAdmin(r.signers[o.Issuer])) && !signed[o.Issuer] {
			chain := r.signers[o.Issuer].Marshal()
			signed[o.Issuer], news.Signers, size = true, append(news.Signers, chain), size+len(chain)
		}
	}
	return news, ops
}

func (rs *Rooms) seal(ctx context.Context, e envelope.EpochID, news content.RoomNews) error {
	return rs.sealAt(ctx, e, news, bundle.Routine)
}

// sealAt sends news that a message of precedence p follows.
func (rs *Rooms) sealAt(ctx context.Context, e envelope.EpochID, news content.RoomNews, p bundle.Precedence) error {
	body, err := news.Encode()
	if err != nil {
		return err
	}
	at := bundle.Priority
	if len(news.Ops) > 0 { // no message waits for other news
		at = epochs.Prerequisite(p, len(body))
	}
	_, err = rs.epochs.SendControl(ctx, e, content.TypeRoom, body, at, rs.Cfg.MaxTTL)
	return err
}

// direct returns the epoch in which one person is told something about a room.
func (rs *Rooms) direct(ctx context.Context, u identity.UserID) (envelope.EpochID, error) {
	if u == rs.User || !rs.Cfg.Roster.Understands(u, uint64(content.TypeRoom)) {
		return envelope.EpochID{}, epochs.ErrNoKeys
	}
	return rs.epochs.EpochFor(ctx, identity.With(u), bundle.Priority)
}

// answer gives a member who asks what lies beyond their tips.
func (rs *Rooms) answer(ctx context.Context, r *replica, m *envelope.Opened, tips []room.Hash) error {
	if rs.mayAct() != nil {
		return nil
	}
	if r.now.Role(m.User) == room.Outside {
		rs.remind(r, m)
		return nil
	}
	if !rs.due(pause{r.id, m.User, true}, len(r.ops), m.Epoch) {
		return nil
	}
	if m.User == rs.User { // there is no direct conversation with oneself
		delete(r.Given, m.Device)
		return rs.giveOwed(ctx, r)
	}
	return rs.answerMember(ctx, r, m.User, tips)
}

// answerWaiting answers the questions that came before their sender's prekeys.
func (rs *Rooms) answerWaiting(ctx context.Context, r *replica) (err error) {
	for _, u := range slices.Collect(maps.Keys(r.questions)) {
		if tips, waits := r.questions[u]; r.now.Role(u) == room.Outside {
			delete(r.questions, u)
		} else if waits && !rs.hist.Closed() {
			err = errors.Join(err, rs.answerMember(ctx, r, u, tips))
		}
	}
	return err
}

func (rs *Rooms) answerMember(ctx context.Context, r *replica, u identity.UserID, tips []room.Hash) error {
	delete(r.questions, u)
	e, err := rs.direct(ctx, u)
	if err != nil {
		if r.questions == nil {
			r.questions = map[identity.UserID][]room.Hash{}
		}
		r.questions[u] = tips
		return unlessNoKeys(err)
	}
	if err := rs.vouch(ctx, r); err != nil {
		return err
	}
	has := r.log.Known(tips)
	return rs.send(ctx, r, e, slices.DeleteFunc(slices.Clone(r.ops), func(o heldOp) bool { return has(o.Hash) }), r.log.Tips(content.MaxRoomTips), bundle.Routine)
}
