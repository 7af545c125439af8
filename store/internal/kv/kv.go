// Package kv is an ordered, durable map of byte strings. It holds badger, and
// nothing outside it may know that.
//
// Write applies a batch as a whole or not at all and returns after the batch
// is on the disk. It is meant to be called by one writer with everything it
// has gathered (store does that): one batch costs one badger transaction and
// so one sync of badger's log, however many callers are in it.
//
// What was read in badger 4.9.6 and is guarded against here:
//
//   - With SyncWrites off, DB.Sync covers the current log only: a batch just
//     before a log rotation is not covered. SyncWrites is therefore on.
//   - With SyncWrites on, badger syncs its log once for each transaction. Hence
//     one transaction for many callers.
//   - A failing sync of badger's value log is logged and forgotten. No value
//     is large enough to go there: see MaxValue.
//   - A crash between creating (or truncating) and filling (or unlinking) a log
//     leaves a file of no bytes, which badger then refuses to open. Open
//     removes such files: nothing can have been in them.
//   - Badger believes its files. Open looks through them first (heal.go).
//   - The name of a new log is not made durable. Write syncs the folder when a
//     new log has appeared.
//   - On a full disk, storing into a mapped file kills the process. The store
//     keeps a floor of free space for that reason, and logSpace allocates ahead.
package kv

import (
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/options"
	"golang.org/x/sys/unix"

	"outrider/store/internal/fault"
	"outrider/store/keep"
)

var (
	// ErrNotFound is returned by Get for a key that is not there.
	ErrNotFound = fault.ErrNotFound
	// ErrFull is wrapped by errors of writes that found no space.
	ErrFull = errors.New("disk is full")
	// ErrCorrupt is wrapped by errors about files that are not what was
	// written.
	ErrCorrupt = fault.ErrCorrupt
	// ErrInUse is wrapped by Open when another process has the folder.
	ErrInUse = errors.New("in use by another process")
	// ErrClosed is returned after Close.
	ErrClosed = errors.New("closed")
	// ErrTooLarge is wrapped by errors about a key, value or batch beyond its
	// limit.
	ErrTooLarge = fault.ErrTooLarge
	// ErrBroken is wrapped by every Write after one whose sync failed: what
	// the disk holds is then unknown until the next Open.
	ErrBroken = fault.ErrBroken
)

// Limits we chose. A batch must stay below 15 % of badger's memory table, and
// a value below the size at which badger would move it to its value log.
const (
	MaxKey       = 1 << 10  // bytes
	MaxValue     = 72 << 10 // bytes
	MaxBatch     = 480 << 10
	MaxBatchOps  = 4 << 10
	entryBytes   = 64 // what an entry costs besides key and value
	memTable     = 4 << 20
	logThreshold = 512 << 10
)

// Options of Open.
type Options struct {
	Log *slog.Logger // nil discards

	// Shelf keeps what damaged files held; nil keeps nothing.
	Shelf *keep.Shelf

	// ReadOnly opens a map on a disk without room. Write then returns
	// ErrFull, until Resume.
	ReadOnly bool

	// NoSync acknowledges without syncing. It exists so that tests of
	// durability can show that they fail without it.
	NoSync bool

	// Apart, if set, calls a function and returns when that has returned.
	// Tests in virtual time run badger outside of it: its timers, twenty a
	// second, would be most of a week.
	Apart func(func())
}

// A DB is an open map. Get and Scan may be called from any goroutine, Write
// from one at a time.
type DB struct {
	dir     string
	o       Options
	db      *badger.DB // Resume changes it, while nobody is inside
	standIn *standIn   // likewise; nil unless db is in memory
	watcher *watcher
	log     int // number of the newest log seen
	space   logSpace
	syncs   atomic.Uint64

	compaction *compaction // nil while db is read-only

	mu         sync.Mutex
	readOnly   bool
	broken     error
	unreadable error
	dead       chan struct{} // closed when broken is set

	users     users
	snapshots snapshots
}

