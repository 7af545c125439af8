package kv

import (
	"errors"
	"fmt"
	"path/filepath"

	"github.com/dgraph-io/badger/v4"
)

// This file handles a full disk. Badger writes to its files through memory mappings when it
// opens them, which kills the process if the disk is full. The database is then opened
// read-only, and reopened for writing once there is space. For a read-only open, the repair
// pass (heal.go) must truncate each log after its last entry, which Badger otherwise does
// itself.

// ErrBusy is returned by Resume while a read is in progress.
var ErrBusy = errors.New("is being read")

// ReadOnly reports whether the database was opened with Options.ReadOnly and has not been
// resumed since.
func (d *DB) ReadOnly() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.readOnly
}

// Resume reopens a read-only database for writing. It returns ErrBusy if a read is in progress.
// New reads wait until it has finished.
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
		open = d.leaveStandIn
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
	d.superviseCompactors()
	return d.syncDir()
}

// reopenFiles reopens the files for writing. If that fails, it reopens them read-only.
func (d *DB) reopenFiles() (*badger.DB, error) {
	d.o.Apart(func() { _ = d.db.Close() }) // it has written nothing that could fail
	db, err := d.openBadger(false)
	if err == nil {
		return db, nil
	}
	readErr := d.openToRead()
	if readErr != nil {
		d.users.bar()
		d.breakDown(readErr)
	}
	return nil, errors.Join(err, readErr)
}

// openToRead opens the database without using disk space. Badger reads the files itself if they
// are intact and complete. Otherwise an in-memory copy, the standIn, serves reads.
func (d *DB) openToRead() error {
	found, err := examine(d.dir)
	if err != nil {
		return fmt.Errorf("kv: look through %s: %v", d.dir, err)
	}
	if len(found.repairs) == 0 && exists(filepath.Join(d.dir, manifestName)) {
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
