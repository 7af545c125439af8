package store

import (
	"context"
	"fmt"
	"os"
	"path/filepath"

	"outrider/store/internal/vfs"
)

// The store reserves disk space in a preallocated file. When another program has filled the
// disk, the store deletes that file. That leaves room to open the index (the store's key-value
// database), to log in and to delete data.
const (
	reserveName  = "reserve"
	reserveBytes = 32 << 20

	// bookkeepingFloor is the free space, in bytes, below which bundle metadata is no longer
	// written. A compaction of the index may briefly need that much, and a disk that fills up
	// during one kills the process.
	bookkeepingFloor = 24 << 20
	// smallFloor is the same limit for deletions and for the small values that callers store by
	// name. It is lower because these writes rarely cause a compaction: very many of them are
	// needed to fill one of the index's tables.
	smallFloor = 8 << 20

	// minFree is the free space, in bytes, that is needed to open the index for writing.
	// Opening it may write up to that much.
	minFree = 16 << 20
)

// needed returns the free space, in bytes, below which the index is opened read-only. That is
// minFree, unless the configured FreeFloor (the space to leave free on the disk) is small.
func (o Options) needed() uint64 { return min(minFree, o.FreeFloor/4) }

// makeRoom creates the store's directory, and releases the reserve if the index needs the
// space. The first result is an error if space is still short. The index must then not be
// written: it uses memory-mapped files, so a full disk would kill the process.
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
	return s.o.checkFree(free), nil
}

// checkFree returns an error that wraps ErrFull if free bytes are too few to write the index.
func (o Options) checkFree(free uint64) error {
	if need := o.needed(); free < need {
		return fmt.Errorf("store: %d kB free, %d needed: free some space on this disk: %w", free/1000, need/1000, ErrFull)
	}
	return nil
}

// ReadOnly reports whether the store was opened read-only because the disk had no room for the
// index. Nothing is written until Resume succeeds.
func (s *Store) ReadOnly() bool { return s.kv.ReadOnly() }

// Resume makes a read-only store writable again. It returns an error that wraps ErrFull while
// the disk is still full.
func (s *Store) Resume() error {
	if !s.ReadOnly() {
		return nil
	}
	return s.group.Submit(context.Background(), &call{do: s.resume})
}

func (s *Store) resume() error {
	if !s.ReadOnly() {
		return nil
	}
	free, err := s.o.FS.Free(s.dir)
	if err == nil {
		err = s.o.checkFree(free)
	}
	if err == nil {
		err = s.log.Flush() // before the index, which may already name a recovered journal's payloads
	}
	if err == nil {
		err = s.kv.Resume()
	}
	if err == nil && s.fresh {
		err = s.writeSelf()
		s.fresh = false
	}
	if err == nil {
		err = s.stopJournal()
		if err != nil {
			s.breakDown(err) // later commits must not bypass the recovered ones
		}
	}
	if err != nil {
		return fmt.Errorf("store: resume: %w", translate(err))
	}
	s.applyStaging()
	return nil
}

// KeepReserve creates the reserve file if it is missing and the disk has ample space. It does
// nothing on a file system that cannot preallocate.
func (s *Store) KeepReserve() error {
	disk, ok := s.o.FS.(vfs.Allocator)
	if !ok {
		return nil // a test file system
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

// release deletes the reserve file and reports whether it did.
func (s *Store) release() bool {
	if os.Remove(filepath.Join(s.dir, reserveName)) != nil {
		return false
	}
	s.o.Log.Warn("store: the disk is full and the reserve is in use: free some space")
	return true
}
