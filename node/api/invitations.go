package api

import (
	"context"
	"net/http"

	"outrider/mesh/identity"
	"outrider/node/api/listen"
	"outrider/node/internal/httpd"
	"outrider/node/internal/invitation"
)

// ServeInvitations lets the holder of an invitation create their account on this node, and logs them in.
func ServeInvitations(accept func(context.Context, invitation.Request) (identity.UserID, error)) Feature {
	return func(m *router) {
		in := m.logins
		m.Handle("POST /v1/invitations/accept", httpd.Public, func(w http.ResponseWriter, r *httpd.Request) error {
			var q invitation.Request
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
			err := in.attempt(r, "an invitation from "+listen.Source(r.Request), "too many attempts", func() (err error) {
				user, err = accept(r.Context(), q)
				return err
			})
			if err != nil {
				return err
			}
			return in.enter(w, r, user, q.Password)
		})
	}
}
