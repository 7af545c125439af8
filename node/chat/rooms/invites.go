package rooms

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/mesh/envelope/room"
	"outrider/mesh/identity"
	"outrider/node/chat/epochs"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/offline/deeplink"
)

// invites are the links to one room that this device has made, and who asks to join. An outsider asks
// the maker of a link, whose device tells the room. Neither changes who is in it: only an add does.
type invites struct {
	Links    []link    `cbor:"1,keyasint,omitempty"`
	Requests []request `cbor:"2,keyasint,omitempty"` // one for each user and link
}

// A link stays after its end, so that who comes late is told.
type link struct {
	Token [24]byte `cbor:"1,keyasint"`
	Ends  int64    `cbor:"2,keyasint"` // s since 1970; 0: revoked
}

func (l link) id() [8]byte { return [8]byte(l.Token[:]) }

func (l link) name() string { return hex.EncodeToString(l.Token[:4]) }

type request struct {
	content.RoomRequest
	Via    identity.UserID `cbor:"10,keyasint"`
	Learnt int64           `cbor:"11,keyasint"`           // s of Clock.Elapsed
	Pass   bool            `cbor:"12,keyasint,omitempty"` // the room is to be told
	Tell   bool            `cbor:"13,keyasint,omitempty"` // the asker is
}

// recInvites + id is the record of a room's invites. maxLinks and maxRequests let it fit.
const (
	recInvites  = "room/door/"
	maxLinks    = 4 * chat.MaxRoomLinks
	maxRequests = 512
)

func (rs *Rooms) readInvites(id envelope.ConversationID) (d invites) {
	rs.recs.Read(recInvites+id.String(), &d)
	return d
}

// writeInvites is durable at once, so that the next message of a batch builds on it.
func (rs *Rooms) writeInvites(r *replica, d invites) error {
	var b []byte
	if len(d.Links)+len(d.Requests) > 0 {
		var err error
		if b, err = identity.Marshal(d); err != nil {
			return err
		}
	}
	if err := rs.recs.PutRecord(recInvites+r.id.String(), b); err != nil {
		return err
	}
	rs.tell(r)
	return nil
}

func (rs *Rooms) linkValid(r *replica, l link) bool {
	return rs.NowMS()/1000 < l.Ends && rs.Inside(r.in())
}

func decides(r *replica, u identity.UserID) bool {
	return !r.now.Deleted && (r.now.Role(u) >= room.Moderator || r.now.Group && r.now.Role(u) != room.Outside)
}

// MakeLink makes a link that holds for a time.
func (rs *Rooms) MakeLink(c identity.Conversation, life time.Duration) (chat.RoomLink, error) {
	r, err := changeable(rs, c)
	if err != nil {
		return chat.RoomLink{}, err
	}
	if life < time.Minute || life > chat.MaxLinkLife {
		return chat.RoomLink{}, &chat.Plain{Text: "an invite link is valid for a minute at least, and for 30 days at most", Is: chat.ErrInvalid}
	}
	d := rs.readInvites(r.id)
	if len(rs.activeLinks(r, d)) >= chat.MaxRoomLinks {
		return chat.RoomLink{}, &chat.Plain{Text: fmt.Sprintf("you have %d active invite links to it, which is the limit; revoke one", chat.MaxRoomLinks), Is: chat.ErrRoomState}
	}
	if len(d.Links) >= maxLinks {
		i := slices.IndexFunc(d.Links, func(l link) bool { return !rs.linkValid(r, l) })
		d.Links = slices.Delete(d.Links, i, i+1)
	}
	l := link{Ends: rs.NowMS()/1000 + int64(life/time.Second)}
	rand.Read(l.Token[:])
	d.Links = append(d.Links, l)
	if err := rs.writeInvites(r, d); err != nil {
		return chat.RoomLink{}, err
	}
	return rs.linkView(r, l), nil
}

func (rs *Rooms) linkView(r *replica, l link) chat.RoomLink {
	text, _ := deeplink.RoomLink(deeplink.Invitation{ // a title is far too short to fail
		Network: [8]byte(rs.Cfg.Network[:]), Room: r.id, Maker: rs.User, Token: l.Token, Ends: l.Ends, Title: r.now.Title, Group: r.now.Group,
	})
	return chat.RoomLink{ID: l.name(), Link: text, Ends: time.Unix(l.Ends, 0)}
}

func (rs *Rooms) activeLinks(r *replica, d invites) (out []chat.RoomLink) {
	for _, l := range d.Links {
		if rs.linkValid(r, l) {
			out = append(out, rs.linkView(r, l))
		}
	}
	return out
}

