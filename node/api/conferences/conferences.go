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
	"outrider/node/internal/httpapi/httpd"
)

// A Service provides the conference operations behind the endpoints.
type Service interface {
	// Start begins a conference in the given conversation, and returns the message that announces it.
	Start(ctx context.Context, user identity.UserID, in identity.Conversation, broadcast, video bool) (chat.Message, error)
	// Join adds the user's browser to a conference. The given message is the conference's
	// announcement, or an invitation to it.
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
	t.Handle("POST /v1/conferences", httpd.Active, httpd.Compressed(c.start), httpd.Audio).Describe(httpd.Doc{
		Summary: "Start a conference", Request: httpd.Fields{"to": "", "in": "", "broadcast": false, "video": false}, Response: wire.Message{},
		Text: "Takes `in`, or `to` for a conference by invitation, and `broadcast` and `video`. Returns the message. In a " +
			"`broadcast`, only the host and moderators speak. `video` tells the people who are rung that it begins with a " +
			"camera. The errors are `409` with `no_link`, `elsewhere` or `in_call`, and `403` if a policy forbids it.",
	})
	t.Handle("POST /v1/conferences/{id}/seats", httpd.Active, httpd.Compressed(c.join), httpd.Audio).Describe(httpd.Doc{
		Summary: "Join a conference", Request: httpd.Fields{"": Doing{}, "message": "", "key": ""}, Response: Joined{},
		Text: "`id` is the message's `call.id`. Takes `message`, `key` (65 bytes in base64url) and `muted`. Returns the number " +
			"`seat`, `context` (32 bytes for the keys), `speaks`, and the policy's `no_video` and `tcp_only`. The seat " +
			"replaces any other seat of the user. The errors are `409 conference_full`, `409 in_call` and `403 not_invited`.",
	})
	t.Handle("GET /v1/conferences/{id}/seats/{seat}", httpd.Users, c.withSeat(c.news)).Describe(httpd.Doc{
		Summary: "Wait for conference updates", Query: "after", Response: News{},
		Text: "Waits up to 8 s for a change after the update numbered `after`. Any number other than the last is answered at " +
			"once, with `whole`. A seat that has not asked for 20 s is removed.",
	})
	t.Handle("PUT /v1/conferences/{id}/seats/{seat}", httpd.Active, c.withSeat(setState), httpd.PerItem("audio")).Describe(httpd.Doc{
		Summary: "Set your state in a conference", Request: httpd.Fields{"": Doing{}, "hidden": false},
		Text: "Takes `muted`, `hand`, `camera`, `screen`, and `hidden`, which stops video to this client while nobody looks at " +
			"it.",
	})
	t.Handle("DELETE /v1/conferences/{id}/seats/{seat}", httpd.Users, c.withSeat(leave)).Describe(httpd.Doc{
		Summary: "Leave a conference",
		Text:    "The node of the last speaker to leave writes the record of the conference's end.",
	})
	t.Handle("POST /v1/conferences/{id}/seats/{seat}/media", httpd.Active, c.withSeat(connect), httpd.PerItem("audio"), httpd.PerItem("video"), httpd.PerItem("tcp-only")).Describe(httpd.Doc{
		Summary: "Connect a conference's media", Request: wire.MediaOffer{}, Response: wire.MediaAnswer{},
		Text: "As `POST /v1/calls/{id}/media`, with an offer of up to 128 kB. Each section either sends or receives. The " +
			"sending ones are the microphone, the camera with one or two layers, and the screen. The receiving ones are up to " +
			"3 slots for the loudest voices and 9 for video. The node sends something twice a second; after 1.5 s of nothing, " +
			"send a new offer.",
	})
	t.Handle("POST /v1/conferences/{id}/seats/{seat}/boxes", httpd.Active, c.withSeat(postBoxes), httpd.PerItem("audio")).Describe(httpd.Doc{
		Summary: "Send keys to participants", Request: httpd.Fields{"boxes": []Box{}},
		Text: "Takes up to 600 `boxes`, each with the recipient's `seat` and up to 64 bytes of `data`. A box may be lost.",
	})
	t.Handle("POST /v1/conferences/{id}/seats/{seat}/orders", httpd.Active, c.withSeat(moderate), httpd.PerItem("audio")).Describe(httpd.Doc{
		Summary: "Moderate a conference", Request: httpd.Fields{"verb": "", "user": ""},
		Text: "`verb` is `mute`, `unmute` or `remove`, with the id of a `user`, or `end`. It is for the host and the room's " +
			"moderators, and in a group for all members. Others get `403 not_moderator`.",
	})
	t.Handle("POST /v1/conferences/{id}/seats/{seat}/invitations", httpd.Active, c.withSeat(c.invite), httpd.Audio).Describe(httpd.Doc{
		Summary: "Invite to a conference", Request: httpd.Fields{"to": ""},
		Text: "Takes `to`, from the host of a conference without a room. Others get `403 not_moderator`.",
	})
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

// news long-polls for the conference's changes since the update whose number is in the query.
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

// setState sets the participant's mute, raised-hand, camera and screen state.
func setState(r *httpd.Request, p participant) (any, error) {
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

// connect answers the participant's WebRTC offer.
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

// postBoxes forwards boxes, small opaque messages that carry keys, to other participants.
func postBoxes(r *httpd.Request, p participant) (any, error) {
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

// moderate carries out a moderator's command: mute, unmute or remove a user, or end the conference.
func moderate(r *httpd.Request, p participant) (_ any, err error) {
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
