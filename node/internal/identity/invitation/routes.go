package invitation

import (
	"context"
	"net/http"

	"outrider/mesh/identity"
	"outrider/node/api/listen"
	"outrider/node/api/wire"
	"outrider/node/internal/httpapi/httpd"
)

// Routes returns the routes for accepting an invitation, which creates an account and logs in.
func Routes(accept func(context.Context, Request) (identity.UserID, error)) (t httpd.Table) {
	t.Handle("POST /v1/invitations/accept", httpd.Public, func(w http.ResponseWriter, r *httpd.Request) error {
		var q Request
		if err := httpd.SecretBody(r, &q); err != nil {
			return err
		}
		if q.Link == "" || len(q.LinkPassword) > httpd.MaxPassword || len(q.Name) > httpd.MaxName {
			return httpd.BadRequest("link is needed; link_password has at most %d bytes and name %d", httpd.MaxPassword, httpd.MaxName)
		}
		if err := httpd.CheckNewPassword(q.Password); err != nil {
			return err
		}
		var user identity.UserID
		err := r.Logins.Attempt(r, "an invitation from "+listen.Source(r.Request), "too many attempts", func() (err error) {
			user, err = accept(r.Context(), q)
			return err
		})
		if err != nil {
			return err
		}
		return r.Logins.Enter(w, r, user, q.Password)
	}).Describe(httpd.Doc{
		Summary: "Accept an invitation", Request: Request{}, Response: wire.Session{}, Status: 201,
		Text: "Takes `link`, `link_password` and `password`, without a session. Creates the invited user's keys on this node, " +
			"and responds as a login does. A team link also needs `name`. If the user has keys here, `new_key` must be true. " +
			"Attempts are rate-limited like logins. A refusal changes nothing, and is `422` with the code " +
			"`invitation_password`, `invitation_expired`, `invitation_foreign`, `invitation_used` (also if cancelled) or " +
			"`invitation_team`.",
	})
	return t
}
