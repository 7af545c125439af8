package rooms

import (
	"context"
	"fmt"
	"time"

	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/mesh/envelope/room"
	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/offline/deeplink"
)

// requests holds this user's own requests to join rooms. Each is listed as a conversation, which
// later becomes the room or shows why the request failed.
type requests struct {
	hist *history.History
	recs *history.Records
	kept map[envelope.ConversationID]ownRequest // nil until loaded
}

// An ownRequest is this user's request to join a room with an invite link.
type ownRequest struct {
	deeplink.Invitation
	Answer content.RoomAnswer `cbor:"10,keyasint,omitempty"`
	Since  int64              `cbor:"11,keyasint"`           // when it was made or answered, s of Clock.Elapsed
	Owed   bool               `cbor:"12,keyasint,omitempty"` // not sent yet
}

// recRequest, followed by the room's ID, names the record of an ownRequest.
const recRequest = "room/request/"

// maxOwnRequests is the most requests that a user can have at once.
const maxOwnRequests = 64

var requestStates = map[content.RoomAnswer]chat.RequestState{
	content.RoomWaits: chat.RequestWaits, content.RoomRefused: chat.RequestRefused, content.RoomLinkEnded: chat.RequestLinkEnded,
}

func (q ownRequest) in() identity.Conversation {
	return identity.Conversation{Kind: chat.KindRoom, ID: q.Room}
}

func (qs *requests) all() map[envelope.ConversationID]ownRequest {
	if qs.kept == nil && !qs.hist.Closed() {
		qs.kept = map[envelope.ConversationID]ownRequest{}
		for name := range qs.recs.Records(recRequest) {
			if q := new(ownRequest); qs.recs.Read(name, q) {
				qs.kept[q.Room] = *q
			}
		}
	}
	return qs.kept
}

func (qs *requests) of(c identity.Conversation) (q ownRequest, ok bool) {
	q, ok = qs.all()[c.ID]
	return q, ok && c.Kind == chat.KindRoom
}

// Join asks to join the room of the invite link that the given text contains. The request is
// durable on return, and the next call of Rooms.Look sends it. If the user is already a member,
// Join only returns the room.
func (rs *Rooms) Join(ctx context.Context, text string) (c identity.Conversation, err error) {
	qs := &rs.requests
	if err := rs.mayAct(); err != nil {
		return c, err
	}
	invalid := func(why string) error { return &chat.Plain{Text: why, Is: chat.ErrInvalid} }
	link, err := deeplink.FindRoomLink[deeplink.Invitation](text)
	if err != nil {
		return c, invalid(err.Error())
	}
	q := ownRequest{Invitation: link, Since: rs.Elapsed(), Owed: true}
	q.Title, err = room.Title(q.Title)
	if err != nil {
		return c, invalid(deeplink.ErrDamaged.Error())
	}
	_, again := qs.of(q.in())
	switch r := rs.replicas[q.Room]; {
	case q.Network != [8]byte(rs.Cfg.Network[:]):
		return c, invalid("this link is of another network")
	case IsDefault(rs, q.Room):
		return c, errDefault
	case r != nil && r.current.Deleted:
		return c, errDeleted
	case rs.Inside(q.in()):
		return q.in(), nil
	case chat.CredentialTime(rs.Cfg.Clock).Unix() >= q.Ends:
		return c, invalid(deeplink.ErrExpired.Error())
	case q.Maker == rs.User || rs.Cfg.Roster.Revoked(q.Maker):
		return c, invalid("the creator of this link is no longer a member: ask a member for a new one")
	case !again && len(qs.all()) >= maxOwnRequests:
		return c, &chat.Plain{Text: fmt.Sprintf("you have asked to join %d groups and rooms, which is the limit; a request is forgotten a week after its answer", maxOwnRequests), Is: chat.ErrRoomState}
	}
	return q.in(), rs.putOwnRequest(ctx, q)
}

func (rs *Rooms) putOwnRequest(ctx context.Context, q ownRequest) error {
	t := rs.hist.Begin()
	rs.recs.Set(t, recRequest+envelope.ConversationID(q.Room).String(), q)
	addConversation(rs, t, q.in())
	if err := rs.hist.CommitRows(ctx, t); err != nil {
		return err
	}
	rs.requests.all()[q.Room] = q
	notifyRoomChanged(rs, q.in())
	return nil
}

// ownRequestAnswered processes a refusal of this user's request. The requester cannot tell who
// the moderators are, so a refusal is accepted from anyone who knows the link. A member can
// still add the user after a refusal.
func (rs *Rooms) ownRequestAnswered(ctx context.Context, id envelope.ConversationID, told content.RoomRequest) error {
	q, ok := rs.requests.all()[id]
	if !ok || told.User != rs.User || told.Link != [8]byte(q.Token[:]) || told.Answer == content.RoomWaits || requestStates[told.Answer] == "" {
		return nil
	}
	q.Answer = told.Answer
	q.Since = rs.Elapsed()
	q.Owed = false
	return rs.putOwnRequest(ctx, q)
}

// maintainOwnRequests sends pending requests, and deletes those that were granted or have expired.
func (rs *Rooms) maintainOwnRequests(ctx context.Context) {
	for _, q := range rs.requests.all() {
		var err error
		switch age := rs.Elapsed() - q.Since; {
		case rs.hist.Closed():
			return
		case rs.Inside(q.in()), age > requestLife(rs), q.Answer != content.RoomWaits && age > int64(history.ExpiredNote/time.Second):
			err = rs.forgetOwnRequest(ctx, q)
		case q.Owed && rs.mayAct() == nil:
			if err = sendTo(ctx, rs, q.Maker, content.RoomNews{Room: q.Room, Knock: q.Token}); err == nil {
				q.Owed = false
				err = rs.putOwnRequest(ctx, q)
			}
		}
		if unlessNoKeys(err) != nil && !history.Quiet(err) {
			rs.Cfg.Log.Warn("chat: a request to join a room is delayed", "err", err)
		}
	}
}

func (rs *Rooms) forgetOwnRequest(ctx context.Context, q ownRequest) error {
	t := rs.hist.Begin()
	rs.recs.Set(t, recRequest+envelope.ConversationID(q.Room).String(), nil)
	if rs.replicas[q.Room] == nil && !IsDefault(rs, q.Room) {
		rs.hist.DropConv(t, q.in())
	}
	if err := rs.hist.CommitRows(ctx, t); err != nil {
		return err
	}
	delete(rs.requests.kept, q.Room)
	notifyRoomChanged(rs, q.in())
	return nil
}

func (qs *requests) view(q ownRequest) chat.Room {
	return chat.Room{In: q.in(), Conversation: qs.hist.ConvOf(q.in()), Group: q.Group, Settings: room.Settings{Title: q.Title}, Request: requestStates[q.Answer]}
}
