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

// ErrRevokeSelf means that the node which holds the admin key was to be
// revoked.
var ErrRevokeSelf = errors.New("this is the node that holds the admin key; a revocation of it would leave the network without an admin")

// ErrTicketTwice means that a ticket has been redeemed more than once, so that
// nobody can say who else stands on it.
var ErrTicketTwice = errors.New("its join link was used more than once; decide with `outrider admit accept` or `outrider admit refuse` first")

// Revoke takes back a user or a node for ever: the revocation goes to the
// whole network before everything else, and a new network secret is made that
// the revoked will never be handed. It returns once this node acts on it.
func (o *Office) Revoke(ctx context.Context, q NewRevocation) (Revoked, error) {
	out, keys, err := o.toRevoke(q)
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

// RevokeForLink is Revoke with an open key. It also returns the control objects, the revocation last.
func (o *Office) RevokeForLink(ctx context.Context, q NewRevocation, a home.Signer) (out Revoked, objects []roster.Object, err error) {
	out, keys, err := o.toRevoke(q)
	if err != nil {
		return out, nil, err
	}
	out.Generation, objects, err = o.publishRevocation(ctx, a, keys)
	return out, objects, Sorted(err)
}

// toRevoke finds who is meant, and what has to be revoked for it.
func (o *Office) toRevoke(q NewRevocation) (out Revoked, k roster.Keys, err error) {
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

// findNode takes a node's id, or the name of the user it was issued for.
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

// revokeKeys publishes the revocation with what has to go before it, and goes
// over to a new network secret. All of that is in the state file at once, so
// that a crash leaves it undone or to be finished at the next start.
func (o *Office) revokeKeys(ctx context.Context, a home.Signer, k roster.Keys) (generation uint32, err error) {
	generation, _, err = o.publishRevocation(ctx, a, k)
	return generation, err
}

// publishRevocation also returns what it has published, the revocation last.
func (o *Office) publishRevocation(ctx context.Context, a home.Signer, k roster.Keys) (generation uint32, objects []roster.Object, err error) {
	if err := May(a, identity.RoleRevoke); err != nil {
		return 0, nil, err
	}
	if slices.ContainsFunc(k.Own, func(key identity.PublicKey) bool { return o.Roster.Shielded(key, a.Cert) }) {
		return 0, nil, &chat.Plain{Text: "that is an admin's node; removing it needs the network's recovery phrase: outrider admin remove", Is: chat.ErrRole}
	}
	o.secrets.Lock()
	defer o.secrets.Unlock()
	now := o.Clock.Now()
	before, gone, err := o.beforeRevocation(a, k)
	if err != nil {
		return 0, nil, err
	}
	revocation, err := o.Roster.Revoke(a.Key, now, gone...)
	if err != nil {
		return 0, nil, err
	}
	objects = append(before, revocation)
	next, err := o.Home.StartGeneration(a, revocation, objects, o.Roster, now)
	if err != nil {
		return 0, nil, err
	}
	o.Published()
	if err := o.awaitRevoked(ctx, gone); err != nil {
		return 0, nil, err
	}
	o.NewSecret([]roster.Generation{next})
	return next.Secret.Generation, objects, nil
}

// beforeRevocation returns the final certificates of those who stand on the
// same ticket as the revoked and are to stay, and the keys to revoke.
func (o *Office) beforeRevocation(a home.Signer, k roster.Keys) (objects []roster.Object, gone []identity.PublicKey, err error) {
	gone = k.Own
	is := map[identity.PublicKey]bool{}
	for _, key := range k.Own {
		is[key] = true
	}
	if objects, err = o.reissued(a, is); err != nil {
		return nil, nil, err
	}
	stay := func(list []identity.Certificate) (out []identity.Certificate) {
		for _, c := range list {
			if !is[c.Key] {
				out = append(out, c)
			}
		}
		return out
	}
	for _, e := range k.Tickets {
		users, nodes := stay(e.Users), stay(e.Nodes)
		if len(users) > 1 || len(users) > 0 && len(nodes) > 0 {
			return nil, nil, ErrTicketTwice
		}
		final, err := o.finals(a, e, users, nodes)
		if err != nil {
			return nil, nil, err
		}
		objects, gone = append(objects, final...), append(gone, e.Delegate.Key)
	}
	return objects, gone, nil
}

// reissued returns certificates by the admin for all that a key has renewed which
// is to be revoked: to revoke it takes down what it has signed.
func (o *Office) reissued(a home.Signer, gone map[identity.PublicKey]bool) (objects []roster.Object, err error) {
	now := o.Clock.Now()
	for key := range gone {
		if by, ok := o.Roster.Admin(key); !ok || !by.Renews() {
			continue
		}
		for _, p := range o.Roster.Places() {
			if p.By != key.ID() || gone[p.Cert.Key] {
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

// awaitRevoked waits until this node's own roster has taken the keys in.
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
