package storagekey

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"unsafe"

	"golang.org/x/sys/unix"

	"outrider/node/internal/base/layout"
)

// This file uses the kernel's file system encryption with version 2 policies, which need no
// privilege. See Documentation/filesystems/fscrypt.rst in Linux.

// keySize is the length of the storage key, an fscrypt master key.
const keySize = 64

// A keyID is the kernel's name for a key, a hash of it.
type keyID = [unix.FSCRYPT_KEY_IDENTIFIER_SIZE]byte

func ioctl(dir string, request uintptr, arg unsafe.Pointer) error {
	f, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer f.Close()
	switch _, _, errno := unix.Syscall(unix.SYS_IOCTL, f.Fd(), request, uintptr(arg)); errno {
	case 0:
		return nil
	case unix.EOPNOTSUPP, unix.ENOTTY:
		return ErrUnsupported
	default:
		return &fs.PathError{Op: "fscrypt", Path: dir, Err: errno}
	}
}

func specifier(id keyID) unix.FscryptKeySpecifier {
	s := unix.FscryptKeySpecifier{Type: unix.FSCRYPT_KEY_SPEC_TYPE_IDENTIFIER}
	copy(s.U[:], id[:])
	return s
}

// addKey gives a key to the file system of dir, until removeKey or the unmount.
func addKey(dir string, key []byte) (keyID, error) {
	var arg struct {
		unix.FscryptAddKeyArg
		raw [keySize]byte
	}
	defer clear(arg.raw[:])
	arg.Key_spec = specifier(keyID{})
	arg.Raw_size = keySize
	copy(arg.raw[:], key)
	err := ioctl(dir, unix.FS_IOC_ADD_ENCRYPTION_KEY, unsafe.Pointer(&arg))
	return keyID(arg.Key_spec.U[:]), err
}

// removeKey makes the kernel forget a key and the plaintext that it has cached.
func removeKey(dir string, id keyID) error {
	arg := unix.FscryptRemoveKeyArg{Key_spec: specifier(id)}
	err := ioctl(dir, unix.FS_IOC_REMOVE_ENCRYPTION_KEY_ALL_USERS, unsafe.Pointer(&arg))
	if errors.Is(err, fs.ErrPermission) {
		err = ioctl(dir, unix.FS_IOC_REMOVE_ENCRYPTION_KEY, unsafe.Pointer(&arg))
	}
	switch {
	case keyStatus(dir, id) == unix.FSCRYPT_KEY_STATUS_ABSENT:
		return nil
	case err != nil:
		return err
	}
	return errors.New("the storage key is still in use: end the programs that have the node's files open and try again, or switch the machine off")
}

// keyStatus returns one of unix.FSCRYPT_KEY_STATUS_*, or 0 if the kernel cannot be asked.
func keyStatus(dir string, id keyID) uint32 {
	arg := unix.FscryptGetKeyStatusArg{Key_spec: specifier(id)}
	if ioctl(dir, unix.FS_IOC_GET_ENCRYPTION_KEY_STATUS, unsafe.Pointer(&arg)) != nil {
		return 0
	}
	return arg.Status
}

// setPolicy has the kernel encrypt everything that is created below the empty directory dir.
func setPolicy(dir string, id keyID) error {
	policy := unix.FscryptPolicyV2{
		Version: unix.FSCRYPT_POLICY_V2, Flags: unix.FSCRYPT_POLICY_FLAGS_PAD_32, Master_key_identifier: id,
		Contents_encryption_mode: unix.FSCRYPT_MODE_AES_256_XTS, Filenames_encryption_mode: unix.FSCRYPT_MODE_AES_256_CTS,
	}
	return ioctl(dir, unix.FS_IOC_SET_ENCRYPTION_POLICY, unsafe.Pointer(&policy))
}

// keyOf returns the key that encrypts dir. The error wraps unix.ENODATA if there is none.
func keyOf(dir string) (keyID, error) {
	var arg struct {
		size   uint64
		policy unix.FscryptPolicyV2
	}
	arg.size = uint64(unsafe.Sizeof(arg.policy))
	err := ioctl(dir, unix.FS_IOC_GET_ENCRYPTION_POLICY_EX, unsafe.Pointer(&arg))
	return arg.policy.Master_key_identifier, err
}

// Supported returns nil if dir has a storage lock or can get one.
func Supported(dir string) error {
	_, err := keyOf(layout.Data(dir))
	switch hasLock := layout.HasLock(dir); {
	case hasLock && (errors.Is(err, unix.ENODATA) || errors.Is(err, ErrUnsupported)):
		return errors.New("this is an unencrypted copy of a data directory that had a lock; make a backup, restore it into a new directory, and lock that")
	case errors.Is(err, unix.ENODATA):
		return nil
	case err == nil && !hasLock:
		return fmt.Errorf("%s is already encrypted with a key of the system; move the node to a directory that is not", dir)
	}
	return err
}

// Locked reports whether dir is encrypted with a key that the kernel lacks. If dir opens by itself,
// Locked first gives the kernel that key, so no caller has to.
func Locked(dir string) bool {
	if !layout.HasLock(dir) {
		return false
	}
	id, err := keyOf(layout.Data(dir))
	if err != nil || keyStatus(layout.Root(dir), id) == unix.FSCRYPT_KEY_STATUS_PRESENT {
		return false
	}
	return openByItself(dir) != nil
}

// PartlyOpen reports whether a Close of dir has failed because files were open. Those stay readable,
// even after their use has ended, until the next Close. Locked is true meanwhile, since no node can start.
func PartlyOpen(dir string) bool {
	id, err := keyOf(layout.Data(dir))
	return err == nil && keyStatus(layout.Root(dir), id) == unix.FSCRYPT_KEY_STATUS_INCOMPLETELY_REMOVED
}

// Unlocked reports whether dir has a storage lock whose key the kernel has.
func Unlocked(dir string) bool {
	id, err := keyOf(layout.Data(dir))
	return err == nil && keyStatus(layout.Root(dir), id) == unix.FSCRYPT_KEY_STATUS_PRESENT
}

// Close takes the storage key from the kernel, as switching the machine off does. It does
// nothing if dir is not encrypted.
func Close(dir string) error {
	if !Encrypted(dir) {
		return nil
	}
	id, err := keyOf(layout.Data(dir))
	if err != nil {
		return err
	}
	return removeKey(layout.Root(dir), id)
}
