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

// invites holds the invite links that this device has created for one room, and the room's join
// requests. A non-member sends a request to the link's creator, whose device forwards it to the
// room. Neither a link nor a request changes the membership; a member must still add the
// requester.
type invites struct {
	Links    []link    `cbor:"1,keyasint,omitempty"`
	Requests []request `cbor:"2,keyasint,omitempty"` // one for each user and link
}

// A link is an invite link. It is kept after it expires, so that late requests get an answer.
type link struct {
	Token [24]byte `cbor:"1,keyasint"`
	Ends  int64    `cbor:"2,keyasint"` // Unix seconds; 0 if revoked
}

func (l link) id() [8]byte { return [8]byte(l.Token[:]) }

func (l link) name() string { return hex.EncodeToString(l.Token[:4]) }

// A request is an outsider's request to join, as a member stores it.
type request struct {
	content.RoomRequest
	Via    identity.UserID `cbor:"10,keyasint"`           // the member who forwarded it
	Learnt int64           `cbor:"11,keyasint"`           // when this device received the request, s of Clock.Elapsed
	Pass   bool            `cbor:"12,keyasint,omitempty"` // must still be forwarded to the room
	Tell   bool            `cbor:"13,keyasint,omitempty"` // the answer must still be sent to the requester
}

// recInvites, followed by the room's ID, names the record of its invites. The limits maxLinks and
// maxRequests keep the record small enough.
const (
	recInvites  = "room/door/"
	maxLinks    = 4 * chat.MaxRoomLinks
	maxRequests = 512
)

func (rs *Rooms) readInvites(id envelope.ConversationID) (d invites) {
	rs.recs.Read(recInvites+id.String(), &d)
	return d
}

// writeInvites stores d immediately, outside any transaction, so that the next message of a batch
// sees it.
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
	rs.notifyChanged(r)
	return nil
}

func (rs *Rooms) linkValid(r *replica, l link) bool {
	return chat.CredentialTime(rs.Cfg.Clock).Unix() < l.Ends && rs.Inside(r.in())
}

// mayManageMembers reports whether u may add and remove members, and so answer join requests.
func mayManageMembers(r *replica, u identity.UserID) bool {
	return !r.current.Deleted && (r.current.Role(u) >= room.Moderator || r.current.Group && r.current.Role(u) != room.Outside)
}

// MakeLink creates an invite link that is valid for the given time.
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
	l := link{Ends: chat.CredentialTime(rs.Cfg.Clock).Add(life).Unix()}
	rand.Read(l.Token[:])
	d.Links = append(d.Links, l)
	if err := rs.writeInvites(r, d); err != nil {
		return chat.RoomLink{}, err
	}
	return rs.linkView(r, l), nil
}

