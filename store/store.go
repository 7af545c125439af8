// Package store keeps what a node must not lose: bundles with their payloads,
// purge records, the rows of its users' timelines, small state in buckets, and
// large content as blobs.
//
// Everything but blobs changes through Commit: a list of Ops that happen together
// or not at all, and that are on the disk when Commit returns. Concurrent calls
// share one sync of the disk. Stage makes the same changes without waiting for it.
//
// On disk, below the folder given to Open:
//
//	index/             ordered map (store/internal/kv): records and indexes, see keys.go
//	journal            the latest commits, after StartJournal (store/internal/journal)
//	payload/*.seg      payloads in append-only segments (store/internal/segment)
//	blobs/xx/<root>.*  leaves of blobs with what proves them, see blobs.go
//
// Secrets lie apart, in store/vault. The why is in DESIGN.md.
package store

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"sync"

	"outrider/mesh/bundle"
	"outrider/store/internal/fault"
	"outrider/store/internal/group"
	"outrider/store/internal/journal"
	"outrider/store/internal/kv"
	"outrider/store/internal/segment"
	"outrider/store/internal/vfs"
	"outrider/store/keep"
)

var (
	// ErrNotFound is wrapped by errors about something that is not stored.
	ErrNotFound = fault.ErrNotFound
	// ErrFull is wrapped by errors of writes refused for want of space, in
	// the store's quota or on the disk. Deleting is still possible.
	ErrFull = fault.ErrFull
	// ErrCorrupt is wrapped by errors about bytes on disk that are not what
	// was written.
	ErrCorrupt = fault.ErrCorrupt
	// ErrInUse is wrapped by Open when another process has the folder.
	ErrInUse = fault.ErrInUse
	// ErrClosed is wrapped by errors of calls after Close.
	ErrClosed = kv.ErrClosed
	// ErrTooLarge is wrapped by errors about a value or a list of Ops beyond
	// its limit.
	ErrTooLarge = fault.ErrTooLarge
	// ErrInvalid is wrapped by errors about an Op that contradicts itself.
	ErrInvalid = errors.New("invalid")
	// ErrBroken is wrapped by errors of writes after a sync has failed.
	ErrBroken = fault.ErrBroken
)

// Limits we chose.
const (
	MaxOps   = 1024      // Ops in one Commit
	MaxValue = 64 << 10  // bytes of a bucket's value or of a timeline row
	MaxKey   = 512       // bytes of a bucket's key
	MaxExtra = 512       // bytes of Meta.Extra
	maxPlan  = 8 << 20   // bytes of payload in one Commit, and about what a batch gathers
	maxIndex = 256 << 10 // bytes of index in one Commit; a batch gathers up to kv.MaxBatch

	// RecordCost is what a bundle or purge record counts against
	// Options.MaxBytes besides its payload.
	RecordCost = 512
)

// An FS is a file system that a store or a vault lies on; storetest has some.
type FS = vfs.FS

// Options of Open. The zero value of a field is its default.
type Options struct {
	// MaxBytes limits bundles and purge records: payloads and RecordCost for
	// each. Default 1 GiB. What goes to whom within it is the agent's affair.
	MaxBytes uint64
	// MaxBlobBytes limits verified leaves of blobs. Default 4 GiB.
	MaxBlobBytes uint64
	// FreeFloor is the free space of the disk, in bytes, below which nothing
	// that grows is accepted. Default 64 MiB. Bookkeeping and purges go on to a
	// quarter of it, or to 24 MiB if that is less, values and deletion to 8 MiB.
	FreeFloor uint64
	// BlobReserve is the space above FreeFloor, in bytes, that blobs leave to bundles.
	BlobReserve uint64
	// SegmentBytes is the size at which a new payload segment is begun.
	// Default 16 MiB, at most 1 GiB.
	SegmentBytes uint32
	Log          *slog.Logger // nil discards
	// Shelf keeps what damaged files held before they are put right, and a list
	// of what was done; nil keeps nothing.
	Shelf *keep.Shelf

	// FS is replaced by tests. The index always lies on the real one.
	FS FS
	// Apart is kv.Options.Apart, for tests in virtual time.
	Apart func(func())

	noSync bool // see export_test.go
}

func (o Options) withDefaults() Options {
	set := func(v *uint64, to uint64) {
		if *v == 0 {
			*v = to
		}
	}
	set(&o.MaxBytes, 1<<30)
	set(&o.MaxBlobBytes, 4<<30)
	set(&o.FreeFloor, 64<<20)
	if o.SegmentBytes == 0 {
		o.SegmentBytes = 16 << 20
	}
	o.SegmentBytes = min(o.SegmentBytes, 1<<30)
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	if o.FS == nil {
		o.FS = vfs.OS{}
	}
	if o.noSync {
		o.FS = vfs.NoSync{FS: o.FS}
	}
	return o
}

