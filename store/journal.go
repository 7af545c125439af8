package store

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"outrider/store/internal/journal"
	"outrider/store/internal/kv"
	"outrider/store/internal/segment"
)

// BucketVaultLog is the bucket for encrypted changes that have not been written to their vaults
// yet. While it has entries, releases that would ignore them refuse to open the store.
const BucketVaultLog = "vault-log"

// StartStaging lets Stage return without a sync. The files keep the format of release 3.
func (s *Store) StartStaging() error {
	return s.group.Submit(context.Background(), &call{do: func() error {
		s.staging = true
		s.applyStaging()
		return nil
	}})
}

func (s *Store) applyStaging() {
	if s.staging && !s.ReadOnly() {
		s.index.Activate()
	}
}

// StartJournal is StartStaging, and also makes a commit cost only one sync. Close removes the
// journal again. After a crash, release 3 and earlier refuse the store until this version has
// opened it.
func (s *Store) StartJournal() error {
	s.starting.Lock()
	defer s.starting.Unlock()
	if err := s.StartStaging(); err != nil || s.Journaling() {
		return err
	}
	if s.ReadOnly() {
		return fmt.Errorf("store: start the journal: %w", ErrFull)
	}
	if err := errors.Join(s.usable(), s.room()(growth)); err != nil {
		return err
	}
	var b kv.Batch
	b.Set(keyVersion, []byte{journalFormat})
	return translate(s.index.Start(&b))
}

// Journaling reports whether StartJournal has succeeded.
func (s *Store) Journaling() bool { return s.index.Started() }

// StageCall orders a write to another file among the store's changes. A later sync runs write
// when all earlier changes are durable and no later one is, and fails if write does. write must
// not wait for the store's syncs. Before StartStaging it runs at once.
func (s *Store) StageCall(write func() error) error {
	if !s.index.Active() {
		return write()
	}
	return s.index.StageCall(write)
}

// AwaitRoom waits for the disk if more is staged than one sync writes. It limits the memory of
// a caller that stages without using Barrier.
func (s *Store) AwaitRoom() { s.index.AwaitRoom() }

// Require declares that somebody will rely on the changes staged so far. It does not wait.
func (s *Store) Require() { s.index.Require() }

// Barrier returns a function that makes the changes required so far durable. It syncs the disk
// only if they are not yet, and concurrent callers share that sync.
func (s *Store) Barrier() func() error {
	wait := s.index.Barrier()
	return func() error {
		err := wait()
		if errors.Is(err, ErrBroken) {
			s.breakDown(err)
		}
		if err != nil {
			return fmt.Errorf("store: commit: %w", err)
		}
		return nil
	}
}

// sync makes everything that was staged durable.
func (s *Store) sync() error {
	s.Require()
	return s.Barrier()()
}

const journalLoss = "was damaged or gone: the commits that can be read were saved"

// recoverJournal makes the commits visible that a crash has left in the journal.
func (s *Store) recoverJournal() error {
	path := filepath.Join(s.dir, "journal")
	s.log = segment.New(s.o.FS, s.payloadDir())
	s.index = journal.New(journal.Config{Index: s.kv, Segments: s.log, FS: s.o.FS, Path: path, MakeRoom: s.release, Log: s.o.Log})
	lost, err := s.index.Recover()
	if err == nil && lost {
		s.o.Shelf.Lose(path, journalLoss)
		err = s.kv.Unsettle()
	}
	if err != nil {
		return fmt.Errorf("store: open %s: %w", s.dir, translate(err))
	}
	return nil
}

// stopJournal empties and removes the journal, if there is one, and records the oldest format
// that describes the store without it.
func (s *Store) stopJournal() error {
	var b kv.Batch
	stored, _ := s.index.Get(keyVersion) // an unreadable version is written again
	if format := s.format(); !bytes.Equal(stored, format) {
		b.Set(keyVersion, format)
	}
	if err := s.index.Stop(&b); err != nil {
		return fmt.Errorf("store: empty the journal: %w", translate(err))
	}
	return nil
}

// format returns the value of keyVersion for a store without a journal.
func (s *Store) format() []byte {
	for range s.List(BucketVaultLog, "") {
		return []byte{journalFormat}
	}
	return []byte{formatVersion}
}

// Checkpoint moves all changes so far out of the journal, so that damage to it cannot undo them.
// Call it before recording in another file that they were made. On a full disk they stay there.
func (s *Store) Checkpoint() error {
	if !s.index.Active() {
		return nil
	}
	if err := s.index.AfterCheckpoint(func() {}); err != nil {
		return fmt.Errorf("store: checkpoint: %w", err)
	}
	return s.sync()
}
