package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"outrider/mesh/identity"
	"outrider/node/admin"
	"outrider/node/chat"
	"outrider/node/clocks"
	"outrider/node/config"
	"outrider/node/control"
	"outrider/node/home"
	"outrider/node/internal/joining"
	"outrider/node/rules"
	"outrider/offline/roster"
	"outrider/store"
)

// This file has the operations on the data directory of a node that is not running.

// AddUser creates a user and returns the user's join link. It refuses to issue a new link for
// an existing user, which needs the running node.
func AddUser(ctx context.Context, h *Home, c config.Config, u admin.NewUser) (admin.AddedUser, error) {
	if u.Again {
		return admin.AddedUser{}, fmt.Errorf("node: add user: a link for an existing user needs the running node; outrider up: %w", chat.ErrInvalid)
	}
	keys := admin.Keys{Home: h}
	if err := keys.CanInvite(); err != nil {
		return admin.AddedUser{}, err
	}
	r, st, err := loadOfflineRoster(h, c, slog.New(slog.DiscardHandler))
	if err != nil {
		return admin.AddedUser{}, fmt.Errorf("node: add user: %w", err)
	}
	out, err := keys.AddUser(ctx, c, u, admin.UserRequest{Roster: r})
	return out, errors.Join(err, st.Close())
}

// Inviter returns admin keys for adding users in batches, with the roster (the known
// certificates and revocations) loaded. The caller must call the returned function, which
// closes the store.
func Inviter(h *Home, c config.Config) (keys admin.Keys, close func() error, err error) {
	if err := admin.Of(h).CanInvite(); err != nil {
		return keys, nil, err
	}
	r, st, err := loadOfflineRoster(h, c, slog.New(slog.DiscardHandler))
	if err != nil {
		return keys, nil, fmt.Errorf("node: add users: %w", err)
	}
	return admin.Keys{Home: h, Roster: r}, st.Close, nil
}

// OfflineConfigs opens the policy service of a node that is not running. The caller must call
// the returned function, which closes the store.
func OfflineConfigs(h *Home, c config.Config, log *slog.Logger) (service rules.Configs, close func() error, err error) {
	m := h.Network()
	if m == nil {
		return nil, nil, fmt.Errorf("node: policies: %w", home.ErrNoNetwork)
	}
	clock := h.Clock(time.Now)
	d := rules.Deps{Home: h, Settings: c, Clock: clock, Links: clocks.Set{Clock: clock}, Published: func() {}, Admin: func(ctx context.Context, password []byte) (home.Signer, error) {
		defer h.Act()()
		return admin.Of(h).OpenFor(ctx, password, identity.RoleConfig)
	}}
	close = func() error { return nil }
	if m.Root != nil {
		var st *store.Store
		if d.Roster, st, err = loadOfflineRoster(h, c, log); err != nil {
			return nil, nil, fmt.Errorf("node: policies: %w", err)
		}
		close = st.Close
	}
	if d.Rules, err = rules.Load(h, d.Roster, log); err != nil {
		return nil, nil, errors.Join(err, close())
	}
	return rules.Service{Deps: d}, close, nil
}

// loadOfflineRoster loads the roster (the known certificates and revocations) of a stopped
// node, in the state that it will have once the node starts. The caller closes the store.
func loadOfflineRoster(h *Home, c config.Config, log *slog.Logger) (*roster.Roster, *store.Store, error) {
	m := h.Network()
	root, err := identity.ParseRoot(m.Root)
	if err != nil {
		return nil, nil, err
	}
	st, err := store.Open(h.Place("db"), storeOptions(c, h.Shelf(), log))
	if err != nil {
		return nil, nil, err
	}
	r := newRoster(root, m, h.Clock(time.Now), log)
	if err := control.RecallWithCopy(r, st, h.Place("known"), log); err != nil {
		st.Close()
		return nil, nil, err
	}
	for _, o := range h.Unpublished() { // as the node does when it starts
		if v := r.Judge(o.Payload); v.Code == roster.Accept {
			_ = r.Apply(o.Payload) // cannot fail after Judge accepted it
		}
	}
	return r, st, nil
}

// Join applies a join link, whether or not the node is running.
func Join(ctx context.Context, h *Home, j admin.NewJoin) (admin.Joined, error) {
	return joining.Join(ctx, h, j)
}
