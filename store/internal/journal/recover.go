package journal

import (
	"encoding/binary"
	"errors"
	"fmt"

	"outrider/store/internal/fault"
	"outrider/store/internal/kv"
	"outrider/store/internal/segment"
	"outrider/store/internal/vfs"
)

// Recover reads the journal that a crash has left into memory, and writes nothing. If records
// are missing, it applies the others and reports the loss. The caller must then restore the
// index's consistency.
func (d *DB) Recover() (lost bool, err error) {
	value, err := d.c.Index.Get(keyGeneration)
	if err != nil && !errors.Is(err, kv.ErrNotFound) {
		return false, err
	}
	return d.replay(value)
}

// Examine reports whether Recover would find a loss in the journal at path, whose index is in
// indexDir and is not open. It changes nothing.
func Examine(path, indexDir string) (lost bool, err error) {
	value, err := kv.ReadClosed(indexDir, keyGeneration)
	if err != nil {
		return false, err
	}
	return New(Config{Segments: segment.New(vfs.OS{}, ""), FS: vfs.OS{}, Path: path}).replay(value)
}

// replay does the work of Recover, given the index's value of keyGeneration.
func (d *DB) replay(value []byte) (lost bool, err error) {
	if len(value) == 9 {
		d.generation, d.exists = binary.BigEndian.Uint64(value), value[8] == 1
	}
	raw, err := d.readFile()
	if err != nil {
		return false, fmt.Errorf("journal: read: %w", err)
	}
	generation, bodies, damaged := parseBlocks(raw, d.generation)
	if len(bodies) == 0 { // nothing was synced since the last checkpoint
		return d.exists && (damaged || raw == nil), nil
	}
	lost = damaged || generation > d.generation // the latter if the index has lost a checkpoint
	d.generation, d.exists = generation, true
	for _, body := range bodies {
		r, ok := parseRecord(body)
		lost = lost || !ok
		d.c.Segments.Stage(r.payloads)
		for _, c := range r.changes {
			d.logged.put(c)
		}
	}
	return lost, nil
}

// readFile returns the journal with zeros for unreadable pages, or nil if there is none.
func (d *DB) readFile() ([]byte, error) {
	f, err := d.c.FS.Open(d.c.Path)
	if fault.Gone(err) || vfs.Rotten(err) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer f.Close()
	raw := make([]byte, fileSize)
	for at := 0; at < fileSize; at += pageSize {
		_, _ = f.ReadAt(raw[at:at+pageSize], int64(at)) // zeros have a wrong CRC
	}
	return raw, nil
}
