package vfs

import (
	"errors"

	"golang.org/x/sys/unix"
)

// Rotten reports whether err means that a file's contents are unreadable because of damage: bad
// sectors, a corrupt file system, or another kind of object at the file's path.
func Rotten(err error) bool {
	for _, e := range []error{unix.EIO, unix.EUCLEAN, unix.EBADMSG, unix.EISDIR, unix.ENOTDIR, unix.ENXIO} {
		if errors.Is(err, e) {
			return true
		}
	}
	return false
}
