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

// newsBytes limits a news message, which is the control message that carries a room's
// operations (signed changes) and their issuers' certificate chains. A message counts as full
// at this size. One more operation and one more chain still fit into envelope.MaxBody.
const newsBytes = 48 << 10

// deliver sends the operations, departure notices and answers that this device owes to others.
// Anything that cannot be sent now stays pending, and Look tries again.
func (rs *Rooms) deliver(ctx context.Context, r *replica) {
	if rs.mayAct() != nil || r.damaged() {
		return
	}
	err := errors.Join(rs.sendPendingOps(ctx, r), rs.sendExitNotices(ctx, r), rs.answerWaiting(ctx, r))
	if err != nil && !history.Quiet(err) {
		rs.Cfg.Log.Warn("chat: a room change is delayed", "err", err)
	}
}

// sendPendingOps sends operations in the room if this device has an unsent change, or is
// responsible for a device that lacks some.
func (rs *Rooms) sendPendingOps(ctx context.Context, r *replica) error {
	if !r.Owed && !rs.mustUpdateDevice(r) && !rs.mustStandIn(r) {
		return nil
	}
	e, err := rs.epochs.EpochFor(ctx, r.in(), bundle.Priority)
	if errors.Is(err, epochs.ErrNoKeys) {
		return nil
	}
	if err != nil {
		return err
	}
	return rs.sendOpsInEpoch(ctx, r, e, bundle.Routine)
}

// Removers implements epochs.Rooms. It returns the users who may remove members: the owner and
// the moderators.
func (rs *Rooms) Removers(c identity.Conversation) (out []identity.UserID) {
	if r := rs.of(c); r != nil {
		for _, s := range r.current.Members {
			if s.Role >= room.Moderator {
				out = append(out, s.User)
			}
		}
	}
	return out
}

// mustUpdateDevice reports whether operations are missing on a device for which this user is
// responsible. A user is responsible for their own devices and for those of the members whom
// they added. When a member leaves, the owner takes over that member's responsibility. If every
// member were responsible for every device, all would send the same operations.
func (rs *Rooms) mustUpdateDevice(r *replica) bool {
	if !rs.inside(r) {
		return false
	}
	mine := map[room.Hash]bool{}
	for _, s := range r.current.Steps {
		if s.By == rs.User || r.current.Role(s.By) == room.Outside && r.current.Role(rs.User) == room.Owner {
			mine[s.Hash] = true
		}
	}
	lacks := func(d chat.Device) bool {
		return d.ID != rs.Device && r.Given[d.ID] < len(r.ops) && rs.epochs.PrekeyOf(d) != nil
	}
	return slices.ContainsFunc(r.current.Members, func(s room.Seat) bool {
		return (s.User == rs.User || mine[s.Since]) && rs.arch.Reader(s.User) == nil && slices.ContainsFunc(rs.Cfg.Roster.Devices(s.User), lacks)
	})
}

// mustStandIn reports whether it is this member's turn to send the room's operations to a
// device that has been sent none. A device is left without them if it belongs to an owner with
// new keys, or if the responsible member is away or has lost the room too.
func (rs *Rooms) mustStandIn(r *replica) bool {
	unserved := func(d chat.Device) bool {
		return d.ID != rs.Device && r.Given[d.ID] == 0 && rs.epochs.PrekeyOf(d) != nil
	}
	if !rs.Inside(r.in()) || !slices.ContainsFunc(rs.people.Others(r.in()), func(u identity.UserID) bool { return slices.ContainsFunc(rs.Cfg.Roster.Devices(u), unserved) }) {
		r.unservedSince = 0
		return false
	}
	r.unservedSince = cmp.Or(r.unservedSince, rs.Elapsed())
	return rs.Elapsed()-r.unservedSince >= 60*int64(1+rs.turn(r))
}

