package typing

import (
	"net/http"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/internal/httpd"
)

// Routes returns the route for typing indicators. It calls types when a user is typing in a
// conversation.
func Routes(types func(user identity.UserID, in identity.Conversation) error) (t httpd.Table) {
	t.Handle("POST /v1/typing", httpd.Active, func(w http.ResponseWriter, r *httpd.Request) error {
		var body wire.Types
		if err := r.Decode(&body); err != nil {
			return err
		}
		in, err := r.Conversation("", body.In)
		if err == nil {
			err = types(r.User, in)
		}
		if err == nil {
			w.WriteHeader(http.StatusNoContent)
		}
		return err
	}, httpd.Typing)
	return t
}
