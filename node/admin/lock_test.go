package admin

import (
	"bytes"
	"context"
	"runtime/debug"
	"testing"
)

// TestStateIsFreeWhileKeysAreDerived: whoever asks for the state while an
// operator's password is being worked on, such as `outrider status`, is
// answered at once.
func TestStateIsFreeWhileKeysAreDerived(t *testing.T) {
	h, _, _ := founded(t)
	actions := map[string]func(ctx context.Context, name string) error{
		"host": func(ctx context.Context, name string) error {
			_, err := Of(h).HostUser(ctx, UserRequest{Name: name, AdminPassword: []byte(adminPassword)}, []byte("a user's password"))
			return err
		},
		"invite": func(ctx context.Context, name string) error {
			_, err := Of(h).InviteUser(ctx, UserRequest{Name: name, AdminPassword: []byte(adminPassword), Addrs: []string{"192.0.2.1:7410"}})
			return err
		},
	}
	for name, act := range actions {
		t.Run(name, func(t *testing.T) {
			asked := false
			ctx := duringDerive{t.Context(), func() { // deadlocks if the state is locked
				asked = true
				if users, err := h.Accounts.Users(); err != nil || len(users) == 0 || h.Network() == nil {
					t.Errorf("%d users, %v", len(users), err)
				}
			}}
			if err := act(ctx, name); err != nil || !asked {
				t.Errorf("asked during a derivation: %v; %v", asked, err)
			}
		})
	}
}

// duringDerive calls do when kdf.Derive checks its context, just before it hashes.
type duringDerive struct {
	context.Context
	do func()
}

func (c duringDerive) Err() error {
	if bytes.Contains(debug.Stack(), []byte("kdf.Derive(")) {
		c.do()
	}
	return c.Context.Err()
}
