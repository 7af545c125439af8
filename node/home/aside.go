package home

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"

	"outrider/mesh/identity"
	"outrider/mesh/identity/kdf"
	"outrider/node/chat"
	"outrider/store/keep"
)

// When a user's keys are replaced, the old keystore (the password-encrypted keys) and its vault
// (the secrets that decrypt messages) are "set aside": moved, still encrypted, to the directory
// aside-N. N numbers the user's replacements. It is a counter in the state file, and saving it
// commits the replacement. The new keystore is written beforehand as next-N. Afterwards
// finishReplacement moves the files into place, also after a crash.

func (a *Accounts) nextKeystore(id identity.UserID, replacement uint32) string {
	return filepath.Join(a.folder(id), "next-"+strconv.FormatUint(uint64(replacement), 10))
}

func (a *Accounts) asideDir(id identity.UserID, replacement uint32) string {
	return filepath.Join(a.folder(id), "aside-"+strconv.FormatUint(uint64(replacement), 10))
}

// writeNextKeystore writes a user's next keystore. It takes effect once the counter in the
// state file reaches the given replacement number.
func (a *Accounts) writeNextKeystore(id identity.UserID, replacement uint32, sealed []byte) error {
	return writeRedundant(a.nextKeystore(id, replacement), sealed)
}

// renewVault sets an unreadable vault aside, and keeps the user's keystore and recovery copy
// (the keys encrypted with the recovery phrase) in use. Setting aside leaves copies of those
// two files beside the old vault. renewVault erases the copies, because no key can open that
// vault any more.
func (a *Accounts) renewVault(id identity.UserID) error {
	sealed, err := a.readKeystore(id)
	if err != nil {
		return err
	}
	replacement, err := a.state.countReplacement(id, func(replacement uint32) error { return a.writeNextKeystore(id, replacement, sealed) })
	if err != nil {
		return err
	}
	sheet := filepath.Join(a.folder(id), Recovery)
	recovery, _, lookErr := keep.Look(sheet, nil)
	if err := a.finishReplacement(id); err != nil {
		return err
	}
	if lookErr == nil { // the recovery phrase stays valid
		if err := writeRedundant(sheet, recovery); err != nil {
			return err
		}
	}
	return a.folders.Bare(a.asideDir(id, replacement))
}

// finishReplacement completes a committed key replacement: it moves the old keystore, recovery
// copy and vault aside, and installs the new keystore. It is idempotent, so it can be repeated
// after a crash.
func (a *Accounts) finishReplacement(id identity.UserID) error {
	replacement := a.replacementCount(id)
	next := a.nextKeystore(id, replacement)
	if replacement == 0 || !keep.Exists(next) {
		return nil
	}
	if err := a.setFilesAside(id, replacement, next); err != nil {
		return fmt.Errorf("home: set old keys aside: %w", err)
	}
	return nil
}

// setFilesAside does the work of finishReplacement. next is the path of the new keystore.
func (a *Accounts) setFilesAside(id identity.UserID, replacement uint32, next string) error {
	dir := a.asideDir(id, replacement)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	for _, name := range []string{Keystore, Recovery, Vault} {
		if err := moveOnce(filepath.Join(a.folder(id), name), filepath.Join(dir, name)); err != nil {
			return err
		}
	}
	if err := keep.SyncDir(dir); err != nil {
		return err
	}
	sealed, _, err := keep.Read(next, kdf.Check, a.shelf)
	if err != nil {
		return err
	}
	if err := keep.Write(filepath.Join(a.folder(id), Keystore), sealed); err != nil {
		return err
	}
	return errors.Join(keep.Erase(next, a.shelf), keep.SyncDir(a.folder(id)))
}

// moveOnce moves a directory, or a file and its redundant copy, unless the destination exists
// already.
func moveOnce(from, to string) error {
	if _, err := os.Lstat(to); err == nil {
		return nil
	}
	for _, ext := range []string{keep.Ext, ""} {
		if err := os.Rename(from+ext, to+ext); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// Outgrown implements chat.Outgrown. It reports whether the store still has to set aside the
// messages that belong to a user's replaced keys. If so, it returns the replacement's number,
// and a function to call once the messages have been moved. Otherwise it returns 0.
func (a *Accounts) Outgrown(id identity.UserID) (uint32, func() error, error) {
	replacement := a.replacementCount(id)
	if replacement == 0 {
		return 0, nil, nil
	}
	mark := filepath.Join(a.asideDir(id, replacement), "moved")
	switch _, err := os.Stat(mark); {
	case err == nil:
		return 0, nil, nil
	case !errors.Is(err, fs.ErrNotExist):
		return 0, nil, fmt.Errorf("home: set old content aside: %w", err)
	}
	return replacement, func() error { return writeError(mark, keep.Replace(mark, nil)) }, nil
}

// Aside returns the substitute user IDs under which the store keeps messages that were set
// aside, one ID for each replacement of a user's keys.
func (a *Accounts) Aside() (out []identity.UserID) {
	for _, u := range a.state.hostedUsers() {
		for n := range u.Aside {
			out = append(out, chat.AsideID(u.ID, n+1))
		}
	}
	return out
}
