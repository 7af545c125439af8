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

// Names of the entries in a user's directory.
const (
	Keystore = "keystore"
	Recovery = "recovery"
	Vault    = "vault"
	former   = "former"
)

// folders manages the key files in the directories of hosted users:
//
//	keystore  the user's keys, including the vault key, encrypted with the password
//	recovery  the same, encrypted with the recovery phrase, if there is one
//	vault/    the secrets that decrypt the user's messages, encrypted with the vault key
//	former    during a password change, the old vault key encrypted with the new one
//
// A password change also changes the vault key, so that an old copy of the keystore and the old
// password no longer decrypt the vault. The methods are safe for concurrent use.
type folders struct {
	shelf *keep.Shelf // the quarantine for corrupt files
	// updateClients gives a new vault key to the clients (TAK certificates, API tokens) that
	// unlock the user of directory dir without the password. It may be nil.
	updateClients func(dir string, kek [32]byte) error

	mu   sync.Mutex              // held while a vault is opened or rekeyed
	open map[string]*vault.Vault // by user directory

	// files is held while a keystore or recovery copy is read, replaced or erased. During a
	// write, a file and its redundant copy briefly differ, and a concurrent login would
	// "repair" that by restoring the old keys.
	files sync.Mutex
}

// newFolders returns a folders that quarantines corrupt files on shelf, which may be nil.
func newFolders(shelf *keep.Shelf) *folders {
	return &folders{shelf: shelf, open: make(map[string]*vault.Vault)}
}

// An OpenVault is a user's open vault. It is tracked until Close, so that a password change can
// rekey it.
type OpenVault struct {
	*vault.Vault
	owner *folders
	dir   string
}

// Close closes the vault and erases its keys from memory.
func (v OpenVault) Close() error {
	v.owner.mu.Lock()
	defer v.owner.mu.Unlock()
	delete(v.owner.open, v.dir)
	return v.Vault.Close()
}

// Open opens the vault in a user's directory with the vault key kek, creating it if necessary.
// It completes a password change that a crash interrupted. The error wraps vault.ErrWrongKey if
// kek predates a password change.
func (u *folders) Open(dir string, kek [32]byte) (OpenVault, error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	v, err := u.unlock(dir, kek)
	if err != nil {
		return OpenVault{}, err
	}
	u.open[dir] = v
	if u.updateClients != nil && keep.Exists(filepath.Join(dir, former)) { // an interrupted change may not have reached the clients
		_ = u.updateClients(dir, kek) // the next login tries again
	}
	return OpenVault{v, u, dir}, nil
}

// finishRekey completes a change of the vault key: it gives the new key to the clients, and
// then erases the old one.
func (u *folders) finishRekey(dir string, kek [32]byte) error {
	if u.updateClients != nil {
		if err := u.updateClients(dir, kek); err != nil {
			return err
		}
	}
	return keep.Erase(filepath.Join(dir, former), nil)
}

// unlock opens or creates the vault. If the vault is still encrypted with an earlier key,
// unlock re-encrypts it with kek. The caller holds mu.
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
		if v.Rekey(kek) == nil { // on failure, such as a full disk, the next login tries again
			_ = u.finishRekey(dir, kek)
		}
		return v, nil
	}
	return nil, fmt.Errorf("home: the keystore was restored from before a password change, but the vault was not: restore both: %w", err)
}

// ErrLater means that the new password is in effect, but the vault keeps its old key until the
// next login.
var ErrLater = errors.New("home: the vault gets its new key at the next login")

// Lock changes a password: it encrypts a user's keys with the new password, and the vault with
// a new key. Writing the keystore commits the change, and a crash at any point loses neither
// keys nor secrets. Files with the old keys are overwritten. The caller has decrypted the given
// keys from the old keystore or recovery copy.
func (u *folders) Lock(ctx context.Context, dir string, user identity.UserID, keys chat.Keys, password []byte, cost kdf.Params) error {
	next := keys
	rand.Read(next.KEK[:])
	sealed, err := chat.SealKeys(ctx, user, password, next, cost)
	if err != nil {
		return err
	}
	return u.replace(dir, user, keys.KEK, next, sealed)
}

// replace changes the vault key from currentKEK to nextKeys.KEK, and installs sealedKeys, the
// encrypted form of nextKeys, as the keystore. The order of the steps makes it crash-safe. The
// file "former" is written first, so that the current vault key can always be recovered with
// the new one. The recovery copy and the keystore follow; from then on a login yields only the
// new vault key. The vault is rekeyed last.
func (u *folders) replace(dir string, user identity.UserID, currentKEK [32]byte, nextKeys chat.Keys, sealedKeys []byte) error {
	if err := u.addFormer(dir, nextKeys.KEK, currentKEK); err != nil {
		return fmt.Errorf("home: change password: %w", err)
	}
	if err := u.relockRecovery(dir, user, nextKeys); err != nil {
		return fmt.Errorf("home: change password: %w", err)
	}
	if err := u.Save(dir, Keystore, sealedKeys); err != nil {
		return fmt.Errorf("home: change password: %w", err)
	}
	if err := u.rekey(dir, nextKeys.KEK); err != nil {
		return fmt.Errorf("%w: %w", ErrLater, err)
	}
	return nil
}

