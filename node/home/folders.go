package home

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"sync"

	"outrider/mesh/identity"
	"outrider/mesh/identity/kdf"
	"outrider/node/chat"
	"outrider/store/keep"
	"outrider/store/vault"
)

// Names in a user's folder.
const (
	Keystore = "keystore"
	Recovery = "recovery"
	Vault    = "vault"
	former   = "former"
)

// folders keeps what lies in the folders of hosted users:
//
//	keystore  the user's keys under the password, the vault's key among them
//	recovery  the same for the recovery sheet, if there is one
//	vault/    the secrets that open the user's mail, under the vault's key
//	former    the vault's earlier key under its next one, while it changes
//
// A new password gives the vault a new key. Who has an old copy of the keystore
// and the old password then opens nothing of what is here now. Its methods may be
// called from any goroutine.
type folders struct {
	shelf *keep.Shelf
	// heirs gives a vault's new key to those who open the user in folder dir
	// without the password; nil: there are none.
	heirs func(dir string, kek [32]byte) error

	mu   sync.Mutex // held while a vault is opened or gets another key
	open map[string]*vault.Vault

	// files is held while a keystore or recovery copy is read, replaced or erased.
	// Within a write the file and its copy differ for a moment: a login that reads
	// them then would put the earlier keys back.
	files sync.Mutex
}

// newFolders returns the folders of a node whose damaged files are kept on shelf,
// which may be nil.
func newFolders(shelf *keep.Shelf) *folders {
	return &folders{shelf: shelf, open: make(map[string]*vault.Vault)}
}

// An OpenVault is a user's vault until it is closed.
type OpenVault struct {
	*vault.Vault
	of  *folders
	dir string
}

// Close forgets the vault's keys.
func (v OpenVault) Close() error {
	v.of.mu.Lock()
	defer v.of.mu.Unlock()
	delete(v.of.open, v.dir)
	return v.Vault.Close()
}

// Open opens the vault in a user's folder, empty at first. Where a crash came
// between a new password and the vault's new key, it ends the change. The error
// wraps vault.ErrWrongKey when the keys are of before a change of password.
func (u *folders) Open(dir string, kek [32]byte) (OpenVault, error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	v, err := u.unlock(dir, kek)
	if err != nil {
		return OpenVault{}, err
	}
	u.open[dir] = v
	if u.heirs != nil && keep.Exists(filepath.Join(dir, former)) { // a change was cut off, perhaps before they heard
		_ = u.heirs(dir, kek) // the next login tries again
	}
	return OpenVault{v, u, dir}, nil
}

// settled ends a change, when all that holds the vault's key has the new one.
func (u *folders) settled(dir string, kek [32]byte) error {
	if u.heirs != nil {
		if err := u.heirs(dir, kek); err != nil {
			return err
		}
	}
	return keep.Erase(filepath.Join(dir, former), nil)
}

func (u *folders) unlock(dir string, kek [32]byte) (*vault.Vault, error) {
	o, at := vault.Options{Salvage: true, Shelf: u.shelf}, filepath.Join(dir, Vault)
	v, err := o.Open(at, kek)
	if errors.Is(err, vault.ErrNotFound) {
		return o.Create(at, kek)
	}
	if !errors.Is(err, vault.ErrWrongKey) {
		return v, err
	}
	keys, ferr := u.formerKeys(dir, kek)
	if ferr != nil {
		return nil, errors.Join(err, ferr)
	}
	for _, k := range keys {
		v, ferr := o.Open(at, k)
		if errors.Is(ferr, vault.ErrWrongKey) {
			continue
		}
		if ferr != nil {
			return nil, ferr
		}
		if v.Rekey(kek) == nil { // else, as on a full disk, the next login tries again
			_ = u.settled(dir, kek)
		}
		return v, nil
	}
	return nil, fmt.Errorf("home: the keystore was restored from before a password change, but the vault was not: restore both: %w", err)
}

// ErrLater means that the new password counts, and the vault keeps its earlier
// key until the next login.
var ErrLater = errors.New("home: the vault gets its new key at the next login")

// Lock puts a user's keys under a new password, and the vault under a new key.
// Before the keystore is written the earlier password counts, from then on the
// new one; a crash at any moment loses neither keys nor secrets. Files with the
// earlier keys are overwritten. keys are those the earlier keystore or recovery
// copy held.
func (u *folders) Lock(ctx context.Context, dir string, user identity.UserID, keys chat.Keys, password []byte, cost kdf.Params) error {
	next := keys
	rand.Read(next.KEK[:])
	sealed, err := chat.SealKeys(ctx, user, password, next, cost)
	if err != nil {
		return err
	}
	return u.replace(dir, user, keys.KEK, next, sealed)
}

// replace puts the vault under the key of next, and sealed, which holds next, in
// the place of the keystore. The order is what a crash survives: former leads
// from the next key to the one of now, so the next one opens the vault from then
// on. After the keystore only the next key is left to anybody.
func (u *folders) replace(dir string, user identity.UserID, now [32]byte, next chat.Keys, sealed []byte) error {
	if err := u.addFormer(dir, next.KEK, now); err != nil {
		return fmt.Errorf("home: change password: %w", err)
	}
	if err := u.relockRecovery(dir, user, next); err != nil {
		return fmt.Errorf("home: change password: %w", err)
	}
	if err := u.Save(dir, Keystore, sealed); err != nil {
		return fmt.Errorf("home: change password: %w", err)
	}
	if err := u.rekey(dir, next.KEK); err != nil {
		return fmt.Errorf("%w: %w", ErrLater, err)
	}
	return nil
}

