package vault

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"io"

	"outrider/store/internal/fault"
	"outrider/store/internal/vfs"
)

// Ruined reports whether the vault in dir is unreadable with any key, because its anchor (the
// file with the root key) is missing or has no intact slot. It needs no key, and returns false
// for a directory that never held a vault.
func Ruined(dir string, o Options) bool {
	v := newVault(dir, [32]byte{}, o.withDefaults())
	f, err := v.fs.Open(v.path(anchorName))
	if fault.Gone(err) {
		return errors.Is(v.absent(), ErrLost)
	}
	if err != nil {
		return vfs.Rotten(err)
	}
	defer f.Close()
	slot := make([]byte, anchorSlot)
	for at := int64(0); at < anchorFile; at += anchorStride {
		if _, err := f.ReadAt(slot, at); err != nil && !errors.Is(err, io.EOF) {
			if vfs.Rotten(err) {
				continue
			}
			return false
		}
		sum := sha256.Sum256(slot[:anchorSlot-checkSize])
		if bytes.HasPrefix(slot, []byte(anchorMagic)) && bytes.Equal(sum[:checkSize], slot[anchorSlot-checkSize:]) {
			return false
		}
		clear(slot)
	}
	return true
}
