// Package journal puts a write-ahead journal in front of the store's index and payload segments.
//
// A change passes three stages. [DB.Stage] applies it in memory, where reads see it. A sync
// appends everything staged to the journal as one record, with one write and one sync of the
// disk. A checkpoint moves the journal's contents to the segments and, in one transaction, to
// the index. After a crash, the changes that remain are therefore a prefix of those staged.
//
// The journal exists only between [DB.Start] and [DB.Stop]. At other times the files have the
// format of release 3, and a sync writes straight to the segments and the index. Before
// [DB.Activate], the caller writes to them itself.
package journal

import (
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"outrider/store/internal/fault"
	"outrider/store/internal/kv"
	"outrider/store/internal/segment"
	"outrider/store/internal/vfs"
)

const (
	// maxDelay is the longest time that a change stays only in memory.
	maxDelay = time.Minute
	// maxStagedPayload is the number of payload bytes at which Stage begins another record.
	maxStagedPayload = 4 << 20
	// maxInline is the most payload bytes in a record. More go straight to their segments,
	// which costs a second sync but saves writing them twice.
	maxInline = 256 << 10
)

// Config names the files behind a DB.
type Config struct {
	Index    *kv.DB
	Segments *segment.Log
	FS       vfs.FS
	Path     string      // of the journal
	MakeRoom func() bool // frees space on a full disk, and reports whether it could
	Log      *slog.Logger
}

// A DB is the index together with the changes that have not reached it yet. Stop must not
// overlap Stage or Start. Otherwise it is safe for concurrent use.
type DB struct {
	c     Config
	syncs atomic.Uint64

	// These belong to the goroutine that has set writing.
	file       vfs.File
	generation uint64 // of the records that the index lacks
	exists     bool   // the index depends on the file
	nextBlock  int

	mu       sync.RWMutex
	idle     sync.Cond // signalled when writing ends
	active   bool      // between Activate and Stop
	started  bool      // between Start and Stop
	writing  bool
	staged   record  // only in memory, and still growing
	queue    []*step // older than staged, oldest first; a step stays until it has succeeded
	logged   layer   // in the journal, and not in the index
	count    uint64  // calls of Stage and StageCall so far
	queued   uint64  // count of the latest step
	overflow uint64  // count when staged was last full
	diskFull error   // of the last step, if it found no space
	required uint64  // count at the last call of Require
	durable  uint64  // count up to which a power cut loses nothing
	timer    *time.Timer
	broken   error
}

// New returns a DB without a journal. Call Recover before using it.
func New(c Config) *DB {
	d := &DB{c: c}
	d.idle.L = &d.mu
	return d
}

// Activate makes all later changes go through Stage.
func (d *DB) Activate() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.active = true
}

// Started reports whether syncs go to the journal.
func (d *DB) Started() bool {
	d.mu.RLock()
	defer d.mu.RUnlock()
	return d.started
}

// Active reports whether changes must go through Stage.
func (d *DB) Active() bool {
	d.mu.RLock()
	defer d.mu.RUnlock()
	return d.active
}

// Failing returns the error of a failed write, after which nothing is accepted.
func (d *DB) Failing() error {
	d.mu.RLock()
	defer d.mu.RUnlock()
	return d.broken
}

// Syncs returns how often the journal has been synced.
func (d *DB) Syncs() uint64 { return d.syncs.Load() }

