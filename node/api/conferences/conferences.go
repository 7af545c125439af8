// Package conferences implements the HTTP endpoints for conferences. Package api
// routes them, and API.md describes them.
package conferences

import (
	"context"
	"encoding/base64"
	"fmt"
	"strconv"

	"outrider/media"
	"outrider/media/conference"
	"outrider/mesh/identity"
	"outrider/node/api/talk"
	"outrider/node/api/wire"
	"outrider/node/chat"
)

// A Desk is what users do with conferences.
type Desk interface {
	Start(ctx context.Context, user identity.UserID, in identity.Conversation, broadcast, video bool) (chat.Message, error)
	// Join seats a page in the conference that a message lets the user join.
	Join(ctx context.Context, user identity.UserID, id media.CallID, message chat.MessageID, key []byte, flags conference.Flags) (conference.Joined, error)
	Invite(ctx context.Context, at conference.Seat, guest identity.UserID) error
	// Seats returns who serves the pages that have joined; it fails while calls are off.
	Seats() (*conference.Desk, error)
	Name(identity.UserID) string
}

// A Request is one call of a user who is logged in.
type Request struct {
	talk.Request
	Me       identity.UserID
	Loopback bool // it comes from this machine
}

// A Call returns the answer, or nil for none.
type Call func(Request) (any, error)

// Calls are the calls by their patterns.
func Calls(d Desk) map[string]Call {
	const seat = " /v1/conferences/{id}/seats/{seat}"
	c := calls{d}
	return map[string]Call{
		"POST /v1/conferences":            c.start,
		"POST /v1/conferences/{id}/seats": c.join,
		"GET" + seat:                      c.seated(c.news),
		"PUT" + seat:                      c.seated(set),
		"DELETE" + seat:                   c.seated(leave),
		"POST" + seat + "/media":          c.seated(connect),
		"POST" + seat + "/boxes":          c.seated(post),
		"POST" + seat + "/orders":         c.seated(order),
		"POST" + seat + "/invitations":    c.seated(c.invite),
	}
}

type calls struct{ desk Desk }

// A seatRequest is one of a page that has joined.
type seatRequest struct {
	Request
	seats *conference.Desk
	seat  conference.Seat
}

var text = base64.RawURLEncoding

func invalid(what string) error { return fmt.Errorf("%s: %w", what, media.ErrInvalid) }

func (c calls) seated(call func(seatRequest) (any, error)) Call {
	return func(r Request) (any, error) {
		id, err := media.ParseCallID(r.PathValue("id"))
		if err != nil {
			return nil, err
		}
		number, err := strconv.ParseUint(r.PathValue("seat"), 10, 32)
		if err != nil {
			return nil, invalid("a seat is a number")
		}
		seats, err := c.desk.Seats()
		if err != nil {
			return nil, err
		}
		return call(seatRequest{r, seats, conference.Seat{Call: id, User: r.Me, Number: conference.Number(number)}})
	}
}

func (c calls) start(r Request) (any, error) {
	var in struct {
		To        string `json:"to"`
		In        string `json:"in"`
		Broadcast bool   `json:"broadcast"`
		Video     bool   `json:"video"`
	}
	if err := r.Body(&in); err != nil {
		return nil, err
	}
	where, err := r.Whom(in.To, in.In)
	if err != nil {
		return nil, err
	}
	m, err := c.desk.Start(r.Context(), r.Me, where, in.Broadcast, in.Video)
	if err != nil {
		return nil, err
	}
	return r.View(m), nil
}

func (c calls) join(r Request) (any, error) {
	var in struct {
		Message string `json:"message"`
		Key     string `json:"key"`
		Doing
	}
	id, err := media.ParseCallID(r.PathValue("id"))
	if err == nil {
		err = r.Body(&in)
	}
	if err != nil {
		return nil, err
	}
	message, err := chat.ParseMessageID(in.Message)
	if err != nil {
		return nil, err
	}
	key, err := text.DecodeString(in.Key)
	if err != nil {
		return nil, invalid("key must be base64url without padding")
	}
	j, err := c.desk.Join(r.Context(), r.Me, id, message, key, in.flags())
	return Joined{Seat: uint32(j.Seat), Context: text.EncodeToString(j.Context[:]), Speaks: j.Speaks, Rules: rulesOf(j.Policy)}, err
}

func (c calls) news(r seatRequest) (any, error) {
	query, err := r.Query("after")
	if err != nil {
		return nil, err
	}
	after, err := strconv.ParseUint("0"+query["after"], 10, 64)
	if err != nil {
		return nil, invalid("after is a number")
	}
	var n conference.News
	r.Patiently(func() { n, err = r.seats.News(r.Context(), r.seat, after) })
	return newsOf(n, c.desk.Name), err
}

func set(r seatRequest) (any, error) {
	var in struct {
		Doing
		Hidden bool `json:"hidden"`
	}
	if err := r.Body(&in); err != nil {
		return nil, err
	}
	return nil, r.seats.Set(r.seat, in.flags(), in.Hidden)
}

func leave(r seatRequest) (any, error) { return nil, r.seats.Leave(r.seat) }

func connect(r seatRequest) (any, error) {
	var in wire.MediaOffer
	if err := r.Body(&in); err != nil {
		return nil, err
	}
	if in.Transport != "" && in.Transport != "tcp" {
		return nil, invalid(`transport must be left out, or "tcp"`)
	}
	answer, err := r.seats.Media(r.Context(), r.seat, media.Offer{SDP: in.SDP, TCPOnly: in.Transport == "tcp", Loopback: r.Loopback})
	return wire.MediaAnswer{SDP: answer.SDP}, err
}

func post(r seatRequest) (any, error) {
	var in struct {
		Boxes []Box `json:"boxes"`
	}
	if err := r.Body(&in); err != nil {
		return nil, err
	}
	boxes := make([]conference.Box, len(in.Boxes))
	for i, b := range in.Boxes {
		data, err := text.DecodeString(b.Data)
		if err != nil {
			return nil, invalid("data must be base64url without padding")
		}
		boxes[i] = conference.Box{Seat: conference.Number(b.Seat), Data: data}
	}
	return nil, r.seats.Post(r.seat, boxes)
}

var verbs = map[string]conference.Verb{"mute": conference.Hush, "unmute": conference.Lift, "remove": conference.Remove, "end": conference.End}

func order(r seatRequest) (_ any, err error) {
	var in struct {
		Verb string `json:"verb"`
		User string `json:"user"`
	}
	if err := r.Body(&in); err != nil {
		return nil, err
	}
	var about identity.UserID
	if in.User != "" {
		about, err = identity.ParseUserID(in.User)
	}
	if err != nil || verbs[in.Verb] == 0 {
		return nil, invalid("verb is mute, unmute or remove with a user's id, or end")
	}
	return nil, r.seats.Order(r.seat, verbs[in.Verb], about)
}

func (c calls) invite(r seatRequest) (any, error) {
	var in struct {
		To string `json:"to"`
	}
	if err := r.Body(&in); err != nil {
		return nil, err
	}
	guest, err := r.Whom(in.To, "")
	if err != nil {
		return nil, err
	}
	return nil, c.desk.Invite(r.Context(), r.seat, guest.User())
}
