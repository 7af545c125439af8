package files

import (
	"slices"
	"time"

	"outrider/mesh/blob"
	"outrider/mesh/internal/step"
)

// A sender may offer one blob to a second recipient after the first has purged its bundle. A relay
// therefore delays the deletion of a complete blob that is marked as shared. The list is in memory:
// after a restart the store deletes every blob that no bundle names.
const (
	cacheTime  = time.Hour
	cacheShare = 4 // the part of the quota, as a divisor, that cached blobs may take while it is free
	maxCached  = 64
)

// A cachedFile is a blob that is on disk although no bundle names it. It is offered to nobody.
type cachedFile struct {
	root  blob.Root
	bytes int64
	until step.Time
}

// cacheOrDrop disposes of the leaves of a file that has lost its last bundle. The agent of a
// USB drive or the core caches nothing, because it may not run when the time is over.
func (fs *Table) cacheOrDrop(st *file) {
	limit := fs.env.Limits.BlobBytes / cacheShare
	if !st.shared || !st.done || st.own || fs.env.Config.Blind || st.bytes > limit || fs.AwaitsSpace() {
		fs.env.Emit(step.DropBlob{Root: st.desc.Root})
		return
	}
	until := fs.env.Now.Add(cacheTime)
	fs.cache = append(fs.cache, cachedFile{st.desc.Root, st.bytes, until})
	fs.next = min(fs.next, until)
	fs.trimCache(limit)
}

// uncache cancels the deletion of a blob, because a bundle names it again.
func (fs *Table) uncache(root blob.Root) {
	fs.cache = slices.DeleteFunc(fs.cache, func(c cachedFile) bool { return c.root == root })
}

// trimCache deletes the oldest cached blobs until the others take at most limit bytes.
func (fs *Table) trimCache(limit int64) {
	var total int64
	for _, c := range fs.cache {
		total += c.bytes
	}
	for total > max(limit, 0) || len(fs.cache) > maxCached {
		total -= fs.cache[0].bytes
		fs.dropOldestCached()
	}
}

// expireCache deletes the cached blobs whose time is over, and sets the timer for the next.
func (fs *Table) expireCache() {
	for len(fs.cache) > 0 && fs.cache[0].until <= fs.env.Now {
		fs.dropOldestCached()
	}
	if len(fs.cache) > 0 {
		fs.next = min(fs.next, fs.cache[0].until)
	}
}

func (fs *Table) dropOldestCached() {
	fs.env.Emit(step.DropBlob{Root: fs.cache[0].root})
	fs.cache = slices.Delete(fs.cache, 0, 1)
}
