package home

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"

	"outrider/mesh/envelope/secret"
	"outrider/mesh/identity"
	"outrider/mesh/identity/kdf"
	"outrider/node/chat"
	"outrider/store/keep"
	"outrider/store/vault"
)

// useMinimumCost makes KeyCost return the lowest password-hashing cost. Tests set it, because
// they encrypt hundreds of keys.
var useMinimumCost atomic.Bool

// SealAtFloor makes KeyCost return the lowest password-hashing cost that a node accepts, for
// the rest of this process. It is for tests.
func SealAtFloor() { useMinimumCost.Store(true) }

// KeyCost returns the password-hashing parameters for everything that a node encrypts with a
// password.
func KeyCost() kdf.Params {
	if useMinimumCost.Load() {
		return kdf.Floor()
	}
	return kdf.Default()
}

// Accounts manages the files of the users hosted on this node. Each user has a keystore (their
// keys, encrypted with their password) and a vault (the erasable secrets that decrypt their
// messages). A keystore or vault that is replaced is "set aside": it is moved, still encrypted,
// to a numbered subdirectory. Accounts implements chat.Accounts.
type Accounts struct {
	dir          string      // the parent of all users' directories
	shelf        *keep.Shelf // the quarantine for corrupt files
	folders      *folders
	state        hostedState
	passwordRule atomic.Pointer[func(identity.UserID, []byte) error] // optional check of new passwords
	retired      sync.Map                                            // the ids of former visitors
}

// hostedState gives access to the list of hosted users in the state file.
type hostedState interface {
	hostedUsers() []hosted
	// countReplacement increments the number of times that a user's keys were replaced, and
	// returns the new count. Before it saves the count, it calls the function prepare with that
	// count, to write the new keystore.
	countReplacement(user identity.UserID, prepare func(replacement uint32) error) (replacement uint32, err error)
}

func newAccounts(dir string, shelf *keep.Shelf, state hostedState) *Accounts {
	return &Accounts{dir: dir, shelf: shelf, folders: newFolders(shelf), state: state}
}

var _ chat.Accounts = (*Accounts)(nil)

// folder returns the directory of a user's files.
func (a *Accounts) folder(user identity.UserID) string { return filepath.Join(a.dir, user.String()) }

// Users returns the users hosted on this node, without former visitors.
func (a *Accounts) Users() ([]identity.UserID, error) {
	list := a.state.hostedUsers()
	ids := make([]identity.UserID, 0, len(list))
	for _, u := range list {
		if _, retired := a.retired.Load(u.ID); !retired {
			ids = append(ids, u.ID)
		}
	}
	return ids, nil
}

// Keystore returns a hosted user's keys, encrypted with their password. It first completes any
// key or password change that a crash interrupted.
func (a *Accounts) Keystore(user identity.UserID) ([]byte, error) {
	if err := a.finishReplacement(user); err != nil {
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

// dropRuinedVault sets the user's vault aside if it is wholly unreadable. The messages that its
// secrets decrypted are set aside too. The user continues with a new vault.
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

// SaveKeystore replaces a keystore atomically. It overwrites the old one, whose password may
// leak one day.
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

// OpenVault opens a hosted user's vault with its key kek, creating it if necessary. Partial
// corruption loses the affected secrets, but does not prevent a login.
func (a *Accounts) OpenVault(user identity.UserID, kek [32]byte) (chat.Vault, error) {
	v, err := a.folders.Open(a.folder(user), kek)
	if errors.Is(err, vault.ErrLost) { // the vault's root page is lost, which shows only when the key is tried; the next login gets a new vault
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

// Secrets adapts an open vault to chat.Vault, translating its errors.
type Secrets struct{ OpenVault }

// Get returns one secret; secret.ErrNone means that there is none.
func (v Secrets) Get(id [16]byte) ([]byte, error) {
	value, err := v.OpenVault.Get(id)
	if errors.Is(err, vault.ErrNotFound) {
		return nil, fmt.Errorf("%w: %v", secret.ErrNone, err)
	}
	return value, err
}

// ActAs calls openKeys, which checks a user's password, and then takes the lock of [Home.Act].
// The check runs outside that lock, because a wrong password can erase the keys, and is repeated
// if the keystore changes meanwhile. Unless there is an error, the caller must call done.
func (h *Home) ActAs(user identity.UserID, openKeys func() (chat.Keys, error)) (keys chat.Keys, done func(), err error) {
	for {
		before, _ := h.Accounts.Keystore(user) // openKeys reports an unreadable one
		keys, err = openKeys()
		if err != nil {
			return chat.Keys{}, nil, err
		}
		done = h.Act()
		after, _ := h.Accounts.Keystore(user)
		if bytes.Equal(before, after) {
			return keys, done, nil
		}
		done()
	}
}

// OpenKeys decrypts a user's keys with their password. It counts no wrong guesses: a running
// node checks passwords with users.Service.OpenKeys.
func (a *Accounts) OpenKeys(ctx context.Context, user identity.UserID, password []byte) (chat.Keys, error) {
	sealed, err := a.Keystore(user)
	if err != nil {
		return chat.Keys{}, err
	}
	return chat.OpenKeys(ctx, user, password, sealed)
}

// Lock changes a user's password. It also re-encrypts those keystores that were set aside and
// that the old password opens. The parameter old is that password, or nil if the user gave a
// recovery phrase instead. If the error wraps ErrLater, the new password is in effect
// nevertheless, and only the change of the vault's key waits for the next login.
func (a *Accounts) Lock(ctx context.Context, user identity.UserID, name string, keys chat.Keys, old, password []byte) error {
	if err := a.checkPassword(user, name, password); err != nil {
		return fmt.Errorf("home: seal keys: %w", err)
	}
	for n := range a.replacementCount(user) {
		if err := a.folders.LockAside(ctx, a.asideDir(user, n+1), user, old, password, KeyCost()); err != nil {
			return err
		}
	}
	return a.folders.Lock(ctx, a.folder(user), user, keys, password, KeyCost())
}

// SaveRecovery stores the recovery copy: the user's keys, encrypted with their recovery phrase.
func (a *Accounts) SaveRecovery(user identity.UserID, sealed []byte) error {
	return writeError(Recovery, a.folders.Save(a.folder(user), Recovery, sealed))
}

// HasRecovery reports whether a user has a recovery copy.
func (a *Accounts) HasRecovery(user identity.UserID) bool {
	return keep.Exists(filepath.Join(a.folder(user), Recovery))
}

// EndRecovery erases a user's recovery copy.
func (a *Accounts) EndRecovery(user identity.UserID) error {
	return writeError(Recovery, a.folders.Erase(a.folder(user), Recovery))
}

// Recover returns the hosted user whose recovery copy decrypts with seed, the secret that a
// recovery phrase encodes.
func (a *Accounts) Recover(seed [32]byte) (user identity.UserID, keys chat.Keys, ok bool) {
	own := identity.PrivateKeyFromSeed(seed).Public()
	for _, u := range a.state.hostedUsers() {
		if a.finishReplacement(u.ID) != nil {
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

// replacementCount returns how many times a user's keys have been replaced on this node.
func (a *Accounts) replacementCount(id identity.UserID) uint32 {
	list := a.state.hostedUsers()
	if at := slices.IndexFunc(list, func(u hosted) bool { return u.ID == id }); at >= 0 {
		return list[at].Aside
	}
	return 0
}
