package admin

import (
	"context"
	"fmt"

	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/node/internal/identity/credentials"
)

// AddUser creates a user on this node, or issues a join link. If u.Again is set, the link gives
// an existing user new keys. AddUser is part of [Provision].
func (o *Office) AddUser(ctx context.Context, u NewUser) (out AddedUser, err error) {
	q := UserRequest{Roster: o.Roster}
	if u.Again {
		if credentials.LimitedToken(ctx) {
			return out, credentials.NotByToken("give a user new keys")
		}
		if q, err = o.rekeyRequest(&u); err != nil {
			return out, err
		}
	}
	out, err = o.keys.AddUser(ctx, o.Settings, u, q)
	if err == nil {
		o.Published()
	}
	return out, err
}

// rekeyRequest prepares a join link for an existing user. It looks up the user's id and next
// key generation in the roster, and sets u.Name to the name recorded there.
func (o *Office) rekeyRequest(u *NewUser) (UserRequest, error) {
	found := o.holders(u.Name)
	switch {
	case len(found) == 0:
		return UserRequest{}, fmt.Errorf("admin: add user: no user of that name is known here; a new user needs no --again: %w", chat.ErrNotFound)
	case len(found) > 1:
		return UserRequest{}, fmt.Errorf("admin: add user: %d users have that name; give the id (outrider user list): %w", len(found), chat.ErrAmbiguous)
	case u.Here:
		return UserRequest{}, fmt.Errorf("admin: add user: for new keys on this node, use outrider user code: %w", chat.ErrInvalid)
	}
	if known, ok := o.Roster.User(found[0]); ok {
		u.Name = known.Name // an id may have been given
	}
	for _, gone := range o.Roster.Gone(found[0].String()) {
		u.Name = gone.Name
	}
	return UserRequest{User: found[0], Generation: o.lastGeneration(found[0]) + 1, reinviteOperator: o.ReinviteOperator}, nil
}

// holders returns the user with the given id, or the users who have the given name.
func (o *Office) holders(nameOrID string) []identity.UserID {
	if id, err := identity.ParseUserID(nameOrID); err == nil {
		if _, ok := o.Roster.User(id); ok {
			return []identity.UserID{id}
		}
	}
	found := o.Roster.Holders(nameOrID)
	if len(found) == 0 { // a revoked user is invited again under the same name
		for _, gone := range o.Roster.Gone(nameOrID) {
			found = append(found, gone.ID)
		}
	}
	return found
}

// lastGeneration returns the highest key generation that a user has, or can get from an open
// join link. A new link needs a higher one, because two links of the same generation would
// conflict.
func (o *Office) lastGeneration(id identity.UserID) (g uint32) {
	if u, ok := o.Roster.User(id); ok {
		g = u.Generation
	}
	for _, gone := range o.Roster.Gone(id.String()) {
		g = gone.Generation
	}
	for _, e := range o.Roster.Enrolments() {
		if e.Subject == id && e.Delegate.Roles&identity.RoleUser != 0 {
			g = max(g, e.Delegate.Generation)
		}
	}
	return g
}