// Open opens or creates the map in dir.
func Open(dir string, o Options) (*DB, error) {
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("kv: open %s: %v", dir, err)
	}
	if o.Apart == nil {
		o.Apart = func(f func()) { f() }
	}
	d := &DB{dir: dir, o: o, readOnly: o.ReadOnly}
	o.Apart(func() { d.dead = make(chan struct{}) })
	d.watcher = &watcher{log: o.Log, failed: d.breakDown, said: map[string]time.Time{}}
	open := d.openToWrite
	if o.ReadOnly {
		open = d.openToRead
	}
	if err := open(); err != nil {
		return nil, err
	}
	d.log = newestLog(dir)
	if !o.ReadOnly {
		d.space.extend(dir, d.log, 0)
		d.superviseCompactors()
	}
	if err := d.syncDir(); err != nil {
		return nil, errors.Join(err, d.Close())
	}
	return d, nil
}

func (d *DB) healer() healer { return healer{dir: d.dir, shelf: d.o.Shelf, log: d.o.Log} }

func (d *DB) openToWrite() (err error) {
	if err := d.healer().heal(); err != nil {
		return err
	}
	if d.db, err = d.openBadger(false); err != nil {
		return fmt.Errorf("kv: open %s: %w", d.dir, err)
	}
	return nil
}

// openBadger opens badger's files, which were looked through.
func (d *DB) openBadger(readOnly bool) (db *badger.DB, err error) {
	how := small(d.dir).WithSyncWrites(!d.o.NoSync).WithReadOnly(readOnly).WithLogger(d.watcher)
	d.o.Apart(func() { db, err = badger.Open(how) })
	if err != nil {
		return nil, translate(err)
	}
	return db, nil
}

// Unsettled reports whether something was left out of the map because its files
// were damaged, now or at an earlier Open. Keys are then missing, and others may
// have older values or be back. It stays so until Settled is called.
func (d *DB) Unsettled() bool {
	if d.standIn != nil {
		return d.standIn.unsettled
	}
	return exists(filepath.Join(d.dir, unsettledName))
}

// Settled says that the owner of the map has made up for what is missing.
func (d *DB) Settled() error {
	if d.standIn != nil {
		d.standIn.unsettled = false
		return nil
	}
	return d.settleFiles()
}

func (d *DB) settleFiles() error {
	if err := os.Remove(filepath.Join(d.dir, unsettledName)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("kv: settle: %v", err)
	}
	return d.syncDir()
}

// small are the options for boards: 7 MB of heap when idle, where badger's own take
// 90. The value log is never used, so it is as short as badger permits.
func small(dir string) badger.Options {
	return badger.DefaultOptions(dir).
		WithMemTableSize(memTable).
		WithNumMemtables(2).
		WithValueLogFileSize(1 << 20).
		WithBlockCacheSize(0).
		WithIndexCacheSize(0). // only encrypted tables use it, and it has a ticker
		WithNumLevelZeroTables(2).
		WithNumLevelZeroTablesStall(4).
		WithNumCompactors(2).
		WithBaseTableSize(1 << 20).
		WithBaseLevelSize(4 << 20).
		WithCompression(options.None).
		WithValueThreshold(logThreshold).
		WithMetricsEnabled(false).
		WithDetectConflicts(false).
		WithNumGoroutines(1)
}

// translate turns badger's errors, which it has mostly flattened to text itself,
// into ours. TestWordsOfBadger holds the words.
func translate(err error) error {
	text := err.Error()
	has := func(s string) bool { return strings.Contains(text, s) }
	switch {
	case errors.Is(err, badger.ErrKeyNotFound):
		return ErrNotFound
	case errors.Is(err, badger.ErrDBClosed), errors.Is(err, badger.ErrBlockedWrites):
		return ErrClosed
	case errors.Is(err, badger.ErrTxnTooBig):
		return fmt.Errorf("%v: %w", err, ErrTooLarge)
	case errors.Is(err, ErrBroken):
		return err
	case has(unix.ENOSPC.Error()), has(unix.EDQUOT.Error()):
		return fmt.Errorf("%v: %w", err, ErrFull)
	case has("Cannot acquire directory lock"):
		return ErrInUse
	case has("checksum"), has("manifest has bad magic"), has("manifest has unsupported version"), has("file does not exist for table"),
		has("unable to parse"), has("Unable to parse"), has("MANIFEST"), has("Manifest"), has("failed to initialize table"),
		has("Invalid datakey id"), has("Encryption key mismatch"), has("reading sanity text"):
		return fmt.Errorf("%v: %w", err, ErrCorrupt)
	}
	return fmt.Errorf("%v", err) // %v: badger's errors are no part of our API
}

