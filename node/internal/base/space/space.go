// Package space is the budget of the disk that holds the data directory. As the disk
// fills, writers stop in this order, so that none takes the space of a more important one:
//
//	floor + Reserve      uploads, TAK copies, maps, updates, and output of commands (Ask)
//	floor + FileReserve  files of messages (the store)
//	floor                messages (the store)
//
// Below the floor only keys, bookkeeping and logs are written. The budget counts nothing
// itself: it asks the file system, which also sees what other processes write.
//
// Start with [On], which returns a [Budget].
package space

import (
	"fmt"
	"math"

	"golang.org/x/sys/unix"
)

// Reserve is the space above the floor, in bytes, that only messages and their files may use.
const Reserve = 64 << 20

// A Budget decides whether a write fits. The zero Budget allows everything.
type Budget struct {
	Floor int64 // bytes; the setting store.free_floor_mb
	Free  func() (int64, error)
}

// On returns the budget of the disk that holds dir.
func On(dir string, floor int64) Budget {
	return Budget{Floor: floor, Free: func() (int64, error) {
		var st unix.Statfs_t
		err := unix.Statfs(dir, &st)
		return int64(min(st.Bavail, 1<<40)) * int64(st.Bsize), err
	}}
}

// For returns the budget for writing to the directory target: that of dataDir if both are
// on one file system, and otherwise none.
func For(target, dataDir string, floor int64) Budget {
	var a, b unix.Stat_t
	if unix.Stat(target, &a) != nil || unix.Stat(dataDir, &b) != nil || a.Dev != b.Dev {
		return Budget{}
	}
	return On(dataDir, floor)
}

// FileReserve is the space above the floor that files leave to other messages.
func FileReserve(floor int64) int64 { return min(floor/8, Reserve/2) }

// Left returns how many bytes Ask would grant. It is negative once the reserve is in use.
func (b Budget) Left() (int64, error) {
	if b.Free == nil {
		return math.MaxInt64, nil
	}
	free, err := b.Free()
	return free - b.Floor - Reserve, err
}

// Ask returns an error that wraps ENOSPC unless n more bytes fit. It reserves nothing,
// so a long write asks again for each piece.
func (b Budget) Ask(n int64) error {
	left, err := b.Left()
	if err == nil && n > left {
		err = fmt.Errorf("%w: the rest of the node's disk is reserved for messages; free %d MB", unix.ENOSPC, (n-left)/1e6+1)
	}
	return err
}
