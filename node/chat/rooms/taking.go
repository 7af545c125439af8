package rooms

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/mesh/envelope/room"
	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// ErrBehind means that the room operations (signed changes) on this device do not allow a
// message, or are not enough to decide. The message is kept, because more operations may
// arrive.
var ErrBehind = errors.New("chat: a message waits for news of its room")

// maxArriving limits the rooms held in memory whose operations do not name this user yet.
const maxArriving = 8

// maxTried limits the work caused by news, the control messages that carry operations. News
// that cannot be applied yet is retried repeatedly, and each attempt verifies signatures. So at
// most this many of its operations are checked per sender and minute.
const maxTried = 4096

// Take processes a news message (content.TypeRoom). Its operations are durable when Take returns
// nil. If it is a request for operations, the answer is sent after t is committed.
func (rs *Rooms) Take(ctx context.Context, t *history.Tx, m *envelope.Opened) (content.RoomNews, error) {
	news, err := content.ParseRoomNews(m.Inner.Body)
	if err != nil {
		return news, err
	}
	info, _ := rs.epochs.Ring.Info(m.Epoch)
	inRoom := !info.Group.IsZero()
	if inRoom && (news.Ask || info.Group != identity.Conversation{Kind: chat.KindRoom, ID: news.Room}) {
		return news, fmt.Errorf("chat: news of a room in the wrong place: %w", envelope.ErrMalformed)
	}
	if d := rs.defaults.all()[news.Room]; d != nil {
		if inRoom {
			d.archivedIn = m.Epoch
		}
		return content.RoomNews{Room: news.Room}, nil
	}
	if rs.Cfg.Partners.Of(m.User) != nil && inRoom {
		return news, ErrBehind // the federation agreement's room does not exist here yet
	} else if rs.Cfg.Partners.Of(m.User) != nil {
		return news, fmt.Errorf("chat: news of a room from another network: %w", envelope.ErrMalformed)
	}
	if news.Knock != [24]byte{} || len(news.Requests) > 0 {
		return content.RoomNews{Room: news.Room}, rs.takeJoinNews(ctx, m, news, inRoom)
	}
	if news.Ask && rs.replicas[news.Room] == nil && len(news.Tips) > 0 {
		rs.noteMissing(news.Room, m) // this device is new, or was restored too
		return news, ErrBehind
	}
	if news.Ask && rs.answeredElsewhere(news.Room, m) {
		return news, ErrBehind
	}
	if news.Ask {
		rs.answerAfterCommit(t, m, news)
		return news, nil
	}
	if rs.triedOps[m.User] >= maxTried {
		return news, ErrBehind
	}
	r := rs.replicaFor(news.Room)
	whole := rs.addOps(r, news)
	changed := rs.evaluate(r)
	floods := r.current != nil && slices.Contains(r.current.Flooders, m.User) // a flooder has exceeded the quota of operations; further ones never count, so do not wait for them
	if !whole && !floods || rs.replicas[r.id] == nil {
		rs.triedOps[m.User] += len(news.Ops)
	}
	if rs.replicas[r.id] == nil && !rs.adopt(r, m.User) {
		if inRoom {
			rs.noteMissing(r.id, m)
		}
		return news, ErrBehind
	}
	if whole && inRoom && (r.current.Role(m.User) != room.Outside || r.silencingStep(m.User) != nil) {
		rs.noteGiven(r, info, news)
	}
	if n := min(r.Exits[m.User].Ops, len(r.ops)); whole && inRoom && n > 0 && len(news.Tips) > 0 && !r.log.Known(news.Tips)(r.ops[n-1].Hash) {
		t.Finally(func(context.Context) { // a new device may have received the room from a member who lacks the departure
			if r.Exits[m.User].Ops > 0 && !rs.hist.Closed() {
				rs.remindOutsider(r, m)
			}
		})
	}
	if whole && !inRoom && len(news.Tips) > 0 { // only a direct answer is known to be newer than a restored backup
		rs.noteAnswer(r, m.User)
	}
	if changed {
		rs.notifyChanged(r)
	}
	if whole || r.stored < len(r.ops) {
		if err := rs.save(ctx, r); err != nil {
			return news, err
		}
	}
	if !whole && !floods {
		rs.noteMissing(r.id, m)
		return news, ErrBehind
	}
	return news, nil
}

