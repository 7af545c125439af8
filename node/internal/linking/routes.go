package linking

import (
	"net/http"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/internal/httpd"
)

// Routes returns the routes for linking an account to another node.
func Routes(l *Service) (t httpd.Table) {
	t.Handle("POST /v1/linking/code", httpd.Member, httpd.JSON(func(r *httpd.Request) (any, error) {
		if err := httpd.RequirePrivate(r); err != nil {
			return nil, err
		}
		return l.NewCode(r.User)
	}))
	t.Handle("GET /v1/linking", httpd.Users, httpd.JSON(func(r *httpd.Request) (any, error) { return l.Status(r.User), nil }))
	t.Handle("POST /v1/linking/redeem", httpd.Public, func(w http.ResponseWriter, r *httpd.Request) (err error) {
		var in wire.LinkRequest
		if err := httpd.SecretBody(r, &in); err != nil {
			return err
		}
		if len(in.Code) > httpd.MaxCode || in.Password == "" || len(in.Password) > httpd.MaxPassword {
			return httpd.BadRequest("code must have at most %d bytes and password 1 to %d", httpd.MaxCode, httpd.MaxPassword)
		}
		r.WithoutDeadline(func() {
			err = l.Redeem(r.Context(), in.Code, []byte(in.Password), func(user identity.UserID) error { return r.Logins.Enter(w, r, user, in.Password) })
		})
		return err
	})
	return t
}
