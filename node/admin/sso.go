package admin

import (
	"context"
	"net/http"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/home"
	"outrider/node/internal/identity/sso"
	"outrider/node/warden"
	"outrider/offline/roster"
	"outrider/offline/typed"
)

var (
	errElsewhere = &wire.Error{Status: http.StatusConflict, Code: "sso_elsewhere", Message: "you already have an account, but not on this node", Hint: "sign on at your own node, and link this one from there"}
	errNoIssuer  = &wire.Error{Status: http.StatusConflict, Code: "sso_closed", Message: "this node cannot create accounts now", Hint: "use an admin's node on which an admin has run outrider admit auto on"}
)

// NeedsAccount reports whether Enrol has to create a person's account, or why it cannot.
func (o *Office) NeedsAccount(ctx context.Context, p sso.Person) (bool, error) {
	if o.Home.Hosts(p.User) {
		return false, nil
	}
	_, err := o.issuerFor(ctx, p)
	return true, err
}

// issuerFor returns the unlocked admin key, if an account may be created for p.
func (o *Office) issuerFor(ctx context.Context, p sso.Person) (home.Signer, error) {
	a, err := o.KeyFor(ctx, nil, identity.RoleIssue)
	switch {
	case o.Roster.Met(p.User): // also if revoked: the provider can neither replace keys nor undo a revocation
		return a, errElsewhere
	case err != nil:
		return a, errNoIssuer
	case o.Clock.Suspect():
		return a, Sorted(ErrClockWrong)
	}
	return a, Sorted(home.CheckName(typed.Name(p.Name)))
}

// Enrol creates the account of a person whom the identity provider has confirmed, with the unlocked admin key.
func (o *Office) Enrol(ctx context.Context, p sso.Person, password []byte) error {
	a, err := o.issuerFor(ctx, p)
	if err != nil {
		return err
	}
	now := o.Clock.Now()
	u, err := certifyUser(o.Roster.Root().ID(), a, p.User, identity.Certificate{Generation: 1, NotBefore: now.Add(-Backdate), NotAfter: now.Add(roster.UserLease)})
	if err != nil {
		return err
	}
	u.Name = typed.Name(p.Name)
	u.Password = password
	u.Roster = o.Roster
	u.NamedBy = &a.Key
	done := o.Home.Act()
	err = o.Home.Host(ctx, u)
	done()
	if err != nil {
		return Sorted(err)
	}
	o.Published()
	if err := warden.Of(o.Home).Note(warden.Entry{At: now, Via: "sso", Act: "network/users", About: []string{u.Name}}); err != nil {
		o.Log.Error("cannot write an enrolment to the audit log", "err", err)
	}
	return nil
}
