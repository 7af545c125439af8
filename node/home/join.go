package home

import (
	"context"
	"errors"
	"fmt"
	"time"

	"outrider/mesh/identity"
	"outrider/offline/deeplink"
	"outrider/offline/roster"
)

// A JoinRequest holds the arguments of Join.
type JoinRequest struct {
	Link         string
	LinkPassword []byte
	Password     []byte // encrypts the user's keys on this node
}

// Join applies a join link: it makes this node a member of the link's network, unless it is one
// already, and adds the link's user. No peer needs to be reachable. It returns the user and the
// name from the link, which may be empty.
func (h *Home) Join(ctx context.Context, q JoinRequest, clock identity.Clock) (user identity.UserID, name string, err error) {
	defer h.Act()()
	j, _, err := deeplink.OpenJoin(ctx, q.Link, q.LinkPassword, clock)
	if err != nil {
		return user, "", err
	}
	if err := h.CheckJoin(j); err != nil {
		return user, "", err
	}
	if err := h.redeem(ctx, j, q.Password, Accepted(clock, j.Delegate.NotBefore, j.Expiry)); err != nil {
		return user, "", err
	}
	if j.Delegate.Roles&identity.RoleUser == 0 {
		return user, "", nil
	}
	return identity.UserID(j.Delegate.Subject), j.User, nil
}

// redeem certifies this node, if it has no network yet, and the link's user, if there is one.
// It signs with the delegate key, which the link carries for that purpose. unverifiedJoin is
// nil if a trusted clock checked the link's expiry.
func (h *Home) redeem(ctx context.Context, j deeplink.Join, password []byte, unverifiedJoin *Unverified) error {
	if j.Delegate.Roles&identity.RoleUser == 0 {
		return h.change(func() error { return h.enterNetwork(j, unverifiedJoin) })
	}
	key, err := identity.NewPrivateKey()
	if err != nil {
		return err
	}
	chain, err := j.CertifyUser(key.Public())
	if err != nil {
		return err
	}
	user := identity.UserID(j.Delegate.Subject)
	dev, err := h.Accounts.newDevice(ctx, j.Network, NewUser{ID: user, Key: key, Chain: chain, Name: j.User, Password: password})
	if err != nil {
		return err
	}
	return h.change(func() error {
		if err := h.enterNetwork(j, unverifiedJoin); err != nil {
			return err
		}
		if err := h.addHosted(dev); err != nil || j.User == "" {
			return err
		}
		return h.publishName(dev.key, user, j.User)
	})
}

// CheckJoin returns an error if the link is for another network, or its user is already on this node.
func (h *Home) CheckJoin(j deeplink.Join) error {
	if m := h.Network(); m != nil && m.ID != j.Network {
		return fmt.Errorf("home: join: %w (%s), and the link is for another (%s); use another --dir for that one", ErrHasNetwork, m.Name, j.Name)
	}
	if h.Hosts(identity.UserID(j.Delegate.Subject)) {
		return errors.New("home: join: the user of this link is on this node already; to give them new keys after a forgotten password: outrider user code NAME --link FILE")
	}
	return nil
}

// enterNetwork makes this node a member, with a provisional certificate signed by the link's
// delegate key. It leaves an existing membership unchanged, unless that membership is void
// because its join link turned out to have expired. The caller holds mu.
func (h *Home) enterNetwork(j deeplink.Join, unverifiedJoin *Unverified) error {
	old := h.state.Network
	if old != nil && !old.Void {
		return nil
	}
	chain, err := j.CertifyNode(h.ID())
	if err != nil {
		return err
	}
	if err := h.saveOperator(j); err != nil {
		return err
	}
	h.state.Network = &Membership{
		ID: j.Network, Name: j.Name, Secrets: []Secret{{Generation: j.Secret.Generation, Secret: j.Secret.Secret}}, Chain: chain.Marshal(), Seeds: j.Addrs, Unverified: unverifiedJoin,
	}
	if old != nil {
		h.state.Network.Root = old.Root
		h.state.Network.Secrets = withGenerations(old.Secrets, []roster.Generation{{Secret: j.Secret}}, time.Now())
	}
	return h.publish(roster.Certificate(identity.Chain{j.Admin}), roster.Certificate(j.Chain()), roster.Certificate(chain))
}

// ErrJoinVoid means that the link with which this node joined had already expired.
var ErrJoinVoid = errors.New("the join link of this node had expired when it was used, according to the corrected clock; ask the admin for a new link and run outrider join")
