package store

import (
	"context"
	"fmt"
	"os"
	"path/filepath"

	"outrider/store/internal/vfs"
)

// A store keeps some of its disk back for itself, in a file without content:
// when something else has filled the disk, the file goes, and there is room to
// open the index, to log in, and to delete.
const (
	reserveName  = "reserve"
	reserveBytes = 32 << 20

	// bookkeepingFloor is the free space, in bytes, down to which what is known of
	// bundles is written. The index may need as much for a moment, to put itself
	// in order, and a disk that fills up then kills the process. smallFloor is the
	// same for values and deletion, of which it takes long to fill a table.
	bookkeepingFloor = 24 << 20
	smallFloor       = 8 << 20

	// minFree is what opening the index to write may write, in bytes.
	minFree = 16 << 20
)

// needed is the free space, in bytes, without which the index is read only.
func (o Options) needed() uint64 { return min(minFree, o.FreeFloor/4) }

// makeRoom makes the folder, and gives the reserve up if the index needs it. full
// says that the disk has no room all the same: the index writes through mapped
// files, and would kill the process.
func (s *Store) makeRoom() (full, err error) {
	if err := s.o.FS.MkdirAll(s.dir); err != nil {
		return nil, fmt.Errorf("store: open %s: %w", s.dir, translate(err))
	}
	free, err := s.o.FS.Free(s.dir)
	if err == nil && free < s.o.needed() && s.release() {
		free, err = s.o.FS.Free(s.dir)
	}
	if err != nil {
		return nil, fmt.Errorf("store: open %s: %w", s.dir, err)
	}
	return s.o.enough(free), nil
}

// enough returns an error unless so many free bytes do for writing the index.
func (o Options) enough(free uint64) error {
	if need := o.needed(); free < need {
		return fmt.Errorf("store: %d kB free, %d needed: free some space on this disk: %w", free/1000, need/1000, ErrFull)
	}
	return nil
}

// ReadOnly reports whether the disk had no room for the index when the store was
// opened: what is there can be read, and nothing is written until Resume.
func (s *Store) ReadOnly() bool { return s.kv.ReadOnly() }

// Resume goes on with writing when there is room again. It returns an error that
// wraps ErrFull while there is none.
func (s *Store) Resume() error {
	if !s.ReadOnly() {
		return nil
	}
	return s.group.Submit(context.Background(), &call{do: s.resume})
}

func (s *Store) resume() error {
	free, err := s.o.FS.Free(s.dir)
	if err == nil {
		err = s.o.enough(free)
	}
	if err == nil {
		err = s.kv.Resume()
	}
	if err == nil && s.fresh {
		err = s.writeSelf()
		s.fresh = false
	}
	if err != nil {
		return fmt.Errorf("store: resume: %w", translate(err))
	}
	return nil
}

// KeepReserve makes the reserve if there is none and plenty of room. A file
// system that cannot set space aside has none.
func (s *Store) KeepReserve() error {
	disk, ok := s.o.FS.(vfs.Allocator)
	if !ok {
		return nil // a test's
	}
	name := filepath.Join(s.dir, reserveName)
	if _, err := os.Lstat(name); err == nil {
		return nil
	}
	free, err := s.o.FS.Free(s.dir)
	if err != nil || free < s.o.FreeFloor+3*reserveBytes {
		return err
	}
	if err := disk.Allocate(name, reserveBytes); err != nil {
		return fmt.Errorf("store: reserve: %w", err)
	}
	return nil
}

// release gives the reserve up and reports whether there was one.
func (s *Store) release() bool {
	if os.Remove(filepath.Join(s.dir, reserveName)) != nil {
		return false
	}
	s.o.Log.Warn("store: the disk is full and the reserve is in use: free some space")
	return true
}
