// Package fault defines the errors that the store and its vaults share, so that errors.Is
// matches the same value whichever of them returned it.
package fault

import (
	"errors"
	"fmt"
	"io/fs"
	"syscall"
)

// The shared errors. Packages store and vault export them.
var (
	ErrNotFound = errors.New("not found")
	ErrFull     = errors.New("store is full")
	ErrCorrupt  = errors.New("corrupt")
	ErrInUse    = errors.New("in use by another process: stop that one first")
	ErrTooLarge = errors.New("too large")
	ErrBroken   = errors.New("a write to the disk failed earlier; nothing more is accepted until the node is restarted")
)

// Gone reports whether err means that a file does not exist.
func Gone(err error) bool { return errors.Is(err, fs.ErrNotExist) }

// Full wraps ENOSPC and EDQUOT in ErrFull. It returns other errors unchanged.
func Full(err error) error {
	if !errors.Is(err, ErrFull) && (errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)) {
		return fmt.Errorf("%w: %v", ErrFull, err)
	}
	return err
}
