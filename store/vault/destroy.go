package vault

import (
	"errors"
	"fmt"
	"path/filepath"

	"outrider/store/internal/fault"
)

// Destroy makes the vault in dir unreadable for good: it overwrites the anchor, then
// removes the files. It needs no key and may be repeated after a crash.
func Destroy(dir string, o Options) error {
	o = o.withDefaults()
	for _, name := range []string{anchorName, anchorNewName} {
		f, err := o.FS.Open(filepath.Join(dir, name))
		if fault.Gone(err) {
			continue
		}
		if err == nil {
			err = errors.Join(eraseAnchor(f, 0), eraseAnchor(f, 1), f.Close())
		}
		if err != nil {
			return fmt.Errorf("vault: destroy %s: %w", dir, err)
		}
	}
	for _, name := range []string{anchorName, anchorNewName, pagesName, mirrorName, lockName} {
		if err := o.FS.Remove(filepath.Join(dir, name)); err != nil && !fault.Gone(err) {
			return fmt.Errorf("vault: destroy %s: %w", dir, err)
		}
	}
	return nil
}
