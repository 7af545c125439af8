package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/node/home"
	"outrider/offline/roster"
)

// ErrRevokeSelf means that the admin tried to revoke the node that holds the admin key.
var ErrRevokeSelf = errors.New("this is the node that holds the admin key; a revocation of it would leave the network without an admin")

// ErrTicketTwice means that a join link was used more than once, so it is unclear which of its
// other users and nodes should survive the revocation.
var ErrTicketTwice = errors.New("its join link was used more than once; decide with `outrider admit accept` or `outrider admit refuse` first")

// Revoke permanently revokes a user or a node. The revocation travels ahead of all other
// traffic, and the network gets a new secret that the revoked party never receives. Revoke
// returns once this node enforces the revocation.
func (o *Office) Revoke(ctx context.Context, q NewRevocation) (Revoked, error) {
	out, keys, err := o.findRevocationTarget(q)
	if err != nil {
		return out, err
	}
	a, err := o.KeyFor(ctx, q.AdminPassword, identity.RoleRevoke)
	if err != nil {
		return out, Sorted(err)
	}
	out.Generation, err = o.revokeKeys(ctx, a, keys)
	return out, Sorted(err)
}

// RevokeForLink is like Revoke, but takes a decrypted admin key. It also returns the published
// control objects, with the revocation last, so that the caller can put them in a config link.
func (o *Office) RevokeForLink(ctx context.Context, q NewRevocation, a home.Signer) (out Revoked, objects []roster.Object, err error) {
	out, keys, err := o.findRevocationTarget(q)
	if err != nil {
		return out, nil, err
	}
	out.Generation, objects, err = o.publishRevocation(ctx, a, keys)
	return out, objects, Sorted(err)
}

// findRevocationTarget resolves the user or node that q names, and returns the keys to revoke.
func (o *Office) findRevocationTarget(q NewRevocation) (out Revoked, k roster.Keys, err error) {
	out.Kind = q.Kind
	switch q.Kind {
	case RevokeUser:
		id, err := o.findUser(q.Who)
		if err != nil {
			return out, k, err
		}
		u, _ := o.Roster.User(id)
		k = o.Roster.UserKeys(id)
		out.ID, out.Name = id.String(), u.Name
		if len(k.Own) == 0 && len(k.Tickets) == 0 && o.Roster.Revoked(id) {
			return out, k, fmt.Errorf("admin: revoke: this user is revoked already: %w", chat.ErrState)
		}
	case RevokeNode:
		id, err := o.findNode(q.Who)
		if err != nil {
			return out, k, err
		}
		k = o.Roster.NodeKeys(id)
		out.ID, out.Name = id.String(), o.NameOfNode(id)
		switch {
		case id == o.Home.ID():
			return out, k, fmt.Errorf("admin: revoke: %w: %w", ErrRevokeSelf, chat.ErrInvalid)
		case o.Roster.KeyRevoked(identity.PublicKey(id)):
			return out, k, fmt.Errorf("admin: revoke: this node is revoked already: %w", chat.ErrState)
		}
	}
	if len(k.Own) == 0 && len(k.Tickets) == 0 {
		return out, k, fmt.Errorf("admin: revoke: nobody of that name or id is known here: %w", chat.ErrNotFound)
	}
	return out, k, nil
}

func (o *Office) findUser(who string) (id identity.UserID, err error) {
	list, err := o.Roster.FindUser(who)
	switch {
	case err != nil:
		return id, fmt.Errorf("admin: revoke: %w: %w", err, chat.ErrInvalid)
	case len(list) == 0:
		return id, fmt.Errorf("admin: revoke: nobody of that name or id is known here: %w", chat.ErrNotFound)
	case len(list) > 1:
		return id, fmt.Errorf("admin: revoke: %d users have that name, give the id (outrider user list): %w", len(list), chat.ErrState)
	}
	return list[0], nil
}

// findNode finds a node by its id, by its name, or by the name of the user whose join link
// created it.
func (o *Office) findNode(who string) (id identity.NodeID, err error) {
	if id, err := identity.ParseNodeID(who); err == nil {
		return id, nil
	}
	var found, former []identity.NodeID
	for _, k := range o.Roster.Nodes() {
		if _, user := o.issuedFor(k); who != "" && user == who {
			former = append(former, k.ID)
		}
		if o.NameOfNode(k.ID) == who || k.ID.Short() == who || o.NameGiven != nil && who != "" && o.NameGiven(k.ID) == who {
			found = append(found, k.ID)
		}
	}
	if len(found) == 0 { // its user may have been revoked
		found = former
	}
	switch {
	case len(found) == 0:
		return id, fmt.Errorf("admin: revoke: no node of that name or id is known here: %w", chat.ErrNotFound)
	case len(found) > 1:
		return id, fmt.Errorf("admin: revoke: %d nodes have that name, give the id (outrider peers): %w", len(found), chat.ErrState)
	}
	return found[0], nil
}

