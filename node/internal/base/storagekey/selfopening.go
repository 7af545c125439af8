package storagekey

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"

	"golang.org/x/sys/unix"

	"outrider/node/internal/base/layout"
	"outrider/store/keep"
)

// A directory that opens by itself has its key in plain in unlock/open. That is no lock, but an
// erase then has only this one file to destroy, and a lock can be added without copying the data.
// The folder decides: while it exists, the method is None, whatever slots lie beside it.

func openDir(dir string) string { return filepath.Join(layout.Path(dir, layout.Unlock), "open") }

// unusedDir holds a plain key just before it becomes openDir, and just after it has ceased to be.
func unusedDir(dir string) string { return openDir(dir) + ".unused" }

const openKeyName = "key"

// OpenerVariable is set in the environment by an installed program that can open such a directory. After an
// update over the mesh the installed program may be older than the node, and it is what runs at the next boot.
const OpenerVariable = "OUTRIDER_OPENS_STORAGE"

func opensByItself(dir string) bool {
	_, err := os.Lstat(openDir(dir))
	return err == nil
}

func checkKey(key []byte) error {
	if len(key) != keySize {
		return errors.New("not a storage key")
	}
	return nil
}

// Encrypted reports whether the kernel encrypts the data of dir, with or without a lock.
func Encrypted(dir string) bool { return layout.HasLock(dir) && Supported(dir) == nil }

// Create makes the new directory root an encrypted data directory without a node. With the zero
// Holder it opens by itself, and there is no recovery phrase. If the error wraps ErrUnsupported,
// root is left as an empty plain directory.
func Create(ctx context.Context, root string, h Holder) (phrase string, err error) {
	if err := os.Mkdir(root, 0o700); err != nil {
		return "", err
	}
	if Supported(root) != nil { // also if the system encrypts it already
		return "", ErrUnsupported
	}
	return encrypt(ctx, root, h)
}

// Discard removes a directory that Create has made, and first destroys its key.
func Discard(root string) error {
	err := wipeTree(filepath.Join(root, layout.Unlock))
	if id, notEncrypted := keyOf(filepath.Join(root, layout.Encrypted)); notEncrypted == nil {
		_ = removeKey(root, id) // at the latest, the kernel forgets it at the next boot
	}
	return errors.Join(err, os.RemoveAll(root))
}

// openByItself gives the kernel the key in unlock/open.
func openByItself(dir string) error {
	key, _, err := keep.Look(filepath.Join(openDir(dir), openKeyName), checkKey)
	if err != nil {
		return err
	}
	defer clear(key)
	return asOwner(layout.Root(dir), func() error { return install(dir, key) })
}

// asOwner runs f with the file system identity of the owner of dir, if the caller is root. The kernel
// keeps a key until each account that added it has removed it, and the node's service must be
// able to erase itself.
func asOwner(dir string, f func() error) error {
	var owned unix.Stat_t
	if os.Geteuid() != 0 || unix.Stat(dir, &owned) != nil {
		return f()
	}
	runtime.LockOSThread() // that identity belongs to the thread
	defer runtime.UnlockOSThread()
	_ = unix.Setfsuid(int(owned.Uid)) // setfsuid(2) reports no errors
	defer unix.Setfsuid(0)
	return f()
}

// removeLock stores key in plain, and erases the slots. It returns the device that held the key,
// which the caller erases.
func removeLock(dir string, key []byte) (former device, err error) {
	err = withSlotsLocked(dir, func() error {
		if opensByItself(dir) {
			return nil
		}
		if err := writeOpenKey(dir, key); err != nil {
			return errors.Join(err, wipeTree(unusedDir(dir)))
		}
		afterStep()
		old, _ := readSlots(dir) // a new directory has none
		former = old.Device
		return errors.Join(keep.Erase(slotsPath(dir), nil), keep.Wipe(PageFile(dir)))
	})
	return former, err
}

func writeOpenKey(dir string, key []byte) error {
	if err := errors.Join(wipeTree(unusedDir(dir)), os.Mkdir(unusedDir(dir), 0o700)); err != nil {
		return err
	}
	if err := keep.Write(filepath.Join(unusedDir(dir), openKeyName), key); err != nil {
		return err
	}
	afterStep()
	return keep.Rename(unusedDir(dir), openDir(dir))
}

// retireOpenKey commits a new lock, whose slots are durable. finishOpenKey then wipes the plain key.
func retireOpenKey(dir string) error {
	if !opensByItself(dir) {
		return nil
	}
	afterStep()
	if err := wipeTree(unusedDir(dir)); err != nil {
		return err
	}
	return keep.Rename(openDir(dir), unusedDir(dir))
}

// finishOpenKey wipes a plain key that is not in use, and repairs one that is.
func finishOpenKey(dir string) error {
	return withSlotsLocked(dir, func() error {
		if opensByItself(dir) {
			if _, _, err := keep.Read(filepath.Join(openDir(dir), openKeyName), checkKey, nil); err != nil {
				return fmt.Errorf("cannot read the storage key: %w", err)
			}
		}
		return wipeTree(unusedDir(dir))
	})
}
