package home

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"

	"outrider/mesh/envelope/secret"
	"outrider/mesh/identity"
	"outrider/mesh/identity/kdf"
	"outrider/node/chat"
	"outrider/store/keep"
	"outrider/store/vault"
)

// atFloor is set by tests, which seal hundreds of keys.
var atFloor atomic.Bool

// SealAtFloor makes passwords cost as little as a node still opens, in this
// process and from now on. It is for tests.
func SealAtFloor() { atFloor.Store(true) }

// KeyCost is what a password costs to try, wherever a node seals under one.
func KeyCost() kdf.Params {
	if atFloor.Load() {
		return kdf.Floor()
	}
	return kdf.Default()
}

// Accounts are the files of the users who live on this node: their keys, as their
// passwords sealed them, and their vaults.
type Accounts struct {
	dir     string // of all users
	shelf   *keep.Shelf
	folders *folders
	state   hosts
	rule    atomic.Pointer[func(identity.UserID, []byte) error]
}

// hosts is what the state file says of the users.
type hosts interface {
	hostedUsers() []hosted
	// countAside notes that a user's keys are replaced once more. Before that is
	// written it has the next ones prepared.
	countAside(user identity.UserID, prepare func(aside uint32) error) (aside uint32, err error)
}

func newAccounts(dir string, shelf *keep.Shelf, state hosts) *Accounts {
	return &Accounts{dir: dir, shelf: shelf, folders: newFolders(shelf), state: state}
}

var _ chat.Accounts = (*Accounts)(nil)

// folder is where a user's files lie.
func (a *Accounts) folder(user identity.UserID) string { return filepath.Join(a.dir, user.String()) }

// Users returns the users hosted on this node.
func (a *Accounts) Users() ([]identity.UserID, error) {
	list := a.state.hostedUsers()
	ids := make([]identity.UserID, len(list))
	for i, u := range list {
		ids[i] = u.ID
	}
	return ids, nil
}

// Keystore returns a hosted user's keys as their password sealed them.
func (a *Accounts) Keystore(user identity.UserID) ([]byte, error) {
	if err := a.settle(user); err != nil {
		return nil, err
	}
	if err := a.dropRuinedVault(user); err != nil {
		return nil, err
	}
	if err := a.folders.Finish(a.folder(user)); err != nil {
		a.shelf.Note(a.folder(user), "what a change of password left cannot be overwritten: "+err.Error())
	}
	return a.readKeystore(user)
}

// dropRuinedVault sets a vault aside of which nothing can be read, with all it
// opened: the user goes on with a new one.
func (a *Accounts) dropRuinedVault(user identity.UserID) error {
	dir := filepath.Join(a.folder(user), Vault)
	if !vault.Ruined(dir, vault.Options{}) {
		return nil
	}
	a.shelf.LoseNote(dir, "cannot be read any more: set aside with the messages it opened")
	if err := a.renewVault(user); err != nil {
		return fmt.Errorf("home: set a damaged vault aside: %w", err)
	}
	return nil
}

func (a *Accounts) readKeystore(user identity.UserID) ([]byte, error) {
	sealed, err := a.folders.Read(a.folder(user), Keystore, kdf.Check)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, fmt.Errorf("home: keystore: %w", chat.ErrNotFound)
	case errors.Is(err, keep.ErrDamaged):
		return nil, fmt.Errorf("home: keystore: %w: %v", kdf.ErrDamaged, err)
	case err != nil:
		return nil, fmt.Errorf("home: keystore: %v", err)
	}
	return sealed, nil
}

// SaveKeystore replaces a keystore, all or nothing, and overwrites the one before:
// its password may be somebody else's one day.
func (a *Accounts) SaveKeystore(user identity.UserID, sealed []byte) error {
	dir := a.folder(user)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return fmt.Errorf("home: save keystore: %w", err)
	}
	if err := a.folders.Save(dir, Keystore, sealed); err != nil {
		return writeError(Keystore, err)
	}
	return errors.Join(keep.SyncDir(a.dir), keep.SyncDir(filepath.Dir(a.dir)))
}