// revokeKeys publishes a revocation of the given keys, and rotates the network secret. It first
// publishes new certificates for the members that would otherwise lose theirs. All of this is
// one write of the state file, so after a crash it is either not done at all or finished at the
// next start.
func (o *Office) revokeKeys(ctx context.Context, a home.Signer, k roster.Keys) (generation uint32, err error) {
	generation, _, err = o.publishRevocation(ctx, a, k)
	return generation, err
}

// publishRevocation does the work of revokeKeys. It also returns the published objects, with
// the revocation last.
func (o *Office) publishRevocation(ctx context.Context, a home.Signer, k roster.Keys) (generation uint32, objects []roster.Object, err error) {
	if err := May(a, identity.RoleRevoke); err != nil {
		return 0, nil, err
	}
	if slices.ContainsFunc(k.Own, func(key identity.PublicKey) bool { return o.Roster.Shielded(key, a.Cert) }) {
		return 0, nil, &chat.Plain{Text: "that is an admin's node; removing it needs the network's recovery phrase: outrider admin remove", Is: chat.ErrRole}
	}
	o.rotating.Lock()
	defer o.rotating.Unlock()
	now := o.Clock.Now()
	before, revoked, err := o.prepareRevocation(a, k)
	if err != nil {
		return 0, nil, err
	}
	revocation, err := o.Roster.Revoke(a.Key, now, revoked...)
	if err != nil {
		return 0, nil, err
	}
	objects = append(before, revocation)
	next, err := o.Home.StartGeneration(a, revocation, objects, o.Roster, now)
	if err != nil {
		return 0, nil, err
	}
	o.Published()
	if err := o.awaitRevoked(ctx, revoked); err != nil {
		return 0, nil, err
	}
	o.NewSecret([]roster.Generation{next})
	return next.Secret.Generation, objects, nil
}

// prepareRevocation returns the certificates to publish before the revocation, and the keys to
// revoke. A user or node that is not revoked needs a new certificate if its current one was
// signed by a revoked key, either a join link's key or a node's renewal key.
func (o *Office) prepareRevocation(a home.Signer, k roster.Keys) (objects []roster.Object, revoked []identity.PublicKey, err error) {
	revoked = k.Own
	isRevoked := map[identity.PublicKey]bool{}
	for _, key := range k.Own {
		isRevoked[key] = true
	}
	if objects, err = o.reissueRenewals(a, isRevoked); err != nil {
		return nil, nil, err
	}
	survivors := func(list []identity.Certificate) (out []identity.Certificate) {
		for _, c := range list {
			if !isRevoked[c.Key] {
				out = append(out, c)
			}
		}
		return out
	}
	for _, e := range k.Tickets {
		users, nodes := survivors(e.Users), survivors(e.Nodes)
		if len(users) > 1 || len(users) > 0 && len(nodes) > 0 {
			return nil, nil, ErrTicketTwice
		}
		final, err := o.finalCertificates(a, e, users, nodes)
		if err != nil {
			return nil, nil, err
		}
		objects = append(objects, final...)
		revoked = append(revoked, e.Delegate.Key)
	}
	return objects, revoked, nil
}

// reissueRenewals has the admin reissue every certificate that one of the revoked keys has
// renewed, because revoking a key invalidates all that it signed.
func (o *Office) reissueRenewals(a home.Signer, revoked map[identity.PublicKey]bool) (objects []roster.Object, err error) {
	now := o.Clock.Now()
	for key := range revoked {
		if by, ok := o.Roster.Admin(key); !ok || !by.Renews() {
			continue
		}
		for _, p := range o.Roster.Places() {
			if p.By != key.ID() || revoked[p.Cert.Key] {
				continue
			}
			x, err := o.certifier.Certify(a, p, now)
			if err != nil {
				return nil, err
			}
			objects = append(objects, x)
		}
	}
	return objects, nil
}

// awaitRevoked waits until this node's roster lists all of the given keys as revoked.
func (o *Office) awaitRevoked(ctx context.Context, keys []identity.PublicKey) error {
	for {
		changed := o.Roster.Changed()
		done := true
		for _, k := range keys {
			done = done && o.Roster.KeyRevoked(k)
		}
		if done {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return fmt.Errorf("admin: revoke: the revocation is kept and goes out, but this node did not act on it in time: %w", ctx.Err())
		}
	}
}
