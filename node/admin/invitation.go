package admin

import (
	"context"
	"errors"
	"fmt"

	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/node/home"
	"outrider/node/internal/httpapi/apierr"
	"outrider/node/internal/identity/invitation"
	"outrider/offline/deeplink"
	"outrider/offline/roster"
)

// AcceptInvitation creates the keys of an invited user on this node. It needs no admin key and no operator.
func (a *Accounts) AcceptInvitation(ctx context.Context, q invitation.Request) (identity.UserID, error) {
	j, link, err := q.Open(ctx, a.Links)
	if err == nil {
		err = a.checkInvitation(j)
	}
	if err != nil {
		return identity.UserID{}, Sorted(err)
	}
	h, user := a.office.Home, identity.UserID(j.Delegate.Subject)
	switch {
	case !h.Hosts(user):
		_, _, err = h.Join(ctx, home.JoinRequest{Link: link, LinkPassword: []byte(q.LinkPassword), Password: []byte(q.Password)}, a.Links)
	case !q.NewKey:
		return user, apierr.ErrNewKey
	default:
		var next *setupCode
		if next, err = a.prepareRekeyByLink(j, user); err == nil {
			err = next.redeem(ctx, []byte(q.Password))
		}
	}
	if err != nil {
		return user, Sorted(err)
	}
	a.office.Published()
	return user, nil
}

// checkInvitation asks the roster whether it would accept a key certified by the invitation.
// Anybody can make a link that names this network, so call it before changing anything.
func (a *Accounts) checkInvitation(j deeplink.Join) error {
	m, r := a.office.Home.Network(), a.office.Roster
	if j.Network != m.ID {
		return invitation.ErrForeign
	}
	key, err := identity.NewPrivateKey()
	if err != nil {
		return err
	}
	chain, err := j.CertifyUser(key.Public())
	if err != nil {
		return err
	}
	payload, err := roster.Seal(m.ID, m.Newest(), roster.Certificate(chain))
	if err != nil {
		return err
	}
	verdict := r.Judge(payload)
	known, exists := r.User(identity.UserID(j.Delegate.Subject))
	switch {
	case errors.Is(verdict.Err, identity.ErrNotYetValid):
		return fmt.Errorf("admin: this node's clock is behind the invitation's date; the operator has to set it: %w", chat.ErrInvalid)
	case verdict.Code == roster.Superseded:
		return invitation.ErrUsed
	case verdict.Code != roster.Accept:
		return invitation.ErrForeign
	case r.KeyRevoked(j.Delegate.Key), exists && known.Generation >= j.Delegate.Generation: // a second use would freeze the user
		return invitation.ErrUsed
	}
	return nil
}
