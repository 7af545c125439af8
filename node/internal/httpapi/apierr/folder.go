package apierr

import (
	"errors"
	"fmt"

	"golang.org/x/sys/unix"

	"outrider/mesh/identity/kdf"
	"outrider/node/chat"
	"outrider/node/home"
	"outrider/offline/deeplink"
)

// FolderError wraps an error from an operation on the data directory in the sentinel error that
// selects its API response. System errors stay as they are, and any other unknown error counts
// as an invalid request.
func FolderError(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, deeplink.ErrWeakPassword), errors.Is(err, ErrConflict), errors.Is(err, chat.ErrAmbiguous), errors.Is(err, chat.ErrPassword),
		errors.Is(err, ErrNotAdmin), errors.Is(err, ErrAdminPassword):
		return err
	case errors.Is(err, home.ErrNoNetwork):
		return fmt.Errorf("%w: %w", ErrNoNetwork, err)
	case errors.Is(err, home.ErrHasNetwork), errors.Is(err, home.ErrExists):
		return fmt.Errorf("%w: %w", ErrConflict, err)
	case errors.Is(err, kdf.ErrBusy):
		return fmt.Errorf("%w: %w", chat.ErrBusy, err)
	case errors.Is(err, unix.ENOSPC), errors.Is(err, unix.EDQUOT):
		return fmt.Errorf("%w: %w", chat.ErrFull, err)
	case errors.Is(err, deeplink.ErrDamaged), errors.Is(err, deeplink.ErrVersion), errors.Is(err, deeplink.ErrPassword),
		errors.Is(err, deeplink.ErrIssuer), errors.Is(err, deeplink.ErrExpired), errors.Is(err, deeplink.ErrTooLarge), errors.Is(err, kdf.ErrParams):
		return fmt.Errorf("%w: %w", ErrLink, err)
	}
	if _, ok := errors.AsType[unix.Errno](err); ok {
		return err // a fault of the disk, not of the request
	}
	return fmt.Errorf("%w: %w", err, chat.ErrInvalid)
}
