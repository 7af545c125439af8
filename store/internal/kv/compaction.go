package kv

import (
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"
	_ "unsafe" // for go:linkname

	"github.com/dgraph-io/badger/v4"
)

// Badger's two compactors each look for work every 50 ms, which keeps a processor from sleeping.
// No option changes that. Its exported alternative, Flatten, rewrites the whole index each time.
// So this file calls the two methods with which Flatten pauses the compactors, while reads and
// writes go on. A version of Badger without them fails to link.

//go:linkname stopCompactions github.com/dgraph-io/badger/v4.(*DB).stopCompactions
func stopCompactions(*badger.DB)

//go:linkname startCompactions github.com/dgraph-io/badger/v4.(*DB).startCompactions
func startCompactions(*badger.DB)

// compactionCheck is the interval at which running compactors are checked for remaining work.
const compactionCheck = 2 * time.Second

// A compaction runs Badger's compactors only while they have work. Work arises only when a full
// log becomes a table. The methods of a nil compaction do nothing.
type compaction struct {
	newLog  chan struct{} // holds at most one signal
	closing chan struct{}
	running sync.WaitGroup
}

// superviseCompactors takes control of the compactors of d.db, which is open for writing.
func (d *DB) superviseCompactors() {
	db := d.db
	d.o.Apart(func() {
		c := &compaction{newLog: make(chan struct{}, 1), closing: make(chan struct{})}
		c.running.Go(func() { c.run(db) })
		d.compaction = c
	})
}

func (c *compaction) run(db *badger.DB) {
	for {
		select {
		case <-time.After(compactionCheck):
		case <-c.newLog:
			continue
		case <-c.closing:
			return
		}
		if needsCompactors(db) {
			continue
		}
		stopCompactions(db)
		if !needsCompactors(db) { // a compaction that just ended may have filled the next level
			select {
			case <-c.newLog:
			case <-c.closing:
			}
		}
		startCompactions(db)
	}
}

// needsCompactors reports whether a log is about to become a table, or a level is too large.
func needsCompactors(db *badger.DB) bool {
	files, err := os.ReadDir(db.Opts().Dir)
	logs := slices.DeleteFunc(files, func(f os.DirEntry) bool { return filepath.Ext(f.Name()) != logExt })
	if err != nil || len(logs) > 1 {
		return true
	}
	return slices.ContainsFunc(db.Levels(), func(l badger.LevelInfo) bool { return l.Score >= 1 })
}

// wake starts the compactors. Call it whenever Badger has begun a new log, or writes will stall.
func (c *compaction) wake() {
	if c == nil {
		return
	}
	select {
	case c.newLog <- struct{}{}:
	default:
	}
}

// close leaves the compactors running, as Badger's Close expects.
func (c *compaction) close() {
	if c != nil {
		close(c.closing)
		c.running.Wait()
	}
}
