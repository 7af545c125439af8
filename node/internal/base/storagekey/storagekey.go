// Package storagekey manages the one key that encrypts a data directory. The kernel does the
// encrypting, so no other code has to take part. Start with [Set], [Locked] and the Unlock
// functions, each of which takes the root of a data directory or its data (see package layout).
// DESIGN.md has the formats.
//
// Invariants:
//
//   - With a lock, the key exists outside the encrypted directory only in slots, each encrypted with
//     one secret. A directory that opens by itself (see [Create]) has no lock.
//   - After a power cut during Set, the directory opens either as before or with the new secrets.
//   - Once unlocked, a directory stays so until [Close] or the machine's next start. A restart of
//     the node, as in an update, therefore needs nobody.
package storagekey

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"outrider/mesh/identity"
	"outrider/mesh/identity/kdf"
	"outrider/node/internal/base/layout"
	"outrider/offline/deeplink"
	"outrider/store/keep"
)

// The results of Method.
const (
	None       = "none"
	Passphrase = "passphrase"
	USB        = "usb"
	TPM        = "tpm"
	Unknown    = "unknown" // the slots are damaged, or this account may not read them
)

var (
	// ErrUnsupported means that the file system or the kernel cannot encrypt directories.
	ErrUnsupported = errors.New("the file system of the data directory has no encryption; on ext4, turn it on with `tune2fs -O encrypt DEVICE`")
	// ErrLocked means that the node's data cannot be read until it is unlocked.
	ErrLocked = errors.New("this node's storage is locked")
	// ErrWrong means that a secret opens no slot.
	ErrWrong = errors.New("that does not unlock this node")
	// ErrDuress means that the duress passphrase was given. The caller erases the node, and
	// answers as for ErrWrong.
	ErrDuress = fmt.Errorf("%w", ErrWrong)
)

// Method returns what holds the storage key of dir.
func Method(dir string) string {
	if !Encrypted(dir) || opensByItself(dir) {
		return None
	}
	switch s, err := readSlots(dir); {
	case err != nil:
		return Unknown
	case s.Device.TPM != "":
		return TPM
	case s.Device.Drive != "":
		return USB
	}
	return Passphrase
}

// A Holder says what is to hold the storage key. At most one of Passphrase, Drive and TPM is set.
// With none, the directory opens by itself.
type Holder struct {
	Passphrase []byte
	Duress     []byte // optional, with Passphrase
	Drive      string // the absolute path at which a USB drive is mounted
	TPM        string // a device such as /dev/tpmrm0, or the Unix socket of a software TPM
}

func (h Holder) isNobody() bool { return len(h.Passphrase) == 0 && h.Drive == "" && h.TPM == "" }

// Set gives dir a storage lock, or changes the holder of an unlocked one. It returns a new
// recovery phrase, which replaces the former, or "" for the zero Holder. If it returns both a phrase
// and an error, the change was made but a former copy of some data or secret remains.
//
// Unless dir is encrypted already, the caller must hold its process lock.
func Set(ctx context.Context, dir string, h Holder) (phrase string, err error) {
	if err := Supported(dir); err != nil {
		return "", err
	}
	if !layout.HasLock(dir) {
		return encrypt(ctx, dir, h)
	}
	key, err := keyCopy(dir)
	if err != nil {
		return "", err
	}
	phrase, former, err := replaceSlots(ctx, dir, key, h)
	if err != nil {
		return "", err
	}
	return phrase, errors.Join(former.erase(), Finish(dir))
}

// keyCopy returns the storage key of an unlocked directory, verified by the kernel.
func keyCopy(dir string) ([]byte, error) {
	if Locked(dir) {
		return nil, ErrLocked
	}
	key, _, err := keep.Look(layout.Path(dir, layout.KeyCopy), nil)
	if err != nil {
		return nil, fmt.Errorf("%w; restart the machine and unlock the node, which repairs that file", err)
	}
	return key, install(dir, key)
}

// install gives key to the kernel if it is the directory's.
func install(dir string, key []byte) error {
	want, err := keyOf(layout.Data(dir))
	if err != nil {
		return err
	}
	got, err := addKey(layout.Root(dir), key)
	if err == nil && got != want {
		return errors.New("the storage key is that of another data directory; restore a backup")
	}
	return err
}