// RevokeLink ends a link by its id, or all for "". Who has asked by it still waits for an answer.
func (rs *Rooms) RevokeLink(c identity.Conversation, id string) error {
	r := rs.of(c)
	if r == nil {
		return notChangeable(rs, c)
	}
	d, found := rs.readInvites(r.id), id == ""
	for i, l := range d.Links {
		if id == "" || strings.EqualFold(id, l.name()) {
			d.Links[i].Ends, found = 0, true
		}
	}
	if !found {
		return &chat.Plain{Text: "you have made no link of that id on this node", Is: chat.ErrNotFound}
	}
	return rs.writeInvites(r, d)
}

// Refuse answers people who ask to join.
func (rs *Rooms) Refuse(c identity.Conversation, users []identity.UserID) error {
	r, err := changeable(rs, c)
	if err != nil {
		return err
	}
	if !decides(r, rs.User) {
		return &chat.Plain{Text: "only moderators answer requests to join", Is: chat.ErrRole}
	}
	d := rs.readInvites(r.id)
	d.served(r)
	for _, u := range distinct(users) {
		found := false
		for i := range d.Requests {
			q := &d.Requests[i]
			if q.User == u && q.Answer == content.RoomWaits {
				q.Answer, q.Pass, q.Tell = content.RoomRefused, true, true
			}
			found = found || q.User == u && q.Answer == content.RoomRefused
		}
		if !found || r.now.Role(u) != room.Outside {
			return &chat.Plain{Text: "somebody whom you name does not ask to join", Is: chat.ErrNotFound}
		}
	}
	return rs.writeInvites(r, d)
}

// served closes the requests of those who were let in, so that none opens again when
// they are removed. It reports whether there was any.
func (d *invites) served(r *replica) (some bool) {
	if !slices.ContainsFunc(d.Requests, func(q request) bool { return q.Answer == content.RoomWaits }) {
		return false
	}
	added := map[identity.UserID]uint64{}
	for _, s := range r.now.Steps {
		for _, u := range s.Users {
			if s.Stood && s.Kind == envelope.OpAdd {
				added[u] = max(added[u], s.Sent)
			}
		}
	}
	for i := range d.Requests {
		if q := &d.Requests[i]; q.Answer == content.RoomWaits && (r.now.Role(q.User) != room.Outside || added[q.User] > q.At) {
			q.Answer, q.Pass, some = content.RoomLinkEnded, false, true
		}
	}
	return some
}

// showInvites adds to a room what its user sees of its invites.
func (rs *Rooms) showInvites(r *replica, v *chat.Room) {
	d := rs.readInvites(r.id)
	v.Links = rs.activeLinks(r, d)
	if !decides(r, rs.User) {
		return
	}
	d.served(r)
	shown := map[identity.UserID]bool{}
	for _, q := range d.Requests {
		if q.Answer == content.RoomWaits && !shown[q.User] && !rs.Cfg.Roster.Revoked(q.User) {
			shown[q.User] = true
			v.Asking = append(v.Asking, chat.RoomAsker{Person: rs.people.WithKey(rs.people.Person(q.User)), Via: rs.people.Person(q.Via), At: notAfterNow(rs, q.At)})
		}
	}
}

// takeJoinNews takes news about joining. It is durable when that returns nil.
func (rs *Rooms) takeJoinNews(ctx context.Context, m *envelope.Opened, news content.RoomNews, inRoom bool) error {
	r := rs.kept[news.Room]
	switch {
	case rs.arch.Archives():
		return nil
	case inRoom && r == nil:
		return ErrBehind
	case inRoom:
		return rs.takeForwardedRequests(r, m.User, news.Requests)
	case len(news.Requests) > 0:
		return rs.ownRequestAnswered(ctx, news.Room, news.Requests[0])
	case r != nil:
		return rs.takeJoinRequest(r, m.User, news.Knock)
	}
	return nil
}

// takeJoinRequest takes the request of an outsider. A token that is not known here may be that of
// another device of this user.
func (rs *Rooms) takeJoinRequest(r *replica, u identity.UserID, token [24]byte) error {
	d := rs.readInvites(r.id)
	i := slices.IndexFunc(d.Links, func(l link) bool { return subtle.ConstantTimeCompare(l.Token[:], token[:]) == 1 })
	if i < 0 || r.now.Role(u) != room.Outside && !r.now.Deleted {
		return nil
	}
	d.served(r)
	q, fresh := d.entry(u, d.Links[i].id())
	switch {
	case q == nil:
		return ErrBehind
	case fresh:
		q.Via, q.At, q.Learnt = rs.User, uint64(rs.stamps.Next()), rs.Elapsed()
		if q.Pass = rs.linkValid(r, d.Links[i]); !q.Pass {
			q.Answer = content.RoomLinkEnded
		}
	case q.Answer == content.RoomWaits:
		return nil
	}
	q.Tell = q.Answer != content.RoomWaits
	return rs.writeInvites(r, d)
}

