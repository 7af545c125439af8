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
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/internal/httpd"
)

// A Service is what users do with conferences.
type Service interface {
	Start(ctx context.Context, user identity.UserID, in identity.Conversation, broadcast, video bool) (chat.Message, error)
	// Join seats a page in the conference that a message lets the user join.
	Join(ctx context.Context, user identity.UserID, id media.CallID, message chat.MessageID, key []byte, flags conference.Flags) (conference.Joined, error)
	Invite(ctx context.Context, at conference.Seat, guest identity.UserID) error
	// Seats returns who serves the pages that have joined; it fails while calls are off.
	Seats() (*conference.Manager, error)
	Name(identity.UserID) string
}

// Routes returns the endpoints of this package.
func Routes(d Service) (t httpd.Table) {
	c := calls{d}
	t.Handle("POST /v1/conferences", httpd.Active, httpd.Compressed(c.start), httpd.Audio)
	t.Handle("POST /v1/conferences/{id}/seats", httpd.Active, httpd.Compressed(c.join), httpd.Audio)
	t.Handle("GET /v1/conferences/{id}/seats/{seat}", httpd.Users, c.seated(c.news))
	t.Handle("PUT /v1/conferences/{id}/seats/{seat}", httpd.Active, c.seated(set), httpd.PerItem("audio"))
	t.Handle("DELETE /v1/conferences/{id}/seats/{seat}", httpd.Users, c.seated(leave))
	t.Handle("POST /v1/conferences/{id}/seats/{seat}/media", httpd.Active, c.seated(connect), httpd.PerItem("audio"), httpd.PerItem("video"), httpd.PerItem("tcp-only"))
	t.Handle("POST /v1/conferences/{id}/seats/{seat}/boxes", httpd.Active, c.seated(post), httpd.PerItem("audio"))
	t.Handle("POST /v1/conferences/{id}/seats/{seat}/orders", httpd.Active, c.seated(order), httpd.PerItem("audio"))
	t.Handle("POST /v1/conferences/{id}/seats/{seat}/invitations", httpd.Active, c.seated(c.invite), httpd.Audio)
	return t
}

type calls struct{ service Service }

// A participant is a client that has joined.
type participant struct {
	seats *conference.Manager
	seat  conference.Seat
}

var text = base64.RawURLEncoding

func invalid(what string) error { return fmt.Errorf("%s: %w", what, media.ErrInvalid) }

func (c calls) seated(call func(*httpd.Request, participant) (any, error)) httpd.Handler {
	return httpd.Compressed(func(r *httpd.Request) (any, error) {
		id, err := media.ParseCallID(r.PathValue("id"))
		if err != nil {
			return nil, err
		}
		number, err := strconv.ParseUint(r.PathValue("seat"), 10, 32)
		if err != nil {
			return nil, invalid("a seat is a number")
		}
		seats, err := c.service.Seats()
		if err != nil {
			return nil, err
		}
		return call(r, participant{seats, conference.Seat{Call: id, User: r.User, Number: conference.Number(number)}})
	})
}

func (c calls) start(r *httpd.Request) (any, error) {
	var in struct {
		To        string `json:"to"`
		In        string `json:"in"`
		Broadcast bool   `json:"broadcast"`
		Video     bool   `json:"video"`
	}
	if err := r.Decode(&in); err != nil {
		return nil, err
	}
	where, err := r.Conversation(in.To, in.In)
	if err != nil {
		return nil, err
	}
	m, err := c.service.Start(r.Context(), r.User, where, in.Broadcast, in.Video)
	if err != nil {
		return nil, err
	}
	return r.Session.MessageView(m), nil
}

func (c calls) join(r *httpd.Request) (any, error) {
	var in struct {
		Message string `json:"message"`
		Key     string `json:"key"`
		Doing
	}
	id, err := media.ParseCallID(r.PathValue("id"))
	if err == nil {
		err = r.Decode(&in)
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
	j, err := c.service.Join(r.Context(), r.User, id, message, key, in.flags())
	return Joined{Seat: uint32(j.Seat), Context: text.EncodeToString(j.Context[:]), Speaks: j.Speaks, Rules: rulesOf(j.Policy)}, err
}

func (c calls) news(r *httpd.Request, p participant) (any, error) {
	query, err := r.Query("after")
	if err != nil {
		return nil, err
	}
	after, err := strconv.ParseUint("0"+query["after"], 10, 64)
	if err != nil {
		return nil, invalid("after is a number")
	}
	var n conference.News
	r.WithoutDeadline(func() { n, err = p.seats.News(r.Context(), p.seat, after) })
	return newsOf(n, c.service.Name), err
}

func set(r *httpd.Request, p participant) (any, error) {
	var in struct {
		Doing
		Hidden bool `json:"hidden"`
	}
	if err := r.Decode(&in); err != nil {
		return nil, err
	}
	return nil, p.seats.Set(p.seat, in.flags(), in.Hidden)
}

func leave(_ *httpd.Request, p participant) (any, error) { return nil, p.seats.Leave(p.seat) }

func connect(r *httpd.Request, p participant) (any, error) {
	var in wire.MediaOffer
	if err := r.Decode(&in); err != nil {
		return nil, err
	}
	if in.Transport != "" && in.Transport != "tcp" {
		return nil, invalid(`transport must be left out, or "tcp"`)
	}
	answer, err := p.seats.Media(r.Context(), p.seat, media.Offer{SDP: in.SDP, TCPOnly: in.Transport == "tcp", Loopback: r.Local})
	return wire.MediaAnswer{SDP: answer.SDP}, err
}

func post(r *httpd.Request, p participant) (any, error) {
	var in struct {
		Boxes []Box `json:"boxes"`
	}
	if err := r.Decode(&in); err != nil {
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
	return nil, p.seats.Post(p.seat, boxes)
}

var verbs = map[string]conference.Verb{"mute": conference.Hush, "unmute": conference.Lift, "remove": conference.Remove, "end": conference.End}

func order(r *httpd.Request, p participant) (_ any, err error) {
	var in struct {
		Verb string `json:"verb"`
		User string `json:"user"`
	}
	if err := r.Decode(&in); err != nil {
		return nil, err
	}
	var about identity.UserID
	if in.User != "" {
		about, err = identity.ParseUserID(in.User)
	}
	if err != nil || verbs[in.Verb] == 0 {
		return nil, invalid("verb is mute, unmute or remove with a user's id, or end")
	}
	return nil, p.seats.Order(p.seat, verbs[in.Verb], about)
}

func (c calls) invite(r *httpd.Request, p participant) (any, error) {
	var in struct {
		To string `json:"to"`
	}
	if err := r.Decode(&in); err != nil {
		return nil, err
	}
	guest, err := r.Conversation(in.To, "")
	if err != nil {
		return nil, err
	}
	return nil, c.service.Invite(r.Context(), p.seat, guest.User())
}
