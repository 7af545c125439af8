package stick

import (
	"fmt"
	"io/fs"
	"path/filepath"

	"golang.org/x/sys/unix"

	"outrider/mesh"
	"outrider/node/internal/base/space"
	"outrider/offline/carry"
)

// MaxBundles is the most bundles (encrypted messages) that a USB drive tracks, however large it is.
const MaxBundles = 300_000

// Room describes the space on a USB drive, in bytes.
type Room struct {
	Size int64 // 0 if the file system does not report it
	Free int64
	Ours int64 // used by this network's store
}

// measureRoom queries the drive's file system. Free is capped by the disk budget.
func measureRoom(m *carry.Medium, disk space.Budget) (r Room, err error) {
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
			r.Ours += min(st.Size, st.Blocks*512) // files may be sparse
		}
		return err
	})
}

// usable returns the space for bundles and files together: the free space plus the space that
// this network's store already uses.
func (r Room) usable() int64 {
	if r.Size == 0 {
		return 1 << 40 // unknown size: write until it fails
	}
	return max(1, r.Free+r.Ours)
}

// ForFiles returns the most bytes that files may use. The rest, at most 64 MiB, is left for messages.
func (r Room) ForFiles() int64 { return r.usable() - min(r.usable()/16, 64<<20) }

// limits returns the storage limits of the mesh agent that runs on the drive's store. No space
// is reserved for the agent's own messages, because a drive creates none.
func (r Room) limits() mesh.Limits {
	return mesh.Limits{Bytes: r.usable(), BlobBytes: r.ForFiles(), Reserve: -1, Known: MaxBundles}
}

// A Lack is the reason why something did not fit on a USB drive.
type Lack string

// The values of Lack, the most serious first.
const (
	LacksBytes Lack = "bytes" // the file system is full
	LacksCount Lack = "count" // the drive has MaxBundles
	LacksShare Lack = "share" // a node has used up its equal share of the drive
	LacksFile  Lack = "file"  // a file is larger than what is left for files
)

// lackOf infers from the agent's drop counters why data did not fit. It returns "" if all did.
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
