package stick

import (
	"fmt"
	"io/fs"
	"path/filepath"

	"golang.org/x/sys/unix"

	"outrider/mesh"
	"outrider/node/internal/space"
	"outrider/offline/carry"
)

// MaxBundles is how many a stick knows of at most, however large it is.
const MaxBundles = 300_000

// Room is how a stick's bytes are shared out.
type Room struct {
	Size int64 // 0: the file system does not tell
	Free int64
	Ours int64 // what the carry folder has
}

// roomOf asks the file system.
func roomOf(m *carry.Medium, disk space.Budget) (r Room, err error) {
	var st unix.Statfs_t
	if err := unix.Statfs(m.Dir(), &st); err != nil {
		return r, fmt.Errorf("node: carry: %w", err)
	}
	block := int64(st.Bsize)
	r.Size, r.Free = int64(min(st.Blocks, 1<<40))*block, int64(min(st.Bavail, 1<<40))*block
	if left, err := disk.Left(); err == nil {
		r.Free = max(0, min(r.Free, left))
	}
	return r, filepath.WalkDir(m.Dir(), func(name string, _ fs.DirEntry, err error) error {
		var st unix.Stat_t
		if err == nil && unix.Lstat(name, &st) == nil {
			r.Ours += min(st.Size, st.Blocks*512) // a file may have holes
		}
		return err
	})
}

// usable is what bundles and files may take together: all that other files leave.
func (r Room) usable() int64 {
	if r.Size == 0 {
		return 1 << 40 // then a write that fails tells
	}
	return max(1, r.Free+r.Ours)
}

// ForFiles is the most that files take. They leave a little to messages.
func (r Room) ForFiles() int64 { return r.usable() - min(r.usable()/16, 64<<20) }

// limits has no reserve: a stick writes nothing of its own.
func (r Room) limits() mesh.Limits {
	return mesh.Limits{Bytes: r.usable(), BlobBytes: r.ForFiles(), Reserve: -1, Known: MaxBundles}
}

// A Lack is what found no room on a stick.
type Lack string

// The lacks, the gravest first.
const (
	LacksBytes Lack = "bytes" // the file system has no more
	LacksCount Lack = "count" // it has MaxBundles
	LacksShare Lack = "share" // the nodes whose mail it has share it evenly
	LacksFile  Lack = "file"  // a file is larger than what is left for files
)

func lackOf(m *carry.Medium, st mesh.Status, r Room) Lack {
	refused := st.Counters.Dropped[mesh.DropNoSpace]+st.Counters.Dropped[mesh.DropShare] > 0
	switch {
	case st.Counters.Dropped[mesh.DropShare] > 0 && !m.Full() && st.Bytes < r.usable()-r.usable()/8 && st.Held < MaxBundles-MaxBundles/8:
		return LacksShare
	case refused && !m.Full() && st.Bytes < r.usable()/2:
		return LacksCount
	case refused || m.Full():
		return LacksBytes
	case st.Counters.Dropped[mesh.DropBlobSpace] > 0:
		return LacksFile
	}
	return ""
}