// Precede sends the operations that the members of epoch e (the period of one sender key) need
// in order to accept a message. Call it before sending the message.
func (rs *Rooms) Precede(ctx context.Context, c identity.Conversation, e envelope.EpochID) error {
	return rs.PrecedeAt(ctx, c, e, bundle.Routine)
}

// PrecedeAt is Precede for a message of precedence p.
func (rs *Rooms) PrecedeAt(ctx context.Context, c identity.Conversation, e envelope.EpochID, p bundle.Precedence) error {
	if r := rs.of(c); r != nil {
		return rs.sendOpsInEpoch(ctx, r, e, p)
	}
	return rs.precedeInDefault(ctx, c, e)
}

// sendOpsInEpoch sends the operations that some device of an epoch has not been sent. In a new
// epoch it sends at least the tips, which are the hashes of the operations that no other
// operation builds on yet. From the tips a device can detect missing operations.
func (rs *Rooms) sendOpsInEpoch(ctx context.Context, r *replica, e envelope.EpochID, p bundle.Precedence) error {
	if r.damaged() {
		return epochs.ErrNoKeys // makes the message wait
	}
	if err := rs.confirmFragile(ctx, r); err != nil { // otherwise a new device would treat a removal as void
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

// GiveAgain makes the next message to a room bring all its operations to a device that has lost
// some, or could not decrypt them.
func GiveAgain(rs *Rooms, c identity.Conversation, device identity.DeviceID) {
	if r := rs.of(c); r != nil {
		delete(r.Given, device)
	}
}

// directBytes is the approximate cost, in bytes, of starting a direct conversation.
const directBytes = 2000

// catchUp sends the missing operations of a large room to the members who are furthest behind,
// who have at most an eighth of the devices. It uses direct conversations, because operations
// that are sent in the room travel to every member.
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
		e, err := rs.directEpoch(ctx, u)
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

// reachesAll reports whether readers includes a device of every other member whose keys are known.
func (rs *Rooms) reachesAll(r *replica, readers []envelope.Member) bool {
	in := map[identity.UserID]bool{}
	for _, m := range readers {
		in[m.User] = true
	}
	return !slices.ContainsFunc(rs.people.Others(r.in()), func(u identity.UserID) bool { return !in[u] && rs.epochs.Reachable(identity.With(u)) })
}

// trimGiven limits r.Given, which counts the operations sent to each device. When that map has
// grown too large, only the entries of the given members are kept.
func (rs *Rooms) trimGiven(r *replica, keep []envelope.Member) {
	if len(r.Given) > envelope.MaxMembers {
		maps.DeleteFunc(r.Given, func(d identity.DeviceID, _ int) bool {
			return !slices.ContainsFunc(keep, func(m envelope.Member) bool { return m.Device == d })
		})
	}
}

// send sends operations in an epoch, in as many news messages as needed. The last one carries the
// tips.
func (rs *Rooms) send(ctx context.Context, r *replica, e envelope.EpochID, ops []heldOp, tips []room.Hash, p bundle.Precedence) error {
	if r.stored < len(r.ops) { // never send operations that a crash could erase from this device
		if err := rs.save(ctx, r); err != nil {
			return err
		}
	}
	for {
		var news content.RoomNews
		news, ops = rs.packNews(r, ops)
		if len(ops) == 0 {
			news.Tips = tips
			return rs.sendNewsAt(ctx, e, news, p)
		}
		if err := rs.sendNewsAt(ctx, e, news, p); err != nil {
			return err
		}
	}
}

// packNews puts as many operations as fit into one news message, and returns the rest. It includes
// the chains of admins and of revoked issuers, which recipients may not have.
func (rs *Rooms) packNews(r *replica, ops []heldOp) (content.RoomNews, []heldOp) {
	news := content.RoomNews{Room: r.id}
	size := 0
	signed := map[identity.DeviceID]bool{}
	for ; len(ops) > 0 && size < newsBytes && len(news.Ops) < content.MaxRoomOps && len(news.Signers) < content.MaxRoomSigners; ops = ops[1:] {
		o := ops[0]
		news.Ops, size = append(news.Ops, o.Raw), size+len(o.Raw)
		if (r.facts.Revoked[o.Issuer] || isAdmin(r.signers[o.Issuer])) && !signed[o.Issuer] {
			chain := r.signers[o.Issuer].Marshal()
			signed[o.Issuer] = true
			news.Signers = append(news.Signers, chain)
			size = size + len(chain)
		}
	}
	return news, ops
}

func (rs *Rooms) sendNews(ctx context.Context, e envelope.EpochID, news content.RoomNews) error {
	return rs.sendNewsAt(ctx, e, news, bundle.Routine)
}

// sendNewsAt encrypts and sends news that precedes a message of precedence p.
func (rs *Rooms) sendNewsAt(ctx context.Context, e envelope.EpochID, news content.RoomNews, p bundle.Precedence) error {
	body, err := news.Encode()
	if err != nil {
		return err
	}
	at := bundle.Priority
	if len(news.Ops) > 0 { // messages wait only for news that has operations
		at = epochs.Prerequisite(p, len(body))
	}
	_, err = rs.epochs.SendControl(ctx, e, content.TypeRoom, body, at, rs.Cfg.MaxTTL)
	return err
}

// directEpoch returns the epoch of the direct conversation with u, for news to that user alone. It
// returns epochs.ErrNoKeys if u cannot be sent news.
func (rs *Rooms) directEpoch(ctx context.Context, u identity.UserID) (envelope.EpochID, error) {
	if u == rs.User || !rs.Cfg.Roster.Understands(u, uint64(content.TypeRoom)) {
		return envelope.EpochID{}, epochs.ErrNoKeys
	}
	return rs.epochs.EpochFor(ctx, identity.With(u), bundle.Priority)
}

// answer replies to a member's request with the operations beyond that member's tips. A former
// member is reminded of the departure instead.
func (rs *Rooms) answer(ctx context.Context, r *replica, m *envelope.Opened, tips []room.Hash) error {
	if rs.mayAct() != nil {
		return nil
	}
	if r.current.Role(m.User) == room.Outside {
		rs.remind(r, m)
		return nil
	}
	if !rs.allowReply(replyKey{r.id, m.User, true}, len(r.ops), m.Epoch) {
		return nil
	}
	if m.User == rs.User { // there is no direct conversation with oneself
		delete(r.Given, m.Device)
		return rs.sendPendingOps(ctx, r)
	}
	return rs.answerMember(ctx, r, m.User, tips)
}

// answerWaiting answers the requests that arrived before their sender's prekeys, without which
// no answer could be encrypted.
func (rs *Rooms) answerWaiting(ctx context.Context, r *replica) (err error) {
	for _, u := range slices.Collect(maps.Keys(r.questions)) {
		if tips, waits := r.questions[u]; r.current.Role(u) == room.Outside {
			delete(r.questions, u)
		} else if waits && !rs.hist.Closed() {
			err = errors.Join(err, rs.answerMember(ctx, r, u, tips))
		}
	}
	return err
}

// answerMember sends u the operations beyond tips. If there is no direct epoch with u, it keeps the
// request for answerWaiting.
func (rs *Rooms) answerMember(ctx context.Context, r *replica, u identity.UserID, tips []room.Hash) error {
	delete(r.questions, u)
	e, err := rs.directEpoch(ctx, u)
	if err != nil {
		if r.questions == nil {
			r.questions = map[identity.UserID][]room.Hash{}
		}
		r.questions[u] = tips
		return unlessNoKeys(err)
	}
	if err := rs.confirmFragile(ctx, r); err != nil {
		return err
	}
	has := r.log.Known(tips)
	return rs.send(ctx, r, e, slices.DeleteFunc(slices.Clone(r.ops), func(o heldOp) bool { return has(o.Hash) }), r.log.Tips(content.MaxRoomTips), bundle.Routine)
}