// Stage applies a batch and its payloads in memory, all or nothing. It never waits for the disk.
// A full record becomes required, so callers limit their memory with Barrier or AwaitRoom.
func (d *DB) Stage(b *kv.Batch, payloads []segment.Run) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.broken != nil {
		return d.broken
	}
	if !fitsIndex(b.Len(), b.Size()) {
		return fmt.Errorf("journal: batch of %d keys and %d bytes: %w", b.Len(), b.Size(), fault.ErrTooLarge)
	}
	if !fitsIndex(len(d.staged.changes)+b.Len(), d.staged.size+b.Size()) || d.staged.payloadBytes() > maxStagedPayload {
		d.overflow, d.required = d.count, d.count
		if d.diskFull != nil {
			return d.diskFull
		}
		d.queueStaged()
	}
	d.c.Segments.Stage(payloads)
	d.staged.payloads = append(d.staged.payloads, payloads...)
	b.Each(func(key, value []byte, deleted bool) { d.staged.put(&change{key, value, deleted}) })
	d.count++
	d.armTimer()
	return nil
}

func (d *DB) armTimer() {
	if d.timer == nil {
		d.timer = time.AfterFunc(maxDelay, d.syncLate)
	}
}

func (d *DB) stopTimer() {
	if d.timer != nil {
		d.timer.Stop()
		d.timer = nil
	}
}

// syncLate syncs the changes that nobody has waited for.
func (d *DB) syncLate() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.stopTimer()
	_ = d.syncTo(d.count) // on a full disk the timer is set again, and Failing reports other errors
}

// Require makes later barriers wait for everything that has been staged so far.
func (d *DB) Require() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.required = d.count
}

// Barrier returns a function that makes the changes required so far durable. All who call such
// functions at the same time share one sync.
func (d *DB) Barrier() func() error {
	d.mu.RLock()
	defer d.mu.RUnlock()
	target := d.required
	return func() error {
		d.mu.Lock()
		defer d.mu.Unlock()
		return d.syncTo(target)
	}
}

// write runs do as the only writer. The caller holds mu, which is released meanwhile. After any
// error but a full disk, the contents of the files are unknown until the next start.
func (d *DB) write(do func() error) error {
	for d.writing {
		d.idle.Wait()
	}
	if d.broken != nil {
		return d.broken
	}
	d.writing = true
	d.mu.Unlock()
	err := fault.Full(do())
	if errors.Is(err, fault.ErrFull) && d.c.MakeRoom() {
		err = fault.Full(do())
	}
	d.mu.Lock()
	d.writing = false
	d.idle.Broadcast()
	if err != nil && !errors.Is(err, fault.ErrFull) {
		d.broken = fmt.Errorf("journal: %w (%w)", fault.ErrBroken, err)
		return d.broken
	}
	return err
}

// appendRecord writes a record to the journal, after a checkpoint if it would not fit.
func (d *DB) appendRecord(staged *record) error {
	r, logged := d.coalesce(staged)
	if r.payloadBytes() > maxInline {
		if err := d.c.Segments.Flush(); err != nil {
			return err
		}
		r.payloads = nil
	}
	body := r.encode()
	if d.nextBlock+blocksFor(body) > fileBlocks || !fitsIndex(len(logged.changes), logged.size) {
		if err := d.checkpoint(); err != nil {
			return err
		}
		logged = r.layer
	}
	if err := d.writeBlocks(encodeBlocks(d.generation, body)); err != nil {
		return err
	}
	d.syncs.Add(1)
	d.nextBlock += blocksFor(body)
	d.mu.Lock()
	defer d.mu.Unlock()
	d.logged = logged
	return nil
}

// coalesce returns what to write for staged, and d.logged as it will be with that record. A key
// that was set and deleted again is left out, so that short-lived data never reaches the disk.
func (d *DB) coalesce(staged *record) (r record, logged layer) {
	index := d.c.Index.View()
	defer index.Close()
	inIndex := func(key []byte) bool {
		_, err := index.Get(key)
		return !errors.Is(err, kv.ErrNotFound)
	}
	r.payloads = staged.payloads
	logged = d.logged.clone()
	for _, c := range staged.changes {
		switch {
		case !c.deleted || inIndex(c.key):
			r.put(c)
			logged.put(c)
		case logged.get(c.key) != nil:
			r.put(c)
			logged.remove(c.key)
		}
	}
	return r, logged
}