// takeForwardedRequests takes what a member tells the room: who asks, or who was refused.
func (rs *Rooms) takeForwardedRequests(r *replica, from identity.UserID, requests []content.RoomRequest) error {
	d := rs.readInvites(r.id)
	for _, told := range requests {
		if told.Answer > content.RoomRefused {
			continue
		}
		if r.now.Role(from) == room.Outside || told.Answer == content.RoomRefused && !decides(r, from) {
			return ErrBehind
		}
		q, fresh := d.entry(told.User, told.Link)
		if q == nil {
			return ErrBehind
		}
		if fresh {
			q.At, q.Via, q.Learnt = told.At, from, rs.Elapsed()
		}
		q.Answer = max(q.Answer, told.Answer)
	}
	return rs.writeInvites(r, d)
}

// entry finds or makes a request. The oldest that was answered makes room; q is nil if all wait.
func (d *invites) entry(u identity.UserID, link [8]byte) (q *request, fresh bool) {
	if i := slices.IndexFunc(d.Requests, func(q request) bool { return q.User == u && q.Link == link }); i >= 0 {
		return &d.Requests[i], false
	}
	if len(d.Requests) >= maxRequests {
		i := slices.IndexFunc(d.Requests, func(q request) bool { return q.Answer != content.RoomWaits })
		if i < 0 {
			return nil, false
		}
		d.Requests = slices.Delete(d.Requests, i, i+1)
	}
	d.Requests = append(d.Requests, request{RoomRequest: content.RoomRequest{User: u, Link: link}})
	return &d.Requests[len(d.Requests)-1], true
}

// tendInvites sends what the room and askers are owed, and drops old requests.
func (rs *Rooms) tendInvites(ctx context.Context, r *replica) {
	d := rs.readInvites(r.id)
	if len(d.Requests) == 0 || rs.hist.Closed() || rs.mayAct() != nil {
		return
	}
	before := slices.Clone(d.Requests)
	d.served(r)
	d.Requests = slices.DeleteFunc(d.Requests, func(q request) bool { return rs.Elapsed()-q.Learnt > requestLife(rs) })
	err := errors.Join(rs.forwardRequests(ctx, r, d.Requests), rs.answerRequests(ctx, r, d.Requests))
	if !slices.Equal(before, d.Requests) && !rs.hist.Closed() {
		err = errors.Join(err, rs.writeInvites(r, d))
	}
	if err != nil && !history.Quiet(err) {
		rs.Cfg.Log.Warn("chat: notice of a join request is delayed", "err", err)
	}
}

// requestLife is for how many seconds a request is kept: as long as its link can hold, and
// its answer can travel.
func requestLife(rs *Rooms) int64 { return int64(chat.MaxLinkLife/time.Second) + rs.longest() }

func (rs *Rooms) forwardRequests(ctx context.Context, r *replica, requests []request) error {
	var owed []*request
	for i := range requests {
		if requests[i].Pass && rs.inside(r) {
			owed = append(owed, &requests[i])
		}
	}
	for some := range slices.Chunk(owed, content.MaxRoomRequests) {
		news := content.RoomNews{Room: r.id}
		for _, q := range some {
			news.Requests = append(news.Requests, q.RoomRequest)
		}
		e, err := rs.epochs.EpochFor(ctx, r.in(), bundle.Priority)
		if err == nil {
			err = rs.Precede(ctx, r.in(), e)
		}
		if err == nil {
			err = rs.seal(ctx, e, news)
		}
		if err != nil {
			return unlessNoKeys(err)
		}
		for _, q := range some {
			q.Pass = false
		}
	}
	return nil
}

func (rs *Rooms) answerRequests(ctx context.Context, r *replica, requests []request) error {
	for i, q := range requests {
		if !q.Tell || rs.hist.Closed() {
			continue
		}
		err := sendTo(ctx, rs, q.User, content.RoomNews{Room: r.id, Requests: []content.RoomRequest{q.RoomRequest}})
		if requests[i].Tell = err != nil; unlessNoKeys(err) != nil {
			return err
		}
	}
	return nil
}

// sendTo sends news to one person.
func sendTo(ctx context.Context, rs *Rooms, u identity.UserID, news content.RoomNews) error {
	e, err := rs.direct(ctx, u)
	if err != nil {
		return err
	}
	return rs.seal(ctx, e, news)
}

// unlessNoKeys drops an error that only says that Look must come back.
func unlessNoKeys(err error) error {
	if errors.Is(err, epochs.ErrNoKeys) {
		return nil
	}
	return err
}
