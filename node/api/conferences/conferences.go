// Package conferences implements the HTTP endpoints for conferences. Start with [Routes], which
// package api mounts. API.md describes the endpoints. A "seat" is one participant's session in a
// conference.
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

// A Service provides the conference operations behind the endpoints.
type Service interface {
	// Start begins a conference, and returns the message that announces it.
	Start(ctx context.Context, user identity.UserID, in identity.Conversation, broadcast, video bool) (chat.Message, error)
	// Join adds the user's browser to the conference that a message announces or invites to.
	Join(ctx context.Context, user identity.UserID, id media.CallID, message chat.MessageID, key []byte, flags conference.Flags) (conference.Joined, error)
	// Invite invites a user to a conference that has no room.
	Invite(ctx context.Context, at conference.Seat, guest identity.UserID) error
	// Seats returns the manager, which serves the browsers that have joined. It fails while calls
	// are disabled.
	Seats() (*conference.Manager, error)
	// Name returns a user's display name.
	Name(identity.UserID) string
}

// Routes returns the endpoints of this package.
func Routes(d Service) (t httpd.Table) {
	c := handlers{d}
	t.Handle("POST /v1/conferences", httpd.Active, httpd.Compressed(c.start), httpd.Audio)
	t.Handle("POST /v1/conferences/{id}/seats", httpd.Active, httpd.Compressed(c.join), httpd.Audio)
	t.Handle("GET /v1/conferences/{id}/seats/{seat}", httpd.Users, c.withSeat(c.news))
	t.Handle("PUT /v1/conferences/{id}/seats/{seat}", httpd.Active, c.withSeat(set), httpd.PerItem("audio"))
	t.Handle("DELETE /v1/conferences/{id}/seats/{seat}", httpd.Users, c.withSeat(leave))
	t.Handle("POST /v1/conferences/{id}/seats/{seat}/media", httpd.Active, c.withSeat(connect), httpd.PerItem("audio"), httpd.PerItem("video"), httpd.PerItem("tcp-only"))
	t.Handle("POST /v1/conferences/{id}/seats/{seat}/boxes", httpd.Active, c.withSeat(post), httpd.PerItem("audio"))
	t.Handle("POST /v1/conferences/{id}/seats/{seat}/orders", httpd.Active, c.withSeat(order), httpd.PerItem("audio"))
	t.Handle("POST /v1/conferences/{id}/seats/{seat}/invitations", httpd.Active, c.withSeat(c.invite), httpd.Audio)
	return t
}

type handlers struct{ service Service }

// A participant is a client that has joined.
type participant struct {
	seats *conference.Manager
	seat  conference.Seat
}

var base64url = base64.RawURLEncoding

func invalid(what string) error { return fmt.Errorf("%s: %w", what, media.ErrInvalid) }

// withSeat wraps a handler for a path that names a conference and a seat.
func (c handlers) withSeat(call func(*httpd.Request, participant) (any, error)) httpd.Handler {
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

func (c handlers) start(r *httpd.Request) (any, error) {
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

func (c handlers) join(r *httpd.Request) (any, error) {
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
	key, err := base64url.DecodeString(in.Key)
	if err != nil {
		return nil, invalid("key must be base64url without padding")
	}
	j, err := c.service.Join(r.Context(), r.User, id, message, key, in.flags())
	return Joined{Seat: uint32(j.Seat), Context: base64url.EncodeToString(j.Context[:]), Speaks: j.Speaks, Rules: rulesOf(j.Policy)}, err
}

func (c handlers) news(r *httpd.Request, p participant) (any, error) {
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
		data, err := base64url.DecodeString(b.Data)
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

func (c handlers) invite(r *httpd.Request, p participant) (any, error) {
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
