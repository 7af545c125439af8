package api

import (
	"net/http"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
)

// ServeTyping adds the call by which a user says that they are typing.
func ServeTyping(types func(user identity.UserID, in identity.Conversation) error) Feature {
	return func(m *router) {
		m.user("POST /v1/typing", func(w http.ResponseWriter, r *http.Request, ses *session) error {
			var body wire.Types
			if err := decodeJSON(r, &body); err != nil {
				return err
			}
			in, err := conversationOf(r, ses.user, "", body.In)
			if err == nil {
				err = types(ses.id, in)
			}
			if err == nil {
				w.WriteHeader(http.StatusNoContent)
			}
			return err
		})
	}
}

// Typing tells a user's screens that somebody types.
func (h *Hub) Typing(user identity.UserID, in identity.Conversation, who identity.UserID) {
	h.about(user, in, "typing", wire.Typing{In: in.String(), UserID: who.String()})
}
