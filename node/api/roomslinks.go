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
	"outrider/node/internal/httpapi/httpd"
	"outrider/offline/deeplink"
)

// defaultLinkTTL is the lifetime of an invite link whose request names none.
const defaultLinkTTL = 7 * 24 * time.Hour

func roomLinkView(l chat.RoomLink) wire.RoomLink {
	return wire.RoomLink{ID: l.ID, Link: l.Link, Ends: wire.At(l.Ends)}
}

// createInviteLink serves POST /v1/rooms/{in}/link.
func createInviteLink(w http.ResponseWriter, r *httpd.Request) error {
	c, err := namedConversation(r.Context(), r.Session, r.PathValue("in"))
	if err != nil {
		return err
	}
	var in wire.NewRoomLink
	if err := r.Decode(&in); err != nil {
		return err
	}
	l, err := r.Session.RoomDesk().MakeLink(r.Context(), c, cmp.Or(time.Duration(in.TTLS)*time.Second, defaultLinkTTL))
	if err != nil {
		return err
	}
	out := roomLinkView(l)
	if code, err := deeplink.QR(l.Link); err == nil {
		out.QR = code.Rows()
	}
	httpd.WriteJSON(w, http.StatusCreated, out)
	return nil
}

func revokeLink(r *httpd.Request, u User, c identity.Conversation) (chat.Room, error) {
	var in wire.RevokedRoomLink
	if err := r.Decode(&in); err != nil {
		return chat.Room{}, err
	}
	return u.RoomDesk().RevokeLink(r.Context(), c, in.ID)
}

// refuseJoinRequests serves POST /v1/rooms/{in}/refuse. The request body has the same form as
// one that removes members.
func refuseJoinRequests(r *httpd.Request, u User, c identity.Conversation) (chat.Room, error) {
	named, err := decodeRoomChange(r, envelope.OpRemove)
	if err != nil {
		return chat.Room{}, err
	}
	return u.RoomDesk().Refuse(r.Context(), c, named.Users)
}

// petition serves POST /v1/rooms/{in}/petition. It returns a link that asks an admin to make
// the named user the room's owner. The request body has the same form as one that removes
// members.
func petition(w http.ResponseWriter, r *httpd.Request) error {
	c, err := namedConversation(r.Context(), r.Session, r.PathValue("in"))
	if err != nil {
		return err
	}
	named, err := decodeRoomChange(r, envelope.OpRemove)
	if err != nil {
		return err
	}
	if len(named.Users) > 1 {
		return httpd.BadRequest("a room has one owner")
	}
	link, err := r.Session.RoomDesk().Petition(r.Context(), c, named.Users[0])
	if err != nil {
		return err
	}
	httpd.WriteJSON(w, http.StatusOK, wire.GivenRoomLink{Link: link})
	return nil
}

// byLink returns the handler of an endpoint whose room is named by a link in the body, not by
// the path.
func byLink(do func(chat.RoomAccess, context.Context, string) (chat.Room, error)) httpd.Handler {
	return func(w http.ResponseWriter, r *httpd.Request) error {
		var in wire.GivenRoomLink
		if err := r.Decode(&in); err != nil {
			return err
		}
		v, err := do(r.Session.RoomDesk(), r.Context(), in.Link)
		if err != nil {
			return err
		}
		httpd.WriteJSON(w, http.StatusOK, roomFor(r, v))
		return nil
	}
}