// Get returns a copy of the value at key, or ErrNotFound.
func (d *DB) Get(key []byte) ([]byte, error) {
	v := d.View()
	defer v.Close()
	return v.Get(key)
}

// A View reads several keys from one snapshot, which costs more than a read. It is for one
// goroutine, and holds the snapshot from its first Get until Close.
type View struct {
	d   *DB
	txn *snapshot
}

// View returns a view, which must be closed.
func (d *DB) View() *View { return &View{d: d} }

// Close releases the snapshot.
func (v *View) Close() {
	if v.txn != nil {
		v.d.release(v.txn)
		v.txn = nil
		v.d.users.leave()
	}
}

// Get is DB.Get.
func (v *View) Get(key []byte) (_ []byte, err error) {
	if v.txn == nil {
		if !v.d.users.enter() {
			return nil, ErrClosed
		}
		v.txn = v.d.snapshot()
	}
	defer v.d.guard(&err)()
	item, err := v.txn.Get(key)
	if errors.Is(err, badger.ErrKeyNotFound) {
		return nil, ErrNotFound
	}
	if err != nil {
		return nil, fmt.Errorf("kv: get: %w", translate(err))
	}
	value, err := item.ValueCopy(nil)
	if err != nil {
		return nil, fmt.Errorf("kv: get: %w", translate(err))
	}
	return value, nil
}

// A Range says which keys Scan visits: those that begin with Prefix, from
// From on (inclusive, if it is set), backwards if Reverse.
type Range struct {
	Prefix   []byte
	From     []byte
	Reverse  bool
	KeysOnly bool
}

// A Pair is a key with its value. Both are valid until the scan's next step.
type Pair struct{ Key, Value []byte }

// Scan visits a range in the state of the moment Scan began. Close waits for
// scans, so end them.
func (d *DB) Scan(r Range) iter.Seq2[Pair, error] {
	return func(yield func(Pair, error) bool) {
		if !d.users.enter() {
			yield(Pair{}, ErrClosed)
			return
		}
		defer d.users.leave()
		txn := d.snapshot()
		defer d.release(txn)
		it := txn.NewIterator(badger.IteratorOptions{Prefix: r.Prefix, Reverse: r.Reverse})
		defer it.Close()
		for move := func() { it.Seek(r.start()) }; ; move = it.Next {
			p, ok, err := d.step(it, r, move)
			if !ok && err == nil || !yield(p, err) || err != nil {
				return
			}
		}
	}
}

// step moves an iterator and reads what is there. The body of the scan is
// outside of its guard.
func (d *DB) step(it *badger.Iterator, r Range, move func()) (p Pair, ok bool, err error) {
	defer d.guard(&err)()
	if move(); !it.ValidForPrefix(r.Prefix) {
		return p, false, nil
	}
	p, err = read(it.Item(), r.KeysOnly)
	return p, true, err
}

func read(item *badger.Item, keysOnly bool) (Pair, error) {
	p := Pair{Key: item.Key()}
	if keysOnly {
		return p, nil
	}
	if err := item.Value(func(b []byte) error { p.Value = b; return nil }); err != nil {
		return p, fmt.Errorf("kv: scan: %w", translate(err))
	}
	return p, nil
}

// start is the key to seek. Backwards, a key that is larger than all with the
// prefix.
func (r Range) start() []byte {
	switch {
	case r.From != nil:
		return r.From
	case r.Reverse:
		end := append([]byte{}, r.Prefix...)
		for len(end) < MaxKey {
			end = append(end, 0xff)
		}
		return end
	}
	return r.Prefix
}