func (rs *Rooms) answerAfterCommit(t *history.Tx, m *envelope.Opened, news content.RoomNews) {
	t.Finally(func(ctx context.Context) {
		if r := rs.replicas[news.Room]; r != nil {
			if err := rs.answer(ctx, r, m, news.Tips); err != nil && !history.Quiet(err) {
				rs.Cfg.Log.Warn("chat: answer a question about a room", "err", err)
			}
		}
	})
}

// replicaFor returns this device's copy of a room. For an unknown room it creates a copy in
// rs.arriving, evicting the oldest if necessary.
func (rs *Rooms) replicaFor(id envelope.ConversationID) *replica {
	if r := rs.replicas[id]; r != nil {
		return r
	}
	if i := slices.IndexFunc(rs.arriving, func(r *replica) bool { return r.id == id }); i >= 0 {
		return rs.arriving[i]
	}
	r := rs.newReplica(id)
	rs.arriving = append(slices.Clone(rs.arriving[max(0, len(rs.arriving)+1-maxArriving):]), r)
	return r
}

// addOps adds the operations in news to the log. It returns true if none of them has to wait
// for validation, and the log now has them and the sender's tips (the hashes of the sender's
// newest operations).
func (rs *Rooms) addOps(r *replica, news content.RoomNews) (whole bool) {
	r.offered = map[identity.DeviceID]identity.Chain{}
	defer func() { r.offered = nil }()
	for _, raw := range news.Signers {
		if chain, err := identity.ParseChain(raw); err == nil && (chain.Leaf().Class == identity.ClassDevice || isAdmin(chain)) {
			r.offered[chain.Leaf().Key.DeviceID()] = chain
		}
	}
	whole = true
	needed := slices.Clone(news.Tips)
	for _, raw := range news.Ops {
		switch err := r.log.Add(raw); {
		case err == nil:
			s, _ := envelope.ParseSignedOp(rs.Cfg.Network, raw)
			needed = append(needed, s.Hash)
		case errors.Is(err, envelope.ErrUnknownSender), errors.Is(err, envelope.ErrUnsupported), errors.Is(err, room.ErrFlood):
			whole = false
		}
	}
	return whole && !slices.ContainsFunc(needed, func(h room.Hash) bool { return r.log.Get(h) == nil })
}

// adopt moves an arriving room to the user's rooms if its operations name the user and the limits
// allow it. It reports whether it did.
func (rs *Rooms) adopt(r *replica, from identity.UserID) bool {
	if r.current == nil || !rs.arch.Archives() && !slices.Contains(slices.Collect(r.log.Users()), rs.User) {
		return false
	}
	brought := 0
	for _, k := range rs.replicas {
		if k.From == from {
			brought++
		}
	}
	if from != rs.User && brought >= chat.MaxRoomsOfOne || len(rs.replicas) >= chat.MaxRooms && !rs.arch.Archives() {
		return false
	}
	r.From, rs.replicas[r.id] = from, r
	rs.arriving = slices.DeleteFunc(rs.arriving, func(a *replica) bool { return a == r })
	rs.notifyChanged(r)
	return true
}

// noteGiven records that the devices of an epoch have been sent the operations up to the tips
// in a member's news. If the member did not really send them all, those devices notice the gap
// from later tips and request the missing operations.
func (rs *Rooms) noteGiven(r *replica, in envelope.EpochInfo, news content.RoomNews) {
	if len(news.Tips) == 0 {
		return
	}
	sent := r.log.Known(news.Tips)
	for _, m := range in.Members {
		n := r.Given[m.Device]
		for n < len(r.ops) && sent(r.ops[n].Hash) {
			n++
		}
		if m.Device != rs.Device && n > 0 {
			r.Given[m.Device] = n
		}
	}
	r.Epoch = in.ID
	rs.trimGiven(r, in.Members)
}
