package sso

import (
	"context"
	"net/http"

	"outrider/mesh/identity"
	"outrider/node/api/listen"
	"outrider/node/api/wire"
	"outrider/node/internal/httpapi/httpd"
)

// An enroller creates the accounts of people whom the identity provider has confirmed.
type enroller interface {
	NeedsAccount(context.Context, Person) (bool, error)
	Enrol(ctx context.Context, p Person, password []byte) error
}

// Routes returns the routes for single sign-on. confirm starts a user's offline grace period.
func Routes(c *Client, e enroller, confirm func(identity.UserID)) (t httpd.Table) {
	s := ssoRoutes{c, e, confirm}
	t.Handle("POST /v1/sso/begin", httpd.Public, httpd.JSON(s.begin)).Describe(httpd.Doc{
		Summary: "Start a single sign-on", Request: httpd.Fields{}, Response: wire.SignOn{},
		Text: "Takes `{}`, and returns `id`, `url` and `code`. The person confirms `code` at `url`. A sign-on lasts 10 minutes. " +
			"A node holds 128 of them, and 4 for one address.\n\n" +
			"The errors of single sign-on are `sso_off`, `sso_unreachable`, `sso_refused`, `sso_closed` (no admin key is " +
			"unlocked) and `sso_elsewhere` (the account is on another node).",
	})
	t.Handle("POST /v1/sso/check", httpd.Public, httpd.JSON(s.check)).Describe(httpd.Doc{
		Summary: "Ask whom the identity provider has confirmed", Request: wire.SignOnStep{}, Response: wire.SignedOn{},
		Text: "Takes `id`, and returns `name` and `new`. Until the person has confirmed, the error is `sso_pending`.",
	})
	t.Handle("POST /v1/sso/finish", httpd.Public, s.finish).Describe(httpd.Doc{
		Summary: "Enrol or log in after a single sign-on", Request: wire.SignOnStep{}, Response: wire.Session{}, Status: 201,
		Text: "Takes `id` and `password`. Creates the account if it is new, starts the grace period, and responds as a login " +
			"does.",
	})
	return t
}

type ssoRoutes struct {
	client   *Client
	accounts enroller
	confirm  func(identity.UserID)
}

func (s ssoRoutes) begin(r *httpd.Request) (any, error) {
	if err := httpd.SecretBody(r, &struct{}{}); err != nil {
		return nil, err
	}
	return s.client.Begin(r.Context(), listen.Source(r.Request))
}

// person reads a step of a sign-on that the provider has confirmed.
func (s ssoRoutes) person(r *httpd.Request, in *wire.SignOnStep) (p Person, isNew bool, err error) {
	if err := httpd.SecretBody(r, in); err != nil {
		return p, false, err
	}
	if in.ID == "" || len(in.Password) > httpd.MaxPassword {
		return p, false, httpd.BadRequest("id is needed, and password has at most %d bytes", httpd.MaxPassword)
	}
	if p, err = s.client.Person(r.Context(), in.ID); err == nil {
		isNew, err = s.accounts.NeedsAccount(r.Context(), p)
	}
	return p, isNew, err
}

func (s ssoRoutes) check(r *httpd.Request) (any, error) {
	p, isNew, err := s.person(r, new(wire.SignOnStep))
	return wire.SignedOn{Name: p.Name, New: isNew}, err
}

// finish needs the password too: it encrypts the keys, so the provider alone opens no messages.
func (s ssoRoutes) finish(w http.ResponseWriter, r *httpd.Request) error {
	var in wire.SignOnStep
	p, isNew, err := s.person(r, &in)
	if err == nil && in.Password == "" {
		err = httpd.BadRequest("password is needed")
	}
	if err == nil && isNew {
		err = s.accounts.Enrol(r.Context(), p, []byte(in.Password))
	}
	if err != nil {
		return err
	}
	s.confirm(p.User)
	u, err := r.Logins.Unlock(r, p.User, in.Password)
	if err != nil {
		return err
	}
	s.client.End(in.ID)
	r.Logins.Start(w, r, u)
	return nil
}
