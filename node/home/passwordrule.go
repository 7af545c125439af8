package home

import (
	"context"
	"crypto/rand"
	"errors"

	"outrider/mesh/identity"
	"outrider/mesh/identity/kdf"
	"outrider/offline/deeplink"
)

// SetPasswordRule adds a check to every way of setting a user's password.
func (a *Accounts) SetPasswordRule(rule func(identity.UserID, []byte) error) {
	a.passwordRule.Store(&rule)
}

func (a *Accounts) checkPassword(user identity.UserID, name string, password []byte) error {
	if rule := a.passwordRule.Load(); rule != nil {
		if err := (*rule)(user, password); err != nil {
			return err
		}
	}
	return deeplink.CheckPassword(password, name)
}

// EraseKeys destroys every copy of a user's keys that a password opens; the recovery copy stays.
// It leaves a keystore without keys, so that checks and backups find no damage.
func (a *Accounts) EraseKeys(ctx context.Context, user identity.UserID) error {
	empty, err := kdf.Lock(ctx, []byte(rand.Text()), []byte("erased"), nil, KeyCost())
	if err != nil {
		return err
	}
	for n := range a.replacementCount(user) {
		err = errors.Join(err, a.folders.Erase(a.asideDir(user, n+1), Keystore))
	}
	return errors.Join(err, a.SaveKeystore(user, empty))
}
