package keep

import (
	"errors"
	"io/fs"
	"os"

	"golang.org/x/sys/unix"
)

// ErrLocked means that a lock is held by another process, or through another open file.
var ErrLocked = errors.New("in use by another process")

// A LockMode says which lock to take, and whether to wait for it.
type LockMode int

// The lock modes.
const (
	Wait      LockMode = unix.LOCK_EX                // exclusive; waits for the holder
	Try       LockMode = unix.LOCK_EX | unix.LOCK_NB // exclusive; fails with ErrLocked
	TryShared LockMode = unix.LOCK_SH | unix.LOCK_NB // fails only if the holder's lock is exclusive
)

// Lock takes an advisory lock (flock) on an open file or folder. It lasts until the file
// is closed or the process ends. On a file system without locks the error is
// errors.ErrUnsupported.
func Lock(f *os.File, mode LockMode) error {
	for {
		switch err := unix.Flock(int(f.Fd()), int(mode)); {
		case errors.Is(err, unix.EINTR):
		case errors.Is(err, unix.EWOULDBLOCK):
			return ErrLocked
		case unsupported(err):
			return errors.ErrUnsupported
		default:
			return err
		}
	}
}

// OpenLocked opens an existing file or folder and locks it.
func OpenLocked(path string, mode LockMode) (*os.File, error) {
	return openLocked(path, os.O_RDONLY, 0, mode)
}

// CreateLocked opens a lock file, creating it if need be, and locks it.
func CreateLocked(path string, perm fs.FileMode, mode LockMode) (*os.File, error) {
	return openLocked(path, os.O_CREATE|os.O_RDWR, perm, mode)
}

func openLocked(path string, flag int, perm fs.FileMode, mode LockMode) (*os.File, error) {
	f, err := os.OpenFile(path, flag, perm)
	if err != nil {
		return nil, err
	}
	if err := Lock(f, mode); err != nil {
		f.Close()
		return nil, &fs.PathError{Op: "lock", Path: path, Err: err}
	}
	return f, nil
}
