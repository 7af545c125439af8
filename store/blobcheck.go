package store

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"outrider/mesh/blob"
	"outrider/store/internal/fault"
	"outrider/store/internal/vfs"
)

// RecheckBlob verifies each leaf of a blob in a store that is not open, and stops claiming
// those that fail, so that the blob shows as incomplete before anybody reads it. path is
// either of the blob's two files. A blob without its head is left for Open to remove.
func RecheckBlob(path string) error {
	base := strings.TrimSuffix(path, filepath.Ext(path))
	f, err := openBlobFile(vfs.OS{}, base+leavesExt, base+proofsExt)
	if fault.Gone(err) || errors.Is(err, ErrCorrupt) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("store: check blob: %w", err)
	}
	var bad []int
	buf := make([]byte, blob.LeafSize)
	for i := f.have.Next(0); i < f.have.Len(); i = f.have.Next(i + 1) {
		if f.readLeaf(i, buf[:f.desc.Geometry().LeafLen(i)]) != nil {
			f.have.Clear(i)
			bad = append(bad, i)
		}
	}
	if err := errors.Join(f.writeBitmap(f.have, bad), f.close()); err != nil {
		return fmt.Errorf("store: check blob: %w", err)
	}
	return nil
}
