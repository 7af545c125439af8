package kv

import (
	"errors"
	"fmt"
	"path/filepath"

	"github.com/dgraph-io/badger/v4"
)

// Badger writes to its files when it opens them, through mappings: on a disk
// without room that kills the process. There the map is opened to be read alone,
// and opened anew when somebody has made room. Looking through the files
// (heal.go) then has to leave logs that end where their last entry does, which
// badger otherwise sees to itself.

// ErrBusy is returned by Resume while somebody reads.
var ErrBusy = errors.New("is being read")

// ReadOnly reports whether the map was opened with Options.ReadOnly, and not
// resumed since.
func (d *DB) ReadOnly() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.readOnly
}

// Resume opens a map for writing that was opened to be read alone. Readers wait
// meanwhile; if there are any, it returns ErrBusy.
func (d *DB) Resume() error {
	if !d.ReadOnly() {
		return nil
	}
	err := ErrBusy
	d.users.alone(func() { err = d.reopen() })
	return err
}

func (d *DB) reopen() error {
	open := d.reopenFiles
	if d.standIn != nil {
		open = d.relieve
	}
	db, err := open()
	if err != nil {
		return fmt.Errorf("kv: open for writing: %w", err)
	}
	d.mu.Lock()
	d.db, d.readOnly = db, false
	d.mu.Unlock()
	d.log = newestLog(d.dir)
	d.space.extend(d.dir, d.log, 0)
	return d.syncDir()
}

// reopenFiles returns the files open for writing. After an error they are read on.
func (d *DB) reopenFiles() (*badger.DB, error) {
	d.o.Apart(func() { _ = d.db.Close() }) // it has written nothing that could fail
	db, err := d.openBadger(false)
	if err == nil {
		return db, nil
	}
	again := d.openToRead()
	if again != nil {
		d.users.bar()
		d.breakDown(again)
	}
	return nil, errors.Join(err, again)
}

// openToRead opens the map without taking any room. Badger reads its files where they
// are sound and all there; else a stand-in serves.
func (d *DB) openToRead() error {
	found, err := examine(d.dir)
	if err != nil {
		return fmt.Errorf("kv: look through %s: %v", d.dir, err)
	}
	if len(found.what) == 0 && exists(filepath.Join(d.dir, manifestName)) {
		h := d.healer()
		h.full = true
		if h.heal() == nil {
			if db, err := d.openBadger(true); err == nil {
				d.db = db
				return nil
			}
		}
	}
	return d.openStandIn(found)
}
