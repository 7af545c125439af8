// Package fetched has the route by which a client confirms that it holds messages. Writing an
// event to a socket proves nothing: the phone may have left the Wi-Fi minutes ago. Start with
// [Routes].
package fetched

import (
	"net/http"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/chat/users"
	"outrider/node/internal/httpapi/httpd"
)

// Routes returns POST /v1/fetched.
func Routes(unlocked func(identity.UserID) (*users.Session, bool)) (t httpd.Table) {
	t.Handle("POST /v1/fetched", httpd.Active, func(w http.ResponseWriter, r *httpd.Request) error {
		var body wire.Fetched
		if err := r.Decode(&body); err != nil {
			return err
		}
		ids := make([]chat.MessageID, len(body.IDs))
		for i, text := range body.IDs {
			if err := ids[i].UnmarshalText([]byte(text)); err != nil {
				return err
			}
		}
		s, ok := unlocked(r.User)
		if !ok {
			return chat.ErrLocked
		}
		if err := s.Fetched(r.Context(), ids); err != nil {
			return err
		}
		w.WriteHeader(http.StatusNoContent)
		return nil
	}).Describe(httpd.Doc{
		Summary: "Confirm that this client holds messages", Request: wire.Fetched{},
		Text: "`ids` has the `fetch_id` of up to 200 messages or emergencies that this client holds. Their senders then see " +
			"`fetched`. Nothing is marked as read or starts to burn. Unknown and repeated ids are skipped. " +
			"A message that no client has confirmed or marked as read is sent to the person's next device. " +
			"If a program has listed it, its sender is asked before it goes to a new key.",
	})
	return t
}
