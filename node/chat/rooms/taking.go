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

// ErrBehind means that a message cannot be judged by the operations that are here, or is
// refused by them. It is kept: others may come.
var ErrBehind = errors.New("chat: a message waits for news of its room")

// maxArriving is how many rooms are held in memory before they name this user.
const maxArriving = 8

// maxTried is how many operations of one sender are looked at in a minute although their
// news has to wait. Such news is tried again and again, and each try checks signatures.
const maxTried = 4096

// Take takes a message of content.TypeRoom. What it brought is durable when Take returns
// nil; a question in it is answered when t is.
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
			d.noted = m.Epoch
		}
		return content.RoomNews{Room: news.Room}, nil
	}
	if rs.Cfg.Partners.Of(m.User) != nil && inRoom {
		return news, ErrBehind // the agreement's room is not open here yet
	} else if rs.Cfg.Partners.Of(m.User) != nil {
		return news, fmt.Errorf("chat: news of a room from another network: %w", envelope.ErrMalformed)
	}
	if news.Knock != [24]byte{} || len(news.Requests) > 0 {
		return content.RoomNews{Room: news.Room}, rs.takeJoinNews(ctx, m, news, inRoom)
	}
	if news.Ask && rs.kept[news.Room] == nil && len(news.Tips) > 0 {
		rs.want(news.Room, m) // this device is new, or restored too
		return news, ErrBehind
	}
	if news.Ask && rs.answeredElsewhere(news.Room, m) {
		return news, ErrBehind
	}
	if news.Ask {
		rs.asked(t, m, news)
		return news, nil
	}
	if rs.tried[m.User] >= maxTried {
		return news, ErrBehind
	}
	r := rs.replicaFor(news.Room)
	whole := rs.add(r, news)
	changed := rs.judge(r)
	floods := r.now != nil && slices.Contains(r.now.Flooders, m.User) // what they have more never counts
	if !whole && !floods || rs.kept[r.id] == nil {
		rs.tried[m.User] += len(news.Ops)
	}
	if rs.kept[r.id] == nil && !rs.keep(r, m.User) {
		if inRoom {
			rs.want(r.id, m)
		}
		return news, ErrBehind
	}
	if whole && inRoom && (r.now.Role(m.User) != room.Outside || r.silenced(m.User) != nil) {
		rs.noteGiven(r, info, news)
	}
	if n := min(r.Exits[m.User].Ops, len(r.ops)); whole && inRoom && n > 0 && len(news.Tips) > 0 && !r.log.Known(news.Tips)(r.ops[n-1].Hash) {
		t.Finally(func(context.Context) { // a new device may have got the room from somebody who lacks the exit
			if r.Exits[m.User].Ops > 0 && !rs.hist.Closed() {
				rs.remindOutsider(r, m)
			}
		})
	}
	if whole && !inRoom && len(news.Tips) > 0 { // news in the room may be older than the backup
		rs.noteAnswer(r, m.User)
	}
	if changed {
		rs.tell(r)
	}
	if whole || r.stored < len(r.ops) {
		if err := rs.save(ctx, r); err != nil {
			return news, err
		}
	}
	if !whole && !floods {
		rs.want(r.id, m)
		return news, ErrBehind
	}
	return news, nil
}

func (rs *Rooms) asked(t *history.Tx, m *envelope.Opened, news content.RoomNews) {
	t.Finally(func(ctx context.Context) {
		if r := rs.kept[news.Room]; r != nil {
			if err := rs.answer(ctx, r, m, news.Tips); err != nil && !history.Quiet(err) {
				rs.Cfg.Log.Warn("chat: answer a question about a room", "err", err)
			}
		}
	})
}

func (rs *Rooms) replicaFor(id envelope.ConversationID) *replica {
	if r := rs.kept[id]; r != nil {
		return r
	}
	if i := slices.IndexFunc(rs.arriving, func(r *replica) bool { return r.id == id }); i >= 0 {
		return rs.arriving[i]
	}
	r := rs.newReplica(id)
	rs.arriving = append(slices.Clone(rs.arriving[max(0, len(rs.arriving)+1-maxArriving):]), r)
	return r
}

// add gives the log what news has, and reports whether all of it could be judged.
func (rs *Rooms) add(r *replica, news content.RoomNews) (whole bool) {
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

// keep makes an arriving room one of this user's if it names the user, and fits.
func (rs *Rooms) keep(r *replica, from identity.UserID) bool {
	if r.now == nil || !rs.arch.Archives() && !slices.Contains(slices.Collect(r.log.Users()), rs.User) {
		return false
	}
	brought := 0
	for _, k := range rs.kept {
		if k.From == from {
			brought++
		}
	}
	if from != rs.User && brought >= chat.MaxRoomsOfOne || len(rs.kept) >= chat.MaxRooms && !rs.arch.Archives() {
		return false
	}
	r.From, rs.kept[r.id] = from, r
	rs.arriving = slices.DeleteFunc(rs.arriving, func(a *replica) bool { return a == r })
	rs.tell(r)
	return true
}

// noteGiven counts what the devices of an epoch have been sent, by a member's word. If
// that is false they see it from the tips, and ask.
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
