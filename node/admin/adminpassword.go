package admin

import (
	"context"

	"outrider/node/warden"
)

// ChangeAdminPassword encrypts the admin's keys under a new password, whose strength the caller
// has checked. It ends what the old one has set up: the admin tokens and the unlocked key.
func (o *Office) ChangeAdminPassword(ctx context.Context, old, password []byte) error {
	if err := warden.Typed(old); err != nil {
		return err
	}
	defer o.Home.Act()()
	content, err := o.keys.unseal(ctx, old)
	if err != nil {
		return Sorted(err)
	}
	// The tokens go first, so that a crash cannot leave them valid beside the new password.
	if err := warden.Of(o.Home).RevokeTokens(func(warden.Token) bool { return true }); err != nil {
		return Sorted(err)
	}
	if err := o.keys.save(ctx, password, content); err != nil {
		return Sorted(err)
	}
	return o.LockAdmin(ctx)
}
