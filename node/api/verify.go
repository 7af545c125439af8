package api

import (
	"context"
	"net/http"

	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/internal/httpapi/httpd"
)

// VerifyFunc sends a step of the key verification handshake.
type VerifyFunc func(ctx context.Context, from, to identity.UserID, step content.VerifyStep, fingerprint, once string) (chat.Message, error)

// ServeVerification adds the key verification handshake.
func ServeVerification(send VerifyFunc) Feature {
	return func(m *router) {
		m.Handle("POST /v1/users/{id}/verify", httpd.Active, func(w http.ResponseWriter, r *httpd.Request) error {
			to, err := identity.ParseUserID(r.PathValue("id"))
			if err != nil {
				return httpd.BadRequest("the path must name a user by the id")
			}
			var in wire.VerifyStep
			if err := r.Decode(&in); err != nil {
				return err
			}
			once, err := r.IdempotencyKey()
			if err != nil {
				return err
			}
			step := content.VerifyLater
			for step > 0 && step.String() != in.Step {
				step--
			}
			sent, err := send(r.Context(), r.User, to, step, in.Fingerprint, once)
			if err == nil {
				httpd.WriteJSON(w, http.StatusCreated, messageView(sent))
			}
			return err
		}).Describe(httpd.Doc{
			Summary: "Send a step of key verification", Request: wire.VerifyStep{}, Response: wire.Message{}, Status: 201, Idempotent: true,
			Text: "Sends a text message whose field `verify` is `step`: `request`, `respond`, `accept`, `reject` or `later`. " +
				"`fingerprint` is the other user's. `accept` marks that key as verified, and `reject` clears the mark.",
		})
	}
}