// A Store is an open store. All its methods may be called from any goroutine.
type Store struct {
	dir      string
	o        Options
	kv       *kv.DB
	index    *journal.DB // kv, with the changes that have not reached it yet
	log      *segment.Log
	group    group.Group[*call]
	ended    bool       // used by the group: Close has begun
	staging  bool       // used by the group: StartStaging was called
	starting sync.Mutex // keeps Close from overlapping StartJournal
	fresh    bool       // made on a full disk, and not written yet
	blobs    *Blobs
	epoch    [8]byte

	mu      sync.Mutex // guards the rest
	state   state
	untidy  map[uint32]bool // segments that cannot be emptied
	broken  error
	calls   uint64 // Commits that succeeded
	batches uint64
	tidying bool
	closing bool
	tidied  sync.WaitGroup
}

// Open opens the store in dir, or creates it.
func Open(dir string, o Options) (_ *Store, err error) {
	o = o.withDefaults()
	s := &Store{dir: dir, o: o, untidy: make(map[uint32]bool)}
	s.group = group.Group[*call]{Do: s.commitBatch, Max: MaxOps}
	full, err := s.makeRoom()
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil && full != nil && !errors.Is(err, ErrInUse) {
			err = fmt.Errorf("%w (%v)", full, err)
		}
	}()
	index := kv.Options{Log: o.Log, Shelf: o.Shelf, ReadOnly: full != nil, NoSync: o.noSync, Apart: o.Apart}
	if s.kv, err = kv.Open(filepath.Join(dir, "index"), index); err != nil {
		return nil, fmt.Errorf("store: open %s: %w", dir, openHint(err))
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, s.closeFiles())
		}
	}()
	if full != nil {
		o.Log.Warn("store: the disk is full: read-only until space is freed", "why", full)
	}
	if err := s.recoverJournal(); err != nil {
		return nil, err
	}
	if err := s.loadState(); err != nil {
		return nil, err
	}
	if !s.ReadOnly() {
		if err := s.stopJournal(); err != nil {
			return nil, err
		}
	}
	if err := s.openSegments(); err != nil {
		return nil, err
	}
	s.blobs, err = openBlobs(o.FS, filepath.Join(dir, "blobs"), o)
	return s, err
}

// Examine tells what Open would put right in the store in dir, without changing
// anything. It means nothing while the store is open.
func Examine(dir string, tell func(path, done string, lost bool)) error {
	index, path := filepath.Join(dir, "index"), filepath.Join(dir, "journal")
	if err := kv.Examine(index, tell); err != nil {
		return err
	}
	lost, err := journal.Examine(path, index)
	if lost {
		tell(path, journalLoss, true)
	}
	return err
}

func openHint(err error) error {
	switch {
	case errors.Is(err, kv.ErrInUse):
		return ErrInUse
	case errors.Is(err, kv.ErrCorrupt):
		return fmt.Errorf("%w; keep a copy of the directory db, then restore it from a backup, or remove its parts index and payload (what is stored only here is lost then)", err)
	}
	return translate(err)
}

// translate turns errors of the packages below into ours.
func translate(err error) error {
	if errors.Is(err, kv.ErrFull) && !errors.Is(err, ErrFull) {
		return fmt.Errorf("%w: %v", ErrFull, err)
	}
	return fault.Full(err)
}

// loadState reads what the store knows of itself, or writes it for the first
// time. After damage to the index it is worked out anew.
func (s *Store) loadState() error {
	version, err := s.index.Get(keyVersion)
	if err != nil && !errors.Is(err, ErrNotFound) {
		return fmt.Errorf("store: open: %w", err)
	}
	fresh := err != nil && !s.kv.Unsettled()
	if fresh {
		if fresh, err = s.isNew(); err != nil {
			return err
		}
	}
	switch {
	case fresh:
		return s.initState()
	case len(version) > 0 && (len(version) != 1 || version[0] != formatVersion && version[0] != journalFormat):
		return fmt.Errorf("store: open %s: format %x is not the %d this program knows: use the program that wrote it, or a newer one", s.dir, version, journalFormat)
	}
	if s.kv.Unsettled() || len(version) == 0 || s.readSelf() != nil {
		if err := s.rebuildIndex(); err != nil {
			return err
		}
	}
	return s.readSelf()
}

// readSelf reads epoch, counters and the fill of segments.
func (s *Store) readSelf() error {
	epoch, err := s.index.Get(keyEpoch)
	if err != nil || len(epoch) != len(s.epoch) {
		return fmt.Errorf("store: open %s: epoch unreadable (%v): %w", s.dir, err, ErrCorrupt)
	}
	copy(s.epoch[:], epoch)
	s.state, err = readState(s.index)
	if err != nil {
		return fmt.Errorf("store: open %s: %w", s.dir, err)
	}
	return nil
}

// isNew tells a new store from one whose index is gone, but not its payloads.
func (s *Store) isNew() (bool, error) {
	found, err := s.o.FS.ReadDir(s.payloadDir())
	if fault.Gone(err) || err == nil && len(found) == 0 {
		return true, nil
	}
	if err != nil {
		return false, fmt.Errorf("store: open %s: %w", s.dir, err)
	}
	s.o.Shelf.LoseNote(filepath.Join(s.dir, "index"), "is gone, and with it what was known of the mail here")
	return false, nil
}

