package typing

import (
	"net/http"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/internal/httpapi/httpd"
)

// Routes returns the route for typing indicators. It calls onTyping when a user is typing in a
// conversation.
func Routes(onTyping func(user identity.UserID, in identity.Conversation) error) (t httpd.Table) {
	t.Handle("POST /v1/typing", httpd.Active, func(w http.ResponseWriter, r *httpd.Request) error {
		var body wire.Types
		if err := r.Decode(&body); err != nil {
			return err
		}
		in, err := r.Conversation("", body.In)
		if err == nil {
			err = onTyping(r.User, in)
		}
		if err == nil {
			w.WriteHeader(http.StatusNoContent)
		}
		return err
	}, httpd.Typing).Describe(httpd.Doc{
		Summary: "Send a typing indicator", Request: wire.Types{},
		Text: "`in` is the conversation in which the user is typing. Repeat the request every 3 s. Members get the event " +
			"`typing` on this node, and on nodes within 1 s and 200 kb/s on which somebody has typed in the last 30 minutes. " +
			"Nothing is queued. `403 policy` if typing indicators are off; otherwise the user's `switches` have `typing`.",
	})
	return t
}
