package kv

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/y"

	"outrider/store/keep"
)

// maxStandIn is the most bytes of keys and values that a standIn holds: a quarter of the
// smallest supported machine's memory.
const maxStandIn = 128 << 20

// A standIn is the state of an in-memory database that replaces damaged files while the disk is
// too full to repair them. That database holds all data that can be salvaged. The files are not
// changed until Resume.
type standIn struct {
	lock          *os.File // the directory lock, which Badger does not hold meanwhile
	found         damage
	unsettled     bool     // the database's owner may write, to restore consistency after a loss
	pendingWrites []*Batch // those writes, which Resume replays on the files
}

// damage lists the repairs that the files need.
type damage struct {
	repairs []string // file name and description of each, sorted
	lost    bool     // some repair loses data
}

func examine(dir string) (d damage, err error) {
	err = Examine(dir, func(path, done string, lost bool) {
		d.repairs = append(d.repairs, filepath.Base(path)+" "+done)
		d.lost = d.lost || lost
	})
	slices.Sort(d.repairs)
	return d, err
}

// openStandIn loads the files into an in-memory database. Badger must not have the directory open.
func (d *DB) openStandIn(found damage) error {
	lock, err := lockDir(d.dir)
	if err != nil {
		return err
	}
	var db *badger.DB
	d.o.Apart(func() {
		if db, err = badger.Open(small("").WithInMemory(true).WithLogger(d.watcher)); err != nil {
			return
		}
		if err = loadNewest(db, d.dir); err != nil {
			_ = db.Close() // it is in memory
		}
	})
	if err != nil {
		return errors.Join(fmt.Errorf("kv: read %s into memory: %w", d.dir, err), lock.Close())
	}
	if len(found.repairs) > 0 {
		d.o.Log.Warn("kv: the index is damaged and its disk is full: what can be saved is read from memory, and is written when there is room", "files", len(found.repairs))
	}
	d.db, d.standIn = db, &standIn{lock: lock, found: found, unsettled: found.lost || d.Unsettled()}
	return nil
}

// loadNewest copies the newest value of each key in dir into db. It reads the files twice, so
// that only one of them is in memory at a time.
func loadNewest(db *badger.DB, dir string) error {
	newest := map[string]uint64{}
	if err := walkFiles(dir, func(key []byte, _ y.ValueStruct) {
		name := string(y.ParseKey(key))
		newest[name] = max(newest[name], y.ParseTs(key))
	}); err != nil {
		return err
	}
	out := db.NewWriteBatch()
	defer out.Cancel()
	var refused error
	size := 0
	err := walkFiles(dir, func(key []byte, v y.ValueStruct) {
		name := y.ParseKey(key)
		if refused != nil || v.Meta&bitDelete != 0 || string(name) == finKey || y.ParseTs(key) != newest[string(name)] {
			return
		}
		size += len(key) + len(v.Value)
		if size > maxStandIn {
			refused = fmt.Errorf("it has more than %d MiB: %w", maxStandIn>>20, ErrFull)
			return
		}
		refused = out.Set(bytes.Clone(name), bytes.Clone(v.Value))
	})
	return errors.Join(err, refused, out.Flush())
}

// ReadClosed returns the value that a key would have after Open, or nil. It reads all files of the
// database in dir, which must not be open, and changes none.
func ReadClosed(dir string, key []byte) (value []byte, err error) {
	if !exists(dir) {
		return nil, nil
	}
	var newest uint64
	err = walkFiles(dir, func(versioned []byte, v y.ValueStruct) {
		if bytes.Equal(y.ParseKey(versioned), key) && y.ParseTs(versioned) >= newest {
			newest = y.ParseTs(versioned)
			value = append([]byte(nil), v.Value...) // a deletion has no value
		}
	})
	return value, err
}

// walkFiles visits every version of every key that a repair would leave in dir. It skips
// unreadable data, which examine has already reported.
func walkFiles(dir string, visit func(key []byte, v y.ValueStruct)) error {
	h := dryRunHealer(dir, func(string, string, bool) {})
	list, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	tables := map[uint64]bool{}
	for _, e := range list {
		ext := filepath.Ext(e.Name())
		switch n, err := strconv.ParseUint(strings.TrimSuffix(e.Name(), ext), 10, 32); {
		case err != nil:
		case ext == tableExt:
			tables[n] = true
		case ext == logExt:
			raw, _, _ := keep.ReadRotten(h.path(e.Name()))
			saved, _ := salvageLog(raw)
			walkLog(saved, visit)
		}
	}
	listed, _, err := h.readManifest(tables)
	for id := range listed {
		raw, _, _ := keep.ReadRotten(h.tablePath(id))
		blocks, _ := goodBlocks(raw)
		walkBlocks(blocks, visit)
	}
	return err
}

// Unsettle announces that the database's owner has found keys missing and is about to restore
// consistency. From then until Settled, Write accepts batches even on a full disk. No other
// goroutine may be using the database yet.
func (d *DB) Unsettle() error {
	if !d.ReadOnly() {
		return d.healer().unsettle()
	}
	if d.standIn == nil {
		d.o.Apart(func() { _ = d.db.Close() }) // it has written nothing that could fail
		if err := d.openStandIn(damage{}); err != nil {
			return err
		}
	}
	d.standIn.unsettled = true
	return nil
}

// mend implements Write on a full disk. It accepts only writes that restore
// consistency, and keeps them for replay.
func (d *DB) mend(b *Batch) error {
	s := d.standIn
	if s == nil || !s.unsettled {
		return fmt.Errorf("kv: write: %w", ErrFull)
	}
	if err := errors.Join(d.commit(d.db, b)); err != nil {
		return fmt.Errorf("kv: write: %w", translate(err))
	}
	kept := new(Batch)
	kept.Merge(b)
	s.pendingWrites = append(s.pendingWrites, kept)
	return nil
}

// leaveStandIn repairs the files, opens them for writing, and replays the stand-in's writes.
// After an error the stand-in stays in use.
func (d *DB) leaveStandIn() (db *badger.DB, err error) {
	s, h := d.standIn, d.healer()
	_ = s.lock.Close() // nothing was written to it
	defer func() {
		if err != nil {
			s.lock, _ = lockDir(d.dir) // if another process took the lock, the next attempt fails
		}
	}()
	found, err := examine(d.dir)
	if err == nil {
		err = h.heal()
	}
	if err == nil && len(s.pendingWrites) > 0 {
		err = h.unsettle() // in case the process is killed between two batches
	}
	if err != nil {
		return nil, err
	}
	if db, err = d.openBadger(false); err != nil {
		return nil, err
	}
	for _, b := range s.pendingWrites {
		if err = errors.Join(d.commit(db, b)); err != nil {
			break
		}
	}
	// If the files were damaged further in the meantime, the marker file that Unsettled checks
	// stays, and the next start restores consistency.
	if err == nil && !s.unsettled && slices.Equal(found.repairs, s.found.repairs) {
		err = d.settleFiles()
	}
	if err != nil {
		d.o.Apart(func() { _ = db.Close() })
		return nil, translate(err)
	}
	d.o.Apart(func() { _ = d.db.Close() }) // it is in memory
	d.standIn = nil
	return db, nil
}