// LockAside is Lock for keys that were set aside with their vault, if they are
// under the password old. Those of a vault that nothing opens go.
func (u *folders) LockAside(ctx context.Context, dir string, user identity.UserID, old, password []byte, cost kdf.Params) error {
	if vault.Ruined(filepath.Join(dir, Vault), vault.Options{}) {
		return u.Bare(dir)
	}
	sealed, err := u.Read(dir, Keystore, kdf.Check)
	if len(old) == 0 || errors.Is(err, fs.ErrNotExist) || errors.Is(err, keep.ErrDamaged) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("home: change password: %w", err)
	}
	keys, err := chat.OpenKeys(ctx, user, old, sealed)
	if errors.Is(err, chat.ErrPassword) {
		return nil
	}
	if err == nil {
		err = u.Lock(ctx, dir, user, keys, password, cost)
	}
	return err
}

// Bare overwrites and removes the keys in a user's folder, and leaves the vault.
func (u *folders) Bare(dir string) error {
	return errors.Join(u.Erase(dir, Keystore), u.Erase(dir, Recovery))
}

// Read reads the Keystore or Recovery in a user's folder, as keep.Read does.
func (u *folders) Read(dir, name string, check func([]byte) error) ([]byte, error) {
	u.files.Lock()
	defer u.files.Unlock()
	sealed, _, err := keep.Read(filepath.Join(dir, name), check, u.shelf)
	return sealed, err
}

// Save replaces one of them, as keep.Supersede does.
func (u *folders) Save(dir, name string, sealed []byte) error {
	u.files.Lock()
	defer u.files.Unlock()
	return keep.Supersede(filepath.Join(dir, name), sealed, u.shelf)
}

// Erase removes one of them, as keep.Erase does.
func (u *folders) Erase(dir, name string) error {
	u.files.Lock()
	defer u.files.Unlock()
	return keep.Erase(filepath.Join(dir, name), u.shelf)
}

// Finish overwrites what a change of password has left that was cut off.
func (u *folders) Finish(dir string) error {
	u.files.Lock()
	defer u.files.Unlock()
	return errors.Join(keep.Finish(filepath.Join(dir, Keystore)), keep.Finish(filepath.Join(dir, Recovery)))
}

// relockRecovery gives the copy for the recovery sheet the vault's next key.
func (u *folders) relockRecovery(dir string, user identity.UserID, next chat.Keys) error {
	if !keep.Exists(filepath.Join(dir, Recovery)) {
		return nil
	}
	sealed, err := chat.SealRecovery(user, next)
	if err != nil {
		return err
	}
	return u.Save(dir, Recovery, sealed)
}

// rekey gives the vault the key that the keystore has by now.
func (u *folders) rekey(dir string, kek [32]byte) error {
	u.mu.Lock()
	defer u.mu.Unlock()
	if v := u.open[dir]; v != nil {
		if err := v.Rekey(kek); err != nil {
			return err
		}
		return u.settled(dir, kek)
	}
	v, err := vault.Options{Salvage: true, Shelf: u.shelf}.Open(filepath.Join(dir, Vault), kek)
	switch {
	case errors.Is(err, vault.ErrNotFound): // nobody has logged in yet
		return u.settled(dir, kek)
	case errors.Is(err, vault.ErrWrongKey):
		v, err = u.unlock(dir, kek)
	}
	if err != nil {
		return err
	}
	return v.Close()
}

// What is in the file former: entries of a fixed size, each a key of the vault
// under the key that follows it. Several stand there when a change was cut off
// and begun again. Who has an earlier key learns no later one.
const (
	entrySize  = 12 + 32 + 16
	maxEntries = 64
)

var formerAAD = append(identity.LabelKeystoreVault.Prefix(), "former key"...)

func formerKey(next [32]byte) [32]byte {
	return identity.Derive(next, identity.LabelKeystoreVault, []byte("former key"))
}

func (u *folders) readFormer(dir string) ([]byte, error) {
	raw, _, err := keep.Read(filepath.Join(dir, former), nil, nil)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return raw, err
}

func (u *folders) addFormer(dir string, next, now [32]byte) error {
	raw, err := u.readFormer(dir)
	if err != nil && !errors.Is(err, keep.ErrDamaged) { // damaged entries open nothing that could be missed: the vault is under now
		return err
	}
	raw = raw[:len(raw)/entrySize*entrySize]
	raw = raw[max(0, len(raw)-(maxEntries-1)*entrySize):]
	return keep.Write(filepath.Join(dir, former), append(raw, identity.Seal(formerKey(next), now[:], formerAAD)...))
}

// formerKeys returns the keys that the vault had before it was to get kek.
func (u *folders) formerKeys(dir string, kek [32]byte) ([][32]byte, error) {
	raw, err := u.readFormer(dir)
	return earlier(raw, kek), err
}

func earlier(raw []byte, kek [32]byte) (out [][32]byte) {
	known := [][32]byte{kek}
	for at := 0; at < len(known) && at <= maxEntries; at++ {
		key := formerKey(known[at])
		for i := 0; i+entrySize <= len(raw) && i < maxEntries*entrySize; i += entrySize {
			if k, err := identity.Open(key, raw[i:i+entrySize], formerAAD); err == nil && len(k) == 32 {
				known = append(known, [32]byte(k))
			}
		}
	}
	return known[1:]
}
