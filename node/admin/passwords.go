package admin

import (
	"context"
	"errors"
	"fmt"

	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/node/home"
	"outrider/node/internal/httpapi/apierr"
	"outrider/offline/deeplink"
)

// ChangePassword is part of [AccountService].
func (a *Accounts) ChangePassword(ctx context.Context, user identity.UserID, old, password []byte) error {
	keys, done, err := a.office.Home.ActAs(user, func() (chat.Keys, error) { return a.OpenKeys(ctx, user, old) })
	if err != nil {
		return err
	}
	defer done()
	if keys.Visiting() {
		return chat.ErrVisiting
	}
	return a.setPassword(ctx, user, keys, old, password)
}

// setPassword encrypts a user's keys under a new password. oldPassword is nil if the user gave
// a recovery phrase instead. The caller holds the lock of Home.Act.
func (a *Accounts) setPassword(ctx context.Context, user identity.UserID, keys chat.Keys, oldPassword, password []byte) error {
	known, _ := a.office.Roster.User(user)
	err := a.office.Home.Accounts.Lock(ctx, user, known.Name, keys, oldPassword, password)
	if errors.Is(err, home.ErrLater) {
		a.office.Log.Warn("a password was changed; the vault keeps its key until the next login", "err", err)
		err = nil
	}
	if err == nil {
		a.NewVault(user)
	}
	return err
}

// EndSheet is part of [AccountService]. It destroys the copy of the keystore that the user's
// recovery phrase decrypts. The phrase still restores the user's key on other nodes.
func (a *Accounts) EndSheet(_ context.Context, user identity.UserID) error {
	defer a.office.Home.Act()()
	return a.office.Home.Accounts.EndRecovery(user)
}

// RecoverySheet is part of [AccountService]. The phrase encodes the user's key. The node also
// stores a recovery copy of the keystore, which the phrase decrypts.
func (a *Accounts) RecoverySheet(ctx context.Context, user identity.UserID, password []byte) (Sheet, error) {
	h := a.office.Home
	keys, done, err := h.ActAs(user, func() (chat.Keys, error) { return a.OpenKeys(ctx, user, password) })
	if err != nil {
		return Sheet{}, err
	}
	defer done()
	if keys.Visiting() {
		return Sheet{}, chat.ErrVisiting
	}
	sealed, err := chat.SealRecovery(user, keys)
	if err != nil {
		return Sheet{}, err
	}
	if err := h.Accounts.SaveRecovery(user, sealed); err != nil {
		return Sheet{}, err
	}
	known, _ := a.office.Roster.User(user)
	return Sheet{User: user, Name: known.Name, NetworkName: h.Network().Name, Words: deeplink.SheetFrom(keys.User.Seed())}, nil
}

// Restore is part of [AccountService]. On the node where the recovery phrase was made, it
// restores all of the user's keys, which makes the stored messages readable again. On another
// node it restores only the user's identity.
func (a *Accounts) Restore(ctx context.Context, words string, password []byte) (Restored, error) {
	seed, err := deeplink.ReadSheet(words)
	if err != nil {
		return Restored{}, fmt.Errorf("%w: %v", apierr.ErrWords, err)
	}
	if seed == [32]byte{} { // release 4 prints this as a visitor's phrase
		return Restored{}, apierr.ErrWords
	}
	h, r := a.office.Home, a.office.Roster
	if user, keys, ok := h.Accounts.Recover(seed); ok {
		defer h.Act()()
		return Restored{User: user, Content: true}, a.setPassword(ctx, user, keys, nil, password)
	}
	key := identity.PrivateKeyFromSeed(seed)
	user, chain, ok := r.ByKey(key.Public())
	if !ok {
		return Restored{}, apierr.ErrWords
	}
	if _, visiting := h.VisitEnd(user); h.Hosts(user) && !visiting {
		return Restored{}, spentSheetError{}
	}
	known, _ := r.User(user)
	defer h.Act()()
	if err := a.hostRecovered(ctx, home.NewUser{ID: user, Key: key, Chain: chain, Name: known.Name, Password: password, Now: a.office.Devices.now()}); err != nil {
		return Restored{}, Sorted(err)
	}
	a.office.Published()
	if a.Recovered != nil {
		if err := a.Recovered(ctx, user); err != nil { // the account works nevertheless
			a.office.Log.Warn("a recovered user is not warned of missing messages", "err", err)
		}
	}
	return Restored{User: user}, nil
}

// hostRecovered gives a user a home on this node. A visitor who chooses the same password keeps
// the visit's messages. The caller holds the lock of Home.Act.
func (a *Accounts) hostRecovered(ctx context.Context, u home.NewUser) error {
	h := a.office.Home
	if _, visiting := h.VisitEnd(u.ID); !visiting {
		return h.Host(ctx, u)
	}
	if settled, err := h.SettleVisit(ctx, u, a.office.Roster); settled || err != nil {
		return err
	}
	a.Lock(u.ID)
	return h.ReplaceKeys(ctx, u)
}

// spentSheetError means that the recovery phrase is right, but its recovery copy on this node
// was destroyed.
type spentSheetError struct{}

func (spentSheetError) Error() string {
	return "the recovery phrase is right, but it no longer decrypts anything on this node"
}

// Hint names the user's remaining options.
func (spentSheetError) Hint() string {
	return "use the password; if it is forgotten, outrider user code NAME on this node makes a new key"
}

// Is classifies the error as a conflict.
func (spentSheetError) Is(err error) bool { return err == apierr.ErrConflict }