// Write applies b and returns when it is durable.
func (d *DB) Write(b *Batch) error {
	if !d.users.enter() {
		return ErrClosed
	}
	defer d.users.leave()
	if err := d.state(); err != nil {
		return fmt.Errorf("kv: write: %w", err)
	}
	if err := b.check(); err != nil {
		return err
	}
	if d.ReadOnly() {
		return d.mend(b)
	}
	before := d.snapshot()
	d.share(before)
	refused, err := d.commit(d.db, b)
	d.share(nil)
	d.release(before)
	if refused != nil {
		return fmt.Errorf("kv: write: %w", translate(refused))
	}
	if err == nil {
		d.syncs.Add(1)
		err = d.syncNewLogs()
		d.space.extend(d.dir, d.log, b.size)
	}
	if err != nil {
		err = translate(err)
		d.breakDown(err)
		return fmt.Errorf("kv: write: %w", err)
	}
	return nil
}

// commit writes b; after refused nothing was written, after err that is not
// known.
func (d *DB) commit(db *badger.DB, b *Batch) (refused, err error) {
	d.o.Apart(func() {
		txn := db.NewTransaction(true)
		defer txn.Discard()
		if refused = b.fill(txn); refused == nil {
			err = txn.Commit()
		}
	})
	return refused, err
}

func (d *DB) state() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.broken
}

// breakDown refuses all later writes: after a failed sync Linux forgets which
// pages were not written, so a later sync proves nothing.
func (d *DB) breakDown(cause error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.broken == nil {
		d.broken = fmt.Errorf("%v: %w", cause, ErrBroken)
		close(d.dead)
	}
}

// syncNewLogs makes the names of logs durable that have appeared since.
func (d *DB) syncNewLogs() error {
	fresh := false
	for exists(filepath.Join(d.dir, fmt.Sprintf(logName, d.log+1))) {
		d.log++
		fresh = true
	}
	if !fresh {
		return nil
	}
	d.compaction.wake()
	return d.syncDir()
}

func exists(name string) bool {
	_, err := os.Stat(name)
	return err == nil
}

func (d *DB) syncDir() error {
	if d.o.NoSync {
		return nil
	}
	d.syncs.Add(1)
	if err := keep.SyncDir(d.dir); err != nil {
		return fmt.Errorf("kv: sync %s: %v", d.dir, err)
	}
	return nil
}

// Syncs returns how often Write has made the disk sync.
func (d *DB) Syncs() uint64 { return d.syncs.Load() }

// Size returns the bytes of files the map occupies.
func (d *DB) Size() (uint64, error) {
	list, err := os.ReadDir(d.dir)
	if err != nil {
		return 0, fmt.Errorf("kv: size: %v", err)
	}
	var sum uint64
	for _, e := range list {
		if !strings.HasSuffix(e.Name(), ".sst") {
			continue
		}
		if info, err := e.Info(); err == nil {
			sum += uint64(info.Size())
		}
	}
	return sum + memTable, nil
}

// Close ends the map. It waits for whoever still reads.
func (d *DB) Close() error {
	if !d.users.close() {
		return nil
	}
	var err error
	d.o.Apart(func() { err = d.closeBadger() })
	if d.standIn != nil {
		_ = d.standIn.lock.Close() // nothing was written to it
	}
	if err != nil {
		return fmt.Errorf("kv: close: %w", translate(err))
	}
	return nil
}

// users counts who is inside, so that Close does not unmap files under them.
// A lock would not do: the body of a scan may well call Get.
type users struct {
	mu     sync.Mutex
	n      int
	closed bool
	gone   chan struct{} // closed when the last one leaves after close
}

func (u *users) enter() bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.closed {
		return false
	}
	u.n++
	return true
}

func (u *users) leave() {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.n--; u.n == 0 && u.closed {
		close(u.gone)
	}
}

// alone calls f while nobody is inside and nobody can enter, if that is now.
func (u *users) alone(f func()) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.n == 0 && !u.closed {
		f()
	}
}

// bar lets nobody in any more. It is called by the function that alone calls.
func (u *users) bar() {
	u.closed, u.gone = true, make(chan struct{})
	close(u.gone)
}

// close bars the door and waits; it reports whether this call was the first.
func (u *users) close() bool {
	u.mu.Lock()
	first := !u.closed
	if first {
		u.closed, u.gone = true, make(chan struct{})
		if u.n == 0 {
			close(u.gone)
		}
	}
	u.mu.Unlock()
	<-u.gone
	return first
}
