package store

import (
	"fmt"
	"math"

	"outrider/mesh/blob"
)

// OnDamage has f called whenever leaves are found damaged, whoever reads them: those of a blob
// from first up to end, all of one group. Have no longer claims them by then.
func (b *Blobs) OnDamage(f func(root blob.Root, first, end int)) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.onDamage = f
}

// giveUp stops claiming the leaves from first up to end, which cannot be read or verified,
// and reports whether any was claimed. Only a blob's first damage in a run is noted on the shelf.
func (b *Blobs) giveUp(f *blobFile, first, end int) bool {
	lost := f.disown(first, end)
	if lost == 0 {
		return false
	}
	root := f.desc.Root
	b.mu.Lock()
	info := b.known[root]
	report := b.onDamage
	known := true
	if info != nil && info.file == f {
		b.giveBack(info, lost)
		known, info.damaged = info.damaged, true
	}
	b.mu.Unlock()
	if !known {
		b.o.Shelf.LoseNote(b.name(root, leavesExt), "has damaged chunks, which are fetched again if another node has them")
	}
	if report != nil {
		report(root, first, end)
	}
	return true
}

// Space returns how many more bytes of leaves fit the disk, and how many the quota. A value
// is negative if its limit is exceeded already.
func (b *Blobs) Space() (disk, quota int64, err error) {
	free, err := b.fs.Free(b.dir)
	if err != nil {
		return 0, 0, fmt.Errorf("store: space for blobs: %w", err)
	}
	signed := func(n uint64) int64 { return int64(min(n, math.MaxInt64/4)) }
	return signed(free) - signed(b.o.FreeFloor+b.o.BlobReserve), signed(b.o.MaxBlobBytes) - signed(b.Bytes()), nil
}