func (rs *Rooms) linkView(r *replica, l link) chat.RoomLink {
	text, _ := deeplink.RoomLink(deeplink.Invitation{ // cannot fail: a title is far below the size limit
		Network: [8]byte(rs.Cfg.Network[:]), Room: r.id, Maker: rs.User, Token: l.Token, Ends: l.Ends, Title: r.current.Title, Group: r.current.Group,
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

// RevokeLink revokes the invite link with the given ID, or all links if id is empty. Requests
// already made with it stay open.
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

// Refuse rejects the join requests of the given users.
func (rs *Rooms) Refuse(c identity.Conversation, users []identity.UserID) error {
	r, err := changeable(rs, c)
	if err != nil {
		return err
	}
	if !mayManageMembers(r, rs.User) {
		return &chat.Plain{Text: "only moderators answer requests to join", Is: chat.ErrRole}
	}
	d := rs.readInvites(r.id)
	d.closeGranted(r)
	for _, u := range distinct(users) {
		found := false
		for i := range d.Requests {
			q := &d.Requests[i]
			if q.User == u && q.Answer == content.RoomWaits {
				q.Answer = content.RoomRefused
				q.Pass = true
				q.Tell = true
			}
			found = found || q.User == u && q.Answer == content.RoomRefused
		}
		if !found || r.current.Role(u) != room.Outside {
			return &chat.Plain{Text: "somebody whom you name does not ask to join", Is: chat.ErrNotFound}
		}
	}
	return rs.writeInvites(r, d)
}

// closeGranted closes the requests of users who have been added, so that a later removal does not
// reopen them. It reports whether it closed any.
func (d *invites) closeGranted(r *replica) (changed bool) {
	if !slices.ContainsFunc(d.Requests, func(q request) bool { return q.Answer == content.RoomWaits }) {
		return false
	}
	added := map[identity.UserID]uint64{}
	for _, s := range r.current.Steps {
		for _, u := range s.Users {
			if s.Stood && s.Kind == envelope.OpAdd {
				added[u] = max(added[u], s.Sent)
			}
		}
	}
	for i := range d.Requests {
		if q := &d.Requests[i]; q.Answer == content.RoomWaits && (r.current.Role(q.User) != room.Outside || added[q.User] > q.At) {
			q.Answer = content.RoomLinkEnded
			q.Pass = false
			changed = true
		}
	}
	return changed
}

// showInvites adds the active links to a room's view, and the open requests if the user may answer
// them.
func (rs *Rooms) showInvites(r *replica, v *chat.Room) {
	d := rs.readInvites(r.id)
	v.Links = rs.activeLinks(r, d)
	if !mayManageMembers(r, rs.User) {
		return
	}
	d.closeGranted(r)
	shown := map[identity.UserID]bool{}
	for _, q := range d.Requests {
		if q.Answer == content.RoomWaits && !shown[q.User] && !rs.Cfg.Roster.Revoked(q.User) {
			shown[q.User] = true
			v.Asking = append(v.Asking, chat.RoomAsker{Person: rs.people.WithKey(rs.people.Person(q.User)), Via: rs.people.Person(q.Via), At: notAfterNow(rs, q.At)})
		}
	}
}

// takeJoinNews processes a room control message ("news") that carries join requests or answers
// to them. Its effects are durable when it returns nil.
func (rs *Rooms) takeJoinNews(ctx context.Context, m *envelope.Opened, news content.RoomNews, inRoom bool) error {
	r := rs.replicas[news.Room]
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

// takeJoinRequest processes an outsider's request. An unknown token is ignored, because it may
// belong to another device of this user.
func (rs *Rooms) takeJoinRequest(r *replica, u identity.UserID, token [24]byte) error {
	d := rs.readInvites(r.id)
	i := slices.IndexFunc(d.Links, func(l link) bool { return subtle.ConstantTimeCompare(l.Token[:], token[:]) == 1 })
	if i < 0 || r.current.Role(u) != room.Outside && !r.current.Deleted {
		return nil
	}
	d.closeGranted(r)
	q, fresh := d.findOrAdd(u, d.Links[i].id())
	switch {
	case q == nil:
		return ErrBehind
	case fresh:
		q.Via = rs.User
		q.At = uint64(rs.stamps.Next())
		q.Learnt = rs.Elapsed()
		q.Pass = rs.linkValid(r, d.Links[i])
		if !q.Pass {
			q.Answer = content.RoomLinkEnded
		}
	case q.Answer == content.RoomWaits:
		return nil
	}
	q.Tell = q.Answer != content.RoomWaits
	return rs.writeInvites(r, d)
}

// takeForwardedRequests processes the join requests and refusals that a member has sent to the
// room.
func (rs *Rooms) takeForwardedRequests(r *replica, from identity.UserID, requests []content.RoomRequest) error {
	d := rs.readInvites(r.id)
	for _, told := range requests {
		if told.Answer > content.RoomRefused {
			continue
		}
		if r.current.Role(from) == room.Outside || told.Answer == content.RoomRefused && !mayManageMembers(r, from) {
			return ErrBehind
		}
		q, fresh := d.findOrAdd(told.User, told.Link)
		if q == nil {
			return ErrBehind
		}
		if fresh {
			q.At = told.At
			q.Via = from
			q.Learnt = rs.Elapsed()
		}
		q.Answer = max(q.Answer, told.Answer)
	}
	return rs.writeInvites(r, d)
}

// findOrAdd returns the request that user u made with the given link, and adds one if there is
// none. If the list is full, it evicts the oldest answered request, or returns nil if all are
// open.
func (d *invites) findOrAdd(u identity.UserID, link [8]byte) (q *request, fresh bool) {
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

// maintainInvites forwards pending requests to the room, sends pending answers, and drops old
// requests.
func (rs *Rooms) maintainInvites(ctx context.Context, r *replica) {
	d := rs.readInvites(r.id)
	if len(d.Requests) == 0 || rs.hist.Closed() || rs.mayAct() != nil {
		return
	}
	before := slices.Clone(d.Requests)
	d.closeGranted(r)
	d.Requests = slices.DeleteFunc(d.Requests, func(q request) bool { return rs.Elapsed()-q.Learnt > requestLife(rs) })
	err := errors.Join(rs.forwardRequests(ctx, r, d.Requests), rs.answerRequests(ctx, r, d.Requests))
	if !slices.Equal(before, d.Requests) && !rs.hist.Closed() {
		err = errors.Join(err, rs.writeInvites(r, d))
	}
	if err != nil && !history.Quiet(err) {
		rs.Cfg.Log.Warn("chat: notice of a join request is delayed", "err", err)
	}
}

// requestLife returns how many seconds a request is kept: the longest validity of a link, plus the
// time for an answer to arrive.
func requestLife(rs *Rooms) int64 { return int64(chat.MaxLinkLife/time.Second) + rs.maxTTLSeconds() }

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
			err = rs.sendNews(ctx, e, news)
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
		requests[i].Tell = err != nil
		if unlessNoKeys(err) != nil {
			return err
		}
	}
	return nil
}

// sendTo sends news to one user, in a direct conversation.
func sendTo(ctx context.Context, rs *Rooms, u identity.UserID, news content.RoomNews) error {
	e, err := rs.directEpoch(ctx, u)
	if err != nil {
		return err
	}
	return rs.sendNews(ctx, e, news)
}

// unlessNoKeys returns err, or nil if it only means that keys are missing and Look will try again.
func unlessNoKeys(err error) error {
	if errors.Is(err, epochs.ErrNoKeys) {
		return nil
	}
	return err
}
