package linking

import (
	"net/http"
	"strings"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/internal/httpapi/httpd"
)

// Routes returns the routes for linking an account to another node.
func Routes(l *Service) (t httpd.Table) {
	t.Handle("POST /v1/linking/code", httpd.Member, httpd.JSON(l.serveCode)).Describe(httpd.Doc{
		Summary: "Create a code to link another node", Request: wire.NewLinkCode{}, Response: wire.LinkCode{},
		Text: "Returns `code` and `expires`, and ends the user's previous code. The code is listed as a credential of kind " +
			"`link_code`. The body is optional. With `password`, an upgraded node redeems the code without sending the password.",
	})
	t.Handle("GET /v1/linking", httpd.Users, httpd.JSON(func(r *httpd.Request) (any, error) { return l.Status(r.User), nil })).Describe(httpd.Doc{
		Summary: "Get the progress of linking", Response: wire.LinkStatus{},
		Text: "Returns `outgoing`, `incoming`, `copied`, `skipped_files` and `tak`. The first two are `waiting`, `copying`, " +
			"`done`, `failed` or absent. `tak` says that the user has a TAK client at the old node. Copied messages raise no " +
			"`message` events; a `policy` event tells clients to reload. Each node then lists the other's device as a " +
			"credential with `linked`, and deleting that credential ends the link. A visitor also gets `visit_ends`.",
	})
	t.Handle("POST /v1/linking/redeem", httpd.Public, func(w http.ResponseWriter, r *httpd.Request) (err error) {
		var in wire.LinkRequest
		if err := httpd.SecretBody(r, &in); err != nil {
			return err
		}
		if len(in.Code) > httpd.MaxCode || in.Password == "" || len(in.Password) > httpd.MaxPassword {
			return httpd.BadRequest("code must have at most %d bytes and password 1 to %d", httpd.MaxCode, httpd.MaxPassword)
		}
		r.WithoutDeadline(func() {
			err = l.Redeem(r.Context(), in, func(user identity.UserID) error { return r.Logins.Enter(w, r, user, in.Password) })
		})
		return err
	}).Describe(httpd.Doc{
		Summary: "Link an account to this node", Request: wire.LinkRequest{}, Response: wire.Session{}, Status: 201,
		Text: "Takes `code` and `password` on the other node, without a session. Responds as a login does, within about 90 s. " +
			"The errors are `bad_code`, `bad_password`, `not_found` (no node answers: the code has expired or its node is " +
			"unreachable), `exists` (the account is here under another password), `wrong_state` (this node does not know the " +
			"user yet) and `busy`.\n\n" +
			"If the code was made without the password or by release 3, the password is sent to the node that made it. " +
			"`keep_password` forbids that; the error is then `would_send_password`, and the code stays valid.",
	})
	t.Handle("POST /v1/linking/visit", httpd.Public, l.serveVisit).Describe(httpd.Doc{
		Summary: "Log in as a visitor from another node", Request: wire.Login{}, Response: wire.Session{}, Status: 201,
		Text: "Takes `user` and `password` where a login has failed, and responds as a login does. The user's own node gets the " +
			"password, and certifies a device on this node for a week. Texts are copied as for linking. `403 visits_off` " +
			"unless the policy option `visits` is on. A wrong name or password and a node that does not answer are all `401 bad_password`, after 45 s.",
	})
	t.Handle("POST /v1/linking/visit/renew", httpd.Member, httpd.JSON(l.serveRenewal)).Describe(httpd.Doc{
		Summary: "Extend a visit", Request: wire.Password{},
		Text: "Takes `password`. Does nothing unless the user is a visitor with less than five days left. `404 not_found` if " +
			"their own node does not answer.",
	})
	return t
}

func (s *Service) serveVisit(w http.ResponseWriter, r *httpd.Request) (err error) {
	var in wire.Login
	if err := httpd.SecretBody(r, &in); err != nil {
		return err
	}
	if in.User == "" || len(in.User) > httpd.MaxName || in.Password == "" || len(in.Password) > httpd.MaxPassword {
		return httpd.BadRequest("user must have 1 to %d bytes and password 1 to %d", httpd.MaxName, httpd.MaxPassword)
	}
	r.WithoutDeadline(func() {
		err = s.Visit(r.Context(), in, func(user identity.UserID, created bool) error {
			if created {
				return r.Logins.Enter(w, r, user, in.Password)
			}
			u, err := r.Logins.Unlock(r, user, in.Password)
			if err == nil {
				r.Logins.Start(w, r, u)
			}
			return err
		})
	})
	return err
}

func (s *Service) serveRenewal(r *httpd.Request) (_ any, err error) {
	var in wire.Password
	if err := httpd.SecretBody(r, &in); err != nil || !s.renewalIsDue(r.User) {
		return nil, err
	}
	if err := s.checkPassword(r, in.Password); err != nil {
		return nil, err
	}
	r.WithoutDeadline(func() { err = s.Renew(r.Context(), r.User, []byte(in.Password)) })
	return nil, err
}

func (s *Service) checkPassword(r *httpd.Request, password string) error {
	if len(password) > httpd.MaxPassword {
		return httpd.BadRequest("password must have at most %d bytes", httpd.MaxPassword)
	}
	return r.Logins.Attempt(r, r.User.String(), "too many wrong passwords", func() error {
		_, err := s.node.Chat.OpenKeys(r.Context(), r.User, []byte(password))
		return err
	})
}

func (s *Service) serveCode(r *httpd.Request) (any, error) {
	if err := httpd.RequirePrivate(r); err != nil {
		return nil, err
	}
	var in wire.NewLinkCode
	if r.ContentLength != 0 && strings.HasPrefix(r.Header.Get("Content-Type"), "application/json") { // release 3 ignored the body
		if err := r.Decode(&in); err != nil {
			return nil, err
		}
	}
	if in.Password != "" {
		if err := s.checkPassword(r, in.Password); err != nil {
			return nil, err
		}
	}
	return s.NewCode(r.User, []byte(in.Password))
}