// OpenVault opens the vault of a hosted user, empty at first. What the disk has
// damaged costs the keys in it, not the user's way in.
func (a *Accounts) OpenVault(user identity.UserID, kek [32]byte) (chat.Vault, error) {
	v, err := a.folders.Open(a.folder(user), kek)
	if errors.Is(err, vault.ErrLost) { // the root of its pages is gone, which only the key could show; the next login finds a new vault
		err = errors.Join(err, a.renewVault(user))
	}
	if errors.Is(err, vault.ErrWrongKey) { // the password was changed while this one was being checked
		err = fmt.Errorf("%w: %w", chat.ErrPassword, err)
	}
	if err != nil {
		return nil, fmt.Errorf("home: open vault: %w", err)
	}
	return Secrets{v}, nil
}

// Secrets is a user's vault with the errors chat knows.
type Secrets struct{ OpenVault }

// Get returns one secret; secret.ErrNone means that there is none.
func (v Secrets) Get(id [16]byte) ([]byte, error) {
	value, err := v.OpenVault.Get(id)
	if errors.Is(err, vault.ErrNotFound) {
		return nil, fmt.Errorf("%w: %v", secret.ErrNone, err)
	}
	return value, err
}

// OpenKeys opens a user's keys by their password.
func (a *Accounts) OpenKeys(ctx context.Context, user identity.UserID, password []byte) (chat.Keys, error) {
	sealed, err := a.Keystore(user)
	if err != nil {
		return chat.Keys{}, err
	}
	return chat.OpenKeys(ctx, user, password, sealed)
}

// Lock puts a user's keys under a new password, also those that were set aside under
// the earlier one. old is nil where a recovery sheet stands for it. The error wraps
// ErrLater when the new password counts all the same.
func (a *Accounts) Lock(ctx context.Context, user identity.UserID, name string, keys chat.Keys, old, password []byte) error {
	if err := a.checkPassword(user, name, password); err != nil {
		return fmt.Errorf("home: seal keys: %w", err)
	}
	for n := range a.asideOf(user) {
		if err := a.folders.LockAside(ctx, a.asideDir(user, n+1), user, old, password, KeyCost()); err != nil {
			return err
		}
	}
	return a.folders.Lock(ctx, a.folder(user), user, keys, password, KeyCost())
}

// SaveRecovery keeps a copy of the user's keys that their recovery sheet opens.
func (a *Accounts) SaveRecovery(user identity.UserID, sealed []byte) error {
	return writeError(Recovery, a.folders.Save(a.folder(user), Recovery, sealed))
}

// HasRecovery reports whether there is such a copy.
func (a *Accounts) HasRecovery(user identity.UserID) bool {
	return keep.Exists(filepath.Join(a.folder(user), Recovery))
}

// EndRecovery removes that copy.
func (a *Accounts) EndRecovery(user identity.UserID) error {
	return writeError(Recovery, a.folders.Erase(a.folder(user), Recovery))
}

// Recover finds the user whose keys a recovery sheet opens here.
func (a *Accounts) Recover(seed [32]byte) (user identity.UserID, keys chat.Keys, ok bool) {
	own := identity.PrivateKeyFromSeed(seed).Public()
	for _, u := range a.state.hostedUsers() {
		if a.settle(u.ID) != nil {
			continue
		}
		sealed, err := a.folders.Read(a.folder(u.ID), Recovery, nil)
		if err != nil {
			continue
		}
		if keys, err := chat.OpenRecovery(u.ID, seed, sealed); err == nil && keys.User.Public() == own {
			return u.ID, keys, true
		}
	}
	return user, keys, false
}

// asideOf returns how often a user's keys were replaced here.
func (a *Accounts) asideOf(id identity.UserID) uint32 {
	list := a.state.hostedUsers()
	if at := slices.IndexFunc(list, func(u hosted) bool { return u.ID == id }); at >= 0 {
		return list[at].Aside
	}
	return 0
}
