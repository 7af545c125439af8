package sso

import (
	"context"
	"net/http"

	"outrider/mesh/identity"
	"outrider/node/api/listen"
	"outrider/node/api/wire"
	"outrider/node/internal/httpd"
)

// An enroller creates the accounts of people whom the identity provider has confirmed.
type enroller interface {
	NeedsAccount(context.Context, Person) (bool, error)
	Enrol(ctx context.Context, p Person, password []byte) error
}

// Routes returns the routes for single sign-on. confirm starts a user's offline grace period.
func Routes(c *Client, e enroller, confirm func(identity.UserID)) (t httpd.Table) {
	s := ssoRoutes{c, e, confirm}
	t.Handle("POST /v1/sso/begin", httpd.Public, httpd.JSON(s.begin))
	t.Handle("POST /v1/sso/check", httpd.Public, httpd.JSON(s.check))
	t.Handle("POST /v1/sso/finish", httpd.Public, s.finish)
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
