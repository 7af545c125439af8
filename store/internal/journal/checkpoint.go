package journal

import (
	"encoding/binary"
	"errors"
	"fmt"
	"path/filepath"

	"outrider/store/internal/fault"
	"outrider/store/internal/kv"
)

// keyGeneration is the index's key for the generation of the journal's valid records. A
// checkpoint raises it in the transaction that stores those records, and so empties the journal.
// The value is the generation (8 bytes), and a byte that is 1 while the journal must exist.
var keyGeneration = []byte{'w'}

// fitsIndex reports whether changes fit in one transaction of the index, together with the
// generation and the caller's batch for Stop.
func fitsIndex(keys, size int) bool { return keys <= kv.MaxBatchOps-8 && size <= kv.MaxBatch-1024 }

func setGeneration(b *kv.Batch, generation uint64, exists byte) {
	b.Set(keyGeneration, append(binary.BigEndian.AppendUint64(nil, generation), exists))
}

// Start creates the journal. The small batch b is written in the transaction that makes the
// index depend on it. There must be no journal yet. After a failure the DB goes on without one.
func (d *DB) Start(b *kv.Batch) error {
	var startErr error
	syncErr := d.syncAndWrite(func() error {
		startErr = d.start(b)
		return nil
	})
	return errors.Join(syncErr, startErr)
}

func (d *DB) start(b *kv.Batch) error {
	if !d.Active() {
		return errors.New("journal: changes are not staged yet")
	}
	if err := d.createFile(); err != nil {
		return fmt.Errorf("journal: create: %w", errors.Join(err, d.removeFile()))
	}
	setGeneration(b, d.generation+1, 1)
	if err := d.c.Index.Write(b); err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.generation++
	d.nextBlock = 0
	d.started, d.exists = true, true
	return nil
}

// createFile writes the whole file, so that a later sync changes no metadata and needs no space.
func (d *DB) createFile() (err error) {
	if err := d.removeFile(); err != nil {
		return err
	}
	d.file, err = d.c.FS.Create(d.c.Path)
	if err != nil {
		return err
	}
	// Larger writes would get larger folios in the page cache, which are dirtied as a whole.
	empty := encodeBlocks(0, nil)
	for at := int64(0); at < fileSize; at += pageSize {
		if _, err := d.file.WriteAt(empty, at); err != nil {
			return err
		}
	}
	if err := d.file.Sync(); err != nil {
		return err
	}
	return d.c.FS.SyncDir(filepath.Dir(d.c.Path))
}

func (d *DB) closeFile() {
	if d.file != nil {
		_ = d.file.Close() // every write that counts was synced
		d.file = nil
	}
}

func (d *DB) removeFile() error {
	d.closeFile()
	err := d.c.FS.Remove(d.c.Path)
	if fault.Gone(err) {
		return nil
	}
	if err != nil {
		return err
	}
	return d.c.FS.SyncDir(filepath.Dir(d.c.Path))
}

func (d *DB) syncAndWrite(do func() error) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := d.syncTo(d.count); err != nil {
		return err
	}
	return d.write(do)
}

func (d *DB) checkpoint() error {
	var b kv.Batch
	setGeneration(&b, d.generation+1, 1)
	if err := d.storeLayer(&d.logged, &b); err != nil {
		return err
	}
	d.generation++
	d.nextBlock = 0
	return nil
}

// storeLayer writes the payloads to their segments, and then l and last to the index. It empties l.
func (d *DB) storeLayer(l *layer, last *kv.Batch) error {
	if !d.c.Index.ReadOnly() {
		if err := d.c.Segments.Flush(); err != nil {
			return err
		}
	}
	var b kv.Batch
	for _, c := range l.changes {
		// Only a recovered journal can exceed one transaction. It stays valid until the last.
		if !fitsIndex(b.Len()+1, b.Size()+c.cost()) {
			if err := d.c.Index.Write(&b); err != nil {
				return err
			}
			b = kv.Batch{}
		}
		if c.deleted {
			b.Delete(c.key)
		} else {
			b.Set(c.key, c.value)
		}
	}
	b.Merge(last)
	if err := d.c.Index.Write(&b); err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	*l = layer{}
	return nil
}

// Stop moves a started or recovered journal to the index and the segments, and removes it. The
// small batch b is written in the transaction that makes the index independent of it.
//
// A read-only index must be in repair (kv.DB.Unsettle). The files then stay as they are, and the
// caller flushes the segments before it resumes the index.
func (d *DB) Stop(b *kv.Batch) error {
	return d.syncAndWrite(func() error {
		d.mu.Lock()
		d.active, d.started = false, false
		d.mu.Unlock()
		if !d.exists && b.Len() == 0 {
			return nil
		}
		setGeneration(b, d.generation+1, 0)
		if err := d.storeLayer(&d.logged, b); err != nil {
			return err
		}
		d.generation++
		d.exists = false
		if d.c.Index.ReadOnly() {
			return nil
		}
		return d.removeFile()
	})
}

// Close releases the file. Unless Stop has succeeded, the next Recover finds what was synced.
func (d *DB) Close() {
	d.mu.Lock()
	defer d.mu.Unlock()
	for d.writing {
		d.idle.Wait()
	}
	d.stopTimer()
	d.closeFile()
	d.active = false
	d.staged, d.queue, d.logged = record{}, nil, layer{}
	if d.broken == nil && d.durable < d.count {
		d.broken = kv.ErrClosed
	}
}
