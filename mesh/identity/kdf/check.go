package kdf

import (
	"fmt"

	"outrider/mesh/identity"
)

// Check reports whether the data has the format that Lock produces. It needs no password. The
// error wraps ErrDamaged.
func Check(sealed []byte) error {
	if len(sealed) < lockHeader+identity.SealOverhead || len(sealed) > lockHeader+identity.SealOverhead+MaxLocked ||
		string(sealed[:len(lockMagic)]) != lockMagic {
		return fmt.Errorf("kdf: not a locked blob: %w", ErrDamaged)
	}
	_, err := FromBytes([4]byte(sealed[len(lockMagic):]))
	return err
}
