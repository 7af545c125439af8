package storagekey

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"outrider/node/internal/base/layout"
	"outrider/store/keep"
)

// stateStub replaces the state file in the root. It is the CBOR map {1: 2}, a state of version 2.
// Earlier releases therefore refuse the directory, and systemd's units still see a node in it.
var stateStub = []byte{0xa1, 0x01, 0x02}

// plaintextList returns the path of the file that lists the root's entries that were copied and
// are still to be wiped, with NUL between them.
func plaintextList(root string) string { return filepath.Join(root, layout.Unlock, "plaintext") }

// encrypt copies the node into a new encrypted directory, commits by renaming that, and wipes
// the originals.
func encrypt(ctx context.Context, root string, h Holder) (phrase string, err error) {
	if _, err := os.Lstat(filepath.Join(root, layout.Encrypted)); err == nil {
		return "", fmt.Errorf("%s exists already; move it out of the data directory", filepath.Join(root, layout.Encrypted))
	}
	if err := discardAttempt(root); err != nil {
		return "", err
	}
	phrase, err = prepare(ctx, root, h)
	if err != nil {
		return "", errors.Join(err, discardAttempt(root))
	}
	afterStep()
	if err := keep.Rename(filepath.Join(root, layout.Encrypting), filepath.Join(root, layout.Encrypted)); err != nil {
		return "", err
	}
	afterStep()
	return phrase, Finish(root)
}

// discardAttempt removes what encrypt has written before its commit.
func discardAttempt(root string) error {
	staging := filepath.Join(root, layout.Encrypting)
	if _, err := os.Lstat(staging); err != nil {
		return nil
	}
	_ = DeviceEraser(root)() // its secret opens nothing
	if id, err := keyOf(staging); err == nil {
		_ = removeKey(root, id) // nor does this key
	}
	if err := wipeTree(filepath.Join(root, layout.Unlock)); err != nil {
		return err
	}
	return os.RemoveAll(staging)
}

// prepare makes the encrypted copy and its slots durable. It changes none of the node's files.
func prepare(ctx context.Context, root string, h Holder) (phrase string, err error) {
	names, err := entriesToEncrypt(root)
	if err != nil {
		return "", err
	}
	key := make([]byte, keySize)
	rand.Read(key) // never fails: crypto/rand
	defer clear(key)
	staging := filepath.Join(root, layout.Encrypting)
	if err := makeEncryptedDir(staging, key); err != nil {
		return "", err
	}
	if err := os.MkdirAll(filepath.Join(root, layout.Unlock), 0o700); err != nil {
		return "", err
	}
	phrase, _, err = replaceSlots(ctx, root, key, h)
	if err != nil {
		return "", err
	}
	for _, name := range names {
		if err := copyTree(ctx, root, staging, name); err != nil {
			return "", err
		}
		afterStep()
	}
	return phrase, errors.Join(
		keep.Write(filepath.Join(staging, layout.KeyCopy), key),
		keep.Replace(plaintextList(root), []byte(strings.Join(names, "\x00"))),
		syncFileSystem(root))
}

// isPlaintext reports whether an entry of the root belongs in the encrypted directory.
func isPlaintext(name string) bool {
	return filepath.Base(name) == name && !layout.Outside(name) &&
		!slices.Contains([]string{".", "..", "/", "lost+found", layout.Encrypted}, name)
}

func entriesToEncrypt(root string) (names []string, err error) {
	entries, err := os.ReadDir(root)
	for _, e := range entries {
		if isPlaintext(e.Name()) {
			names = append(names, e.Name())
		}
	}
	return names, err
}

func makeEncryptedDir(dir string, key []byte) error {
	if err := errors.Join(os.Mkdir(dir, 0o750), os.Chmod(dir, 0o750)); err != nil { // whatever the umask
		return err
	}
	id, err := addKey(dir, key)
	if err != nil {
		return err
	}
	return setPolicy(dir, id)
}

// Finish completes or undoes a Set that was interrupted: it wipes the originals if the lock was
// committed, and otherwise removes the copy. It needs no key. The caller holds the data
// directory's process lock, unless dir has a storage lock.
func Finish(dir string) error {
	root := layout.Root(dir)
	if !layout.HasLock(root) {
		return discardAttempt(root)
	}
	return errors.Join(finishOpenKey(root), wipeOriginals(root))
}

func wipeOriginals(root string) error {
	list, err := os.ReadFile(plaintextList(root))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	if err := keep.SyncDir(root); err != nil { // the commit, if its process was killed
		return err
	}
	if err := keep.Supersede(filepath.Join(root, "state"), stateStub, nil); err != nil {
		return err
	}
	for name := range strings.SplitSeq(string(list), "\x00") {
		if isPlaintext(name) && name != "state" && name != "state"+keep.Ext {
			afterStep()
			err = errors.Join(err, wipeTree(filepath.Join(root, name)))
		}
	}
	if err := errors.Join(err, keep.SyncDir(root)); err != nil {
		return err
	}
	return keep.Wipe(plaintextList(root))
}
