package week

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"

	"outrider/store/storetest"
)

// A disk wraps the store's writes of one running node to inject faults. It can report that it
// is full, and it can crash the node at a chosen write.
type disk struct {
	writesUntilCrash atomic.Int64 // writes left until onCrash is called; 0 for never
	onCrash          func()
	writeLock        sync.RWMutex // read-locked by each write, write-locked during a snapshot
	board            *board
}

// freeBytes returns the simulated free space, or -1 for the real disk's. Once the store has
// deleted its reserve file, the 32 MiB of that file count as free.
func (d *disk) freeBytes() int64 {
	free := d.board.free.Load()
	_, err := os.Lstat(filepath.Join(d.board.dir(), "db", "reserve"))
	switch there := err == nil; {
	case there:
		d.board.hadReserve.Store(true)
	case free >= 0 && d.board.hadReserve.Load():
		return free + 32<<20
	}
	return free
}

// write runs do as one write of the store. It first crashes the node if the countdown has run
// out, and it waits while a snapshot is taken.
func (d *disk) write(do func()) {
	if d.writesUntilCrash.Load() > 0 && d.writesUntilCrash.Add(-1) == 0 {
		d.onCrash()
	}
	d.writeLock.RLock()
	defer d.writeLock.RUnlock()
	do()
}

// fs returns the file system for the store. Its operations fail with ENOSPC while no space is free.
func (d *disk) fs() storetest.Moody {
	return storetest.Moody{
		OnOp: func() (err error) {
			d.write(func() {
				if d.freeBytes() == 0 {
					err = syscall.ENOSPC
				}
			})
			return err
		},
		Room: func() (uint64, bool) { n := d.freeBytes(); return uint64(max(0, n)), n >= 0 },
	}
}

// snapshot copies a directory as a crash at this moment would leave it. The store's writes are
// blocked, but Badger still compacts in the background, so the copy is repeated until no file
// changed during it.
func (d *disk) snapshot(from, to string) error {
	d.writeLock.Lock()
	defer d.writeLock.Unlock()
	for range 1000 {
		before, err := listing(from)
		if err != nil {
			return err
		}
		if err := os.RemoveAll(to); err != nil {
			return err
		}
		err = copyFolder(from, to)
		after, err2 := listing(from)
		if err2 != nil {
			return err2
		}
		if err == nil && before == after {
			return nil
		}
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
	}
	return errors.New("week: the folder does not stand still")
}

// listing returns a line for each file below dir, with its size and modification time.
func listing(dir string) (string, error) {
	var out strings.Builder
	err := filepath.WalkDir(dir, func(path string, e os.DirEntry, err error) error {
		if errors.Is(err, os.ErrNotExist) {
			return nil
		}
		if err != nil {
			return err
		}
		if info, err := e.Info(); err == nil && !e.IsDir() {
			fmt.Fprintln(&out, path, info.Size(), info.ModTime().UnixNano())
		}
		return nil
	})
	return out.String(), err
}