func (s *Store) payloadDir() string { return filepath.Join(s.dir, "payload") }

func (s *Store) initState() error {
	rand.Read(s.epoch[:])
	s.state = newState()
	if s.fresh = s.ReadOnly(); s.fresh {
		return nil // Resume writes it
	}
	return s.writeSelf()
}

// writeSelf writes what a new store knows of itself.
func (s *Store) writeSelf() error {
	var b kv.Batch
	b.Set(keyVersion, []byte{formatVersion})
	b.Set(keyEpoch, s.epoch[:])
	s.state.put(&b)
	if err := s.kv.Write(&b); err != nil {
		return fmt.Errorf("store: create %s: %w", s.dir, translate(err))
	}
	return s.o.FS.SyncDir(s.dir)
}

func (s *Store) openSegments() error {
	ends := make(map[uint32]uint32)
	for n, seg := range s.state.segments {
		ends[n] = seg.end
	}
	damaged, err := s.log.Open(ends)
	if err != nil {
		return fmt.Errorf("store: open %s: %w", s.dir, translate(err))
	}
	for _, n := range damaged {
		s.o.Log.Error("store: a payload segment is missing or short: the bundles in it cannot be read; restore the file from a backup or delete them", "segment", n)
		s.state.seal(n)
	}
	return nil
}

// Epoch identifies this database. It is random, and new whenever the database
// is created anew, so that a neighbour's cursor into an older one is not used.
func (s *Store) Epoch() [8]byte { return s.epoch }

// Blobs returns the part of the store that keeps large content.
func (s *Store) Blobs() *Blobs { return s.blobs }

// LastSeq returns the highest Meta.Seq ever committed.
func (s *Store) LastSeq() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.state.count.lastSeq
}

// Failing returns what the disk does not do any more, nil while all is well.
func (s *Store) Failing() error {
	return errors.Join(cmp.Or(s.usable(), s.index.Failing()), s.kv.Failing())
}

// Stats are figures of a store.
type Stats struct {
	Bundles      uint64 // stored
	Purges       uint64 // purge records stored
	Rows         uint64 // timeline rows stored
	Bytes        uint64 // counted against MaxBytes
	MaxBytes     uint64
	BlobBytes    uint64 // verified leaves
	MaxBlobBytes uint64
	SegmentBytes uint64 // payload segments on disk
	IndexBytes   uint64 // index on disk, about
	FreeBytes    uint64 // free on the disk
	Commits      uint64 // since Open
	Batches      uint64 // since Open; several Commits share one
	Syncs        uint64 // since Open, of journal, index and segments
}

// Stats returns the figures of now.
func (s *Store) Stats() (Stats, error) {
	free, err := s.Free()
	if err != nil {
		return Stats{}, err
	}
	index, err := s.kv.Size()
	if err != nil {
		return Stats{}, fmt.Errorf("store: stats: %w", err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	c := s.state.count
	return Stats{
		Bundles: c.bundles, Purges: c.purges, Rows: c.rows, Bytes: c.bytes(), MaxBytes: s.o.MaxBytes,
		BlobBytes: s.blobs.Bytes(), MaxBlobBytes: s.o.MaxBlobBytes,
		SegmentBytes: s.state.segmentBytes(), IndexBytes: index, FreeBytes: free,
		Commits: s.calls, Batches: s.batches, Syncs: s.Syncs(),
	}, nil
}

// Free is Stats().FreeBytes without a look at the index's files.
func (s *Store) Free() (uint64, error) {
	free, err := s.o.FS.Free(s.dir)
	if err != nil {
		return 0, fmt.Errorf("store: stats: %w", err)
	}
	return free, nil
}

// Syncs returns how often the journal, the index and the segments have made the disk sync
// since Open. It is Stats().Syncs without asking the disk.
func (s *Store) Syncs() uint64 { return s.index.Syncs() + s.kv.Syncs() + s.log.Syncs() }

// Close ends the store. Commits under way finish first; iterations must have
// been ended.
func (s *Store) Close() error {
	s.mu.Lock()
	s.closing = true
	s.mu.Unlock()
	s.tidied.Wait()
	s.starting.Lock()
	defer s.starting.Unlock()
	err := s.group.Submit(context.Background(), &call{last: true})
	if errors.Is(err, ErrClosed) {
		return nil
	}
	if !s.ReadOnly() && s.usable() == nil { // a broken store has said so before
		if err := s.stopJournal(); err != nil {
			s.o.Log.Warn("store: the journal stays until the next start", "err", err)
		}
	}
	return s.closeFiles()
}

func (s *Store) closeFiles() (err error) {
	if s.blobs != nil {
		err = s.blobs.close()
	}
	s.index.Close()
	return errors.Join(err, s.kv.Close(), s.log.Close())
}

// Bundle returns the record of a bundle.
func (s *Store) Bundle(id bundle.ID) (Record, error) {
	raw, err := s.index.Get(keyBundle(id))
	if err != nil {
		return Record{}, fmt.Errorf("store: bundle %v: %w", id, err)
	}
	return parseRecord(id, raw)
}
