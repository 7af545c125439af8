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

// When a user's keys are replaced, the old keystore and its vault are "set aside": moved, still
// encrypted, to the directory aside-N. N is a counter in the state file, and saving it commits
// the replacement. The new keystore is written beforehand as next-N. Afterwards settle moves
// the files into place, also after a crash.

func (a *Accounts) nextKeystore(id identity.UserID, aside uint32) string {
	return filepath.Join(a.folder(id), "next-"+strconv.FormatUint(uint64(aside), 10))
}

func (a *Accounts) asideDir(id identity.UserID, aside uint32) string {
	return filepath.Join(a.folder(id), "aside-"+strconv.FormatUint(uint64(aside), 10))
}

// prepare writes a user's next keystore, which takes effect once the counter reaches aside.
func (a *Accounts) prepare(id identity.UserID, aside uint32, sealed []byte) error {
	return writeRedundant(a.nextKeystore(id, aside), sealed)
}

// renewVault sets an unreadable vault aside, and keeps the user's keystore and recovery copy in
// use. It erases their copies beside the old vault, which they cannot decrypt anyway.
func (a *Accounts) renewVault(id identity.UserID) error {
	sealed, err := a.readKeystore(id)
	if err != nil {
		return err
	}
	aside, err := a.state.countAside(id, func(aside uint32) error { return a.prepare(id, aside, sealed) })
	if err != nil {
		return err
	}
	sheet := filepath.Join(a.folder(id), Recovery)
	recovery, _, lookErr := keep.Look(sheet, nil)
	if err := a.settle(id); err != nil {
		return err
	}
	if lookErr == nil { // the recovery phrase stays valid
		if err := writeRedundant(sheet, recovery); err != nil {
			return err
		}
	}
	return a.folders.Bare(a.asideDir(id, aside))
}

// settle completes a committed key replacement: it moves the old keystore, recovery copy and
// vault aside, and installs the new keystore. It is idempotent, so it can be repeated after a
// crash.
func (a *Accounts) settle(id identity.UserID) error {
	aside := a.asideOf(id)
	next := a.nextKeystore(id, aside)
	if aside == 0 || !keep.Exists(next) {
		return nil
	}
	if err := a.setFilesAside(id, aside, next); err != nil {
		return fmt.Errorf("home: set old keys aside: %w", err)
	}
	return nil
}

func (a *Accounts) setFilesAside(id identity.UserID, aside uint32, next string) error {
	dir := a.asideDir(id, aside)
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

// moveOnce moves a directory, or a file and its redundant copy, unless to exists already.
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

// Outgrown implements chat.Outgrown. If the user's keys were replaced and the messages stored
// under the old keys have yet to be set aside, it returns the replacement's number, and a
// function that records that they have been. Otherwise it returns 0.
func (a *Accounts) Outgrown(id identity.UserID) (uint32, func() error, error) {
	aside := a.asideOf(id)
	if aside == 0 {
		return 0, nil, nil
	}
	mark := filepath.Join(a.asideDir(id, aside), "moved")
	switch _, err := os.Stat(mark); {
	case err == nil:
		return 0, nil, nil
	case !errors.Is(err, fs.ErrNotExist):
		return 0, nil, fmt.Errorf("home: set old content aside: %w", err)
	}
	return aside, func() error { return writeError(mark, keep.Replace(mark, nil)) }, nil
}

// Aside returns the IDs under which the messages of replaced keys are stored.
func (a *Accounts) Aside() (out []identity.UserID) {
	for _, u := range a.state.hostedUsers() {
		for n := range u.Aside {
			out = append(out, chat.AsideID(u.ID, n+1))
		}
	}
	return out
}
