package api

import (
	"cmp"
	"context"
	"net/http"
	"time"

	"outrider/mesh/envelope"
	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/offline/deeplink"
)

// linkLife is how long a link holds if nobody says otherwise.
const linkLife = 7 * 24 * time.Hour

func roomLinkView(l chat.RoomLink) wire.RoomLink {
	return wire.RoomLink{ID: l.ID, Link: l.Link, Ends: wire.At(l.Ends)}
}

func makeLink(w http.ResponseWriter, r *http.Request, ses *session) error {
	c, err := namedConversation(r.Context(), ses.user, r.PathValue("in"))
	if err != nil {
		return err
	}
	var in wire.NewRoomLink
	if err := decodeJSON(r, &in); err != nil {
		return err
	}
	l, err := ses.user.RoomDesk().MakeLink(r.Context(), c, cmp.Or(time.Duration(in.TTLS)*time.Second, linkLife))
	if err != nil {
		return err
	}
	out := roomLinkView(l)
	if code, err := deeplink.QR(l.Link); err == nil {
		out.QR = code.Rows()
	}
	writeJSON(w, http.StatusCreated, out)
	return nil
}

func revokeLink(r *http.Request, u User, c identity.Conversation) (chat.Room, error) {
	var in wire.RevokedRoomLink
	if err := decodeJSON(r, &in); err != nil {
		return chat.Room{}, err
	}
	return u.RoomDesk().RevokeLink(r.Context(), c, in.ID)
}

func refuse(r *http.Request, u User, c identity.Conversation) (chat.Room, error) {
	named, err := changeOf(r, u, envelope.OpRemove)
	if err != nil {
		return chat.Room{}, err
	}
	return u.RoomDesk().Refuse(r.Context(), c, named.Users)
}

func petition(w http.ResponseWriter, r *http.Request, ses *session) error {
	c, err := namedConversation(r.Context(), ses.user, r.PathValue("in"))
	if err != nil {
		return err
	}
	named, err := changeOf(r, ses.user, envelope.OpRemove)
	if err != nil {
		return err
	}
	if len(named.Users) > 1 {
		return badRequest("a room has one owner")
	}
	link, err := ses.user.RoomDesk().Petition(r.Context(), c, named.Users[0])
	if err != nil {
		return err
	}
	writeJSON(w, http.StatusOK, wire.GivenRoomLink{Link: link})
	return nil
}

// byLink makes the handler of a call whose link says which room is meant.
func byLink(do func(chat.RoomDesk, context.Context, string) (chat.Room, error)) userHandler {
	return func(w http.ResponseWriter, r *http.Request, ses *session) error {
		var in wire.GivenRoomLink
		if err := decodeJSON(r, &in); err != nil {
			return err
		}
		v, err := do(ses.user.RoomDesk(), r.Context(), in.Link)
		if err != nil {
			return err
		}
		writeJSON(w, http.StatusOK, roomView(v))
		return nil
	}
}

// Petitions is what an admin does with a member's request to name a room's owner.
type Petitions interface {
	// ReadPetition says what a link asks for, and signs nothing.
	ReadPetition(ctx context.Context, q wire.GivenPetition) (wire.Petition, error)
	SignPetition(ctx context.Context, q wire.GivenPetition) (wire.Petition, error)
}

// ServePetitions adds those calls.
func ServePetitions(p Petitions) Feature {
	answer := func(do func(context.Context, wire.GivenPetition) (wire.Petition, error)) handler {
		return func(w http.ResponseWriter, r *http.Request) error {
			var in wire.GivenPetition
			if err := decodeJSON(r, &in); err != nil {
				return err
			}
			if len(in.AdminPassword) > maxPassword {
				return badRequest("a password has at most %d bytes", maxPassword)
			}
			out, err := do(r.Context(), in)
			if err == nil {
				writeJSON(w, http.StatusOK, out)
			}
			return err
		}
	}
	return func(m *router) {
		m.operator("POST /v1/petitions/read", answer(p.ReadPetition))
		m.operator("POST /v1/petitions/sign", answer(p.SignPetition))
	}
}
