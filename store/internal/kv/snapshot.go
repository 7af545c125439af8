package kv

import (
	"sync"

	"github.com/dgraph-io/badger/v4"
)

// A snapshot is a read-only transaction, which several readers may share.
type snapshot struct {
	*badger.Txn
	readers int // guarded by snapshots.mu
}

// snapshots lets reads go on during a write. Badger makes a new transaction wait until the write
// is synced, so Write takes one beforehand, and readers share that.
type snapshots struct {
	mu     sync.Mutex
	shared *snapshot // nil unless a write is in progress
}

// snapshot returns a transaction that sees all writes that have returned. Pass it to release.
func (d *DB) snapshot() *snapshot {
	d.snapshots.mu.Lock()
	defer d.snapshots.mu.Unlock()
	s := d.snapshots.shared
	if s == nil {
		s = new(snapshot)
		d.o.Apart(func() { s.Txn = d.db.NewTransaction(false) })
	}
	s.readers++
	return s
}

func (d *DB) release(s *snapshot) {
	d.snapshots.mu.Lock()
	defer d.snapshots.mu.Unlock()
	s.readers--
	if s.readers == 0 {
		s.Discard()
	}
}

func (d *DB) share(s *snapshot) {
	d.snapshots.mu.Lock()
	defer d.snapshots.mu.Unlock()
	d.snapshots.shared = s
}