// LockAside is like Lock, for a directory that holds a user's replaced keys together with their
// vault. It does nothing unless oldPassword decrypts those keys. If their vault is unreadable,
// it erases the keys instead.
func (u *folders) LockAside(ctx context.Context, dir string, user identity.UserID, oldPassword, password []byte, cost kdf.Params) error {
	if vault.Ruined(filepath.Join(dir, Vault), vault.Options{}) {
		return u.Bare(dir)
	}
	sealed, err := u.Read(dir, Keystore, kdf.Check)
	if len(oldPassword) == 0 || errors.Is(err, fs.ErrNotExist) || errors.Is(err, keep.ErrDamaged) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("home: change password: %w", err)
	}
	keys, err := chat.OpenKeys(ctx, user, oldPassword, sealed)
	if errors.Is(err, chat.ErrPassword) {
		return nil
	}
	if err == nil {
		err = u.Lock(ctx, dir, user, keys, password, cost)
	}
	return err
}

// Bare overwrites and removes the keystore and recovery copy in dir, and leaves the vault.
func (u *folders) Bare(dir string) error {
	return errors.Join(u.Erase(dir, Keystore), u.Erase(dir, Recovery))
}

// Read reads the Keystore or Recovery file in a user's directory, as keep.Read does.
func (u *folders) Read(dir, name string, check func([]byte) error) ([]byte, error) {
	u.files.Lock()
	defer u.files.Unlock()
	sealed, _, err := keep.Read(filepath.Join(dir, name), check, u.shelf)
	return sealed, err
}

// Save replaces the Keystore or Recovery file and overwrites the old one, as keep.Supersede does.
func (u *folders) Save(dir, name string, sealed []byte) error {
	u.files.Lock()
	defer u.files.Unlock()
	return keep.Supersede(filepath.Join(dir, name), sealed, u.shelf)
}

// Erase overwrites and removes the Keystore or Recovery file, as keep.Erase does.
func (u *folders) Erase(dir, name string) error {
	u.files.Lock()
	defer u.files.Unlock()
	return keep.Erase(filepath.Join(dir, name), u.shelf)
}

// Finish overwrites the old key files that an interrupted Save left behind.
func (u *folders) Finish(dir string) error {
	u.files.Lock()
	defer u.files.Unlock()
	return errors.Join(keep.Finish(filepath.Join(dir, Keystore)), keep.Finish(filepath.Join(dir, Recovery)))
}

// relockRecovery rewrites the recovery copy, if there is one, with the new vault key.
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

// rekey re-encrypts the vault with kek, the key that the keystore now holds.
func (u *folders) rekey(dir string, kek [32]byte) error {
	u.mu.Lock()
	defer u.mu.Unlock()
	if v := u.open[dir]; v != nil {
		if err := v.Rekey(kek); err != nil {
			return err
		}
		return u.finishRekey(dir, kek)
	}
	v, err := vault.Options{Salvage: true, Shelf: u.shelf}.Open(filepath.Join(dir, Vault), kek)
	switch {
	case errors.Is(err, vault.ErrNotFound): // the user has never logged in
		return u.finishRekey(dir, kek)
	case errors.Is(err, vault.ErrWrongKey):
		v, err = u.unlock(dir, kek)
	}
	if err != nil {
		return err
	}
	return v.Close()
}

// The file "former" is a list of fixed-size entries, each a vault key encrypted with its
// successor. It has several entries if a password change was interrupted and started again. An
// old key reveals no later one.
const (
	entrySize  = 12 + 32 + 16 // nonce, key and authentication tag
	maxEntries = 64
)

var formerAAD = append(identity.LabelKeystoreVault.Prefix(), "former key"...)

// formerKey derives, from a vault key, the key that encrypts that vault key's predecessor.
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

// addFormer encrypts the vault key currentKEK with its successor nextKEK, and appends the
// result to the file "former".
func (u *folders) addFormer(dir string, nextKEK, currentKEK [32]byte) error {
	raw, err := u.readFormer(dir)
	if err != nil && !errors.Is(err, keep.ErrDamaged) { // corrupt entries are not needed: the vault is encrypted with currentKEK
		return err
	}
	raw = raw[:len(raw)/entrySize*entrySize]
	raw = raw[max(0, len(raw)-(maxEntries-1)*entrySize):]
	return keep.Write(filepath.Join(dir, former), append(raw, identity.Seal(formerKey(nextKEK), currentKEK[:], formerAAD)...))
}

// formerKeys returns the vault keys that preceded kek.
func (u *folders) formerKeys(dir string, kek [32]byte) ([][32]byte, error) {
	raw, err := u.readFormer(dir)
	return decryptFormerKeys(raw, kek), err
}

// decryptFormerKeys follows the chain of entries in raw backwards from kek, and returns every
// key that it reaches.
func decryptFormerKeys(raw []byte, kek [32]byte) (out [][32]byte) {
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