// unlock installs the key from a slot, and repairs damaged copies of the key and the slots.
func unlock(dir string, key []byte) error {
	defer clear(key)
	if err := install(dir, key); err != nil {
		return err
	}
	_ = withSlotsLocked(dir, func() error { // a full disk must not keep the node locked
		path := layout.Path(dir, layout.KeyCopy)
		if _, _, err := keep.Read(path, nil, nil); err != nil {
			return keep.Write(path, key)
		}
		_, _, err := keep.Read(slotsPath(dir), checkSlots, nil)
		return errors.Join(err, keep.Finish(slotsPath(dir)))
	})
	return nil
}

// UnlockPassphrase unlocks dir, or returns ErrWrong or ErrDuress after the same amount of work.
// It allows for the changes that keyboards make: see formsOf.
func UnlockPassphrase(ctx context.Context, dir string, passphrase []byte) error {
	s, err := readSlots(dir)
	if err != nil {
		return err
	}
	result := ErrWrong
	for _, form := range formsOf(passphrase) {
		key, err := kdf.Unlock(ctx, form, s.Passphrase, slotAAD)
		switch {
		case result == ErrDuress:
			clear(key)
		case err == nil:
			return unlock(dir, key)
		case !errors.Is(err, kdf.ErrPassword):
			return err
		}
		switch _, err := kdf.Unlock(ctx, form, s.Duress, duressAAD); {
		case err == nil:
			result = ErrDuress
		case !errors.Is(err, kdf.ErrPassword) && result != ErrDuress:
			return err
		}
	}
	return result
}

// UnlockWords unlocks dir with a recovery phrase, an admin's answer or the content of a USB key.
func UnlockWords(dir, words string) error {
	secret, err := deeplink.ReadSheet(words)
	if err != nil {
		return err
	}
	return unlockSecret(dir, secret)
}

// Check returns an error that wraps ErrWrong unless secret is the passphrase of dir, or words that
// UnlockWords accepts.
func Check(ctx context.Context, dir, secret string) error {
	if words, err := deeplink.ReadSheet(secret); err == nil && unlockSecret(dir, words) == nil {
		return nil
	}
	if strings.Contains(secret, "\x00") { // kdf.AnyOf would make several guesses of one
		return ErrWrong
	}
	return UnlockPassphrase(ctx, dir, []byte(secret))
}

// UnlockDevice unlocks dir with its TPM, or with its USB key if that is mounted where it was
// when it was made.
func UnlockDevice(dir string) error {
	s, err := readSlots(dir)
	if err != nil {
		return err
	}
	secret, err := s.Device.read()
	if err != nil {
		return err
	}
	return unlockSecret(dir, secret)
}

func unlockSecret(dir string, secret [32]byte) error {
	s, err := readSlots(dir)
	if err != nil {
		return err
	}
	for _, slot := range [][]byte{s.ByDevice, s.Recovery} {
		if key, err := identity.Open(secret, slot, slotAAD); err == nil {
			return unlock(dir, key)
		}
	}
	key, err := identity.Open(secret, s.Escrow.Slot, slotAAD)
	if err != nil {
		return ErrWrong
	}
	if err := unlock(dir, key); err != nil {
		return err
	}
	// The answer may have been overheard, so the running node replaces it. Until then it stays
	// valid, in case power fails again.
	_ = changeSlots(dir, func(s *slots) { s.Escrow.Digest = nil }) // a full disk must not keep the node locked
	return nil
}

// DeviceEraser returns a function that erases the secret in the TPM or on the USB key of dir.
// The function works after the slots are gone.
func DeviceEraser(dir string) func() error {
	s, _ := readSlots(dir) // without slots, no device is known
	return s.Device.erase
}

// TPMOf returns the path of the TPM that holds the key of dir, or "".
func TPMOf(dir string) string {
	s, _ := readSlots(dir)
	return s.Device.TPM
}

// PageFile returns the path of the file that holds the locked page's certificates.
func PageFile(dir string) string { return filepath.Join(layout.Path(dir, layout.Unlock), "page") }

func newSecret() (secret [32]byte) {
	rand.Read(secret[:]) // never fails: crypto/rand
	return secret
}

// afterStep is called between the writes of Set. Tests cut the power there.
var afterStep = func() {}
