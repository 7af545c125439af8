package coresync

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
)

// ledgerRows is the capacity of each of a ledger's two files, in entries. Together the files
// have room for all the items that a node can know.
const ledgerRows = 150_000

const (
	uploadRank = 1 << 31 // added to the rank of an upload
	ledgerRow  = 16      // bytes of an entry
	ledgerHead = "outrider core ledger 1\n"
)

// A Ledger is a persistent set of the items that are known to be at the core, so that a node
// does not upload them again. It is only a cache: an item whose entry is lost is uploaded once
// more, and the core rejects the duplicate. So the files are not synced, and damage is
// tolerated. The caller verifies entries at the core, and removes those that the core has lost.
//
// The 16-byte entries are in two files. When the newer file is full, it replaces the older one.
// A Ledger is safe for concurrent use.
type Ledger struct {
	dir  string
	core string // the core's id in hex

	mu       sync.Mutex
	old, cur ledgerEntries // entries of the older and the newer file
	added    uint32        // entries read or added since it was opened
	file     *os.File      // the newer file; nil if closed or not writable
	rows     int           // capacity of each file; smaller in tests
}

// ledgerEntries maps the entries of one file to their ranks; see Ledger.Rank.
type ledgerEntries map[[16]byte]uint32

// encode returns the file's content: the header, then the entries by ascending rank.
func (set ledgerEntries) encode() []byte {
	keys := slices.SortedFunc(maps.Keys(set), func(a, b [16]byte) int { return cmp.Compare(set[a], set[b]) })
	out := append(make([]byte, 0, len(ledgerHead)+len(keys)*ledgerRow), ledgerHead...)
	for _, key := range keys {
		out = append(out, key[:]...)
	}
	return out
}

// OpenLedger opens the ledger of one core in dir.
func OpenLedger(dir string, core [16]byte) (*Ledger, error) {
	return openLedger(dir, core, ledgerRows)
}

func openLedger(dir string, core [16]byte, rows int) (l *Ledger, err error) {
	l = &Ledger{dir: dir, core: hex.EncodeToString(core[:]), rows: rows}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("coresync: ledger: %w", err)
	}
	if l.old, err = l.read("old"); err != nil {
		return nil, err
	}
	if l.cur, err = l.read("new"); err != nil {
		return nil, err
	}
	return l, l.rewrite()
}

func (l *Ledger) path(which string) string {
	return filepath.Join(l.dir, "ledger-"+l.core[:16]+"-"+which)
}

// read loads the file "old" or "new". A missing or damaged file yields the entries that can be
// read, and no error.
func (l *Ledger) read(which string) (set ledgerEntries, err error) {
	set = ledgerEntries{}
	f, err := os.Open(l.path(which))
	if errors.Is(err, fs.ErrNotExist) {
		return set, nil
	}
	if err != nil {
		return nil, fmt.Errorf("coresync: ledger: %w", err)
	}
	defer f.Close()
	r := bufio.NewReader(io.LimitReader(f, int64(len(ledgerHead)+l.rows*ledgerRow)))
	head := make([]byte, len(ledgerHead))
	if _, err := io.ReadFull(r, head); err != nil || !bytes.Equal(head, []byte(ledgerHead)) {
		return set, nil
	}
	for {
		var row [ledgerRow]byte
		if _, err := io.ReadFull(r, row[:]); err != nil {
			return set, nil // the end, or a row that a power failure truncated
		}
		l.added++
		set[row] = uploadRank + l.added
	}
}

// rewrite writes l.cur to the newer file, and keeps that open for appending.
func (l *Ledger) rewrite() error {
	f, err := os.OpenFile(l.path("new"), os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return fmt.Errorf("coresync: ledger: %w", err)
	}
	if _, err := f.Write(l.cur.encode()); err != nil {
		f.Close()
		return fmt.Errorf("coresync: ledger: %w", err)
	}
	l.file = f
	return nil
}

// Has reports whether an entry is known to be at the core.
func (l *Ledger) Has(key [16]byte) bool { return l.Rank(key) != 0 }

// Rank orders the entries: uploads above downloads, and later ones above earlier ones. It is 0
// for an entry that is not there. After a restart, all entries count as uploads.
func (l *Ledger) Rank(key [16]byte) uint32 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return max(l.cur[key], l.old[key])
}

// Len returns the number of entries.
func (l *Ledger) Len() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.cur) + len(l.old)
}

// Add records an uploaded item. If the disk is full, the entry lasts only until the next start.
func (l *Ledger) Add(key [16]byte) { l.add(key, uploadRank) }

// AddDownloaded is Add for an item that was downloaded. It ranks below uploads, because it may
// have been at the core for a long time.
func (l *Ledger) AddDownloaded(key [16]byte) { l.add(key, 0) }

func (l *Ledger) add(key [16]byte, base uint32) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.cur[key] != 0 || l.old[key] != 0 {
		return
	}
	if len(l.cur) >= l.rows {
		l.rotate()
	}
	l.added++
	l.cur[key] = base + l.added
	if l.file != nil {
		_, _ = l.file.Write(key[:])
	}
}

// Remove forgets entries. It rewrites the files, so pass many keys in one call. A file that
// cannot be written is left shorter, which only causes repeated uploads.
func (l *Ledger) Remove(keys ...[16]byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	old, cur := len(l.old), len(l.cur)
	for _, key := range keys {
		delete(l.old, key)
		delete(l.cur, key)
	}
	if len(l.old) != old {
		_ = os.WriteFile(l.path("old"), l.old.encode(), 0o600)
	}
	if len(l.cur) != cur {
		_ = l.closeFile()
		_ = l.rewrite()
	}
}

// rotate makes the newer file the older one, and starts an empty newer file.
func (l *Ledger) rotate() {
	_ = l.closeFile()
	_ = os.Rename(l.path("new"), l.path("old"))
	l.old, l.cur = l.cur, ledgerEntries{}
	_ = l.rewrite()
}

// Close closes the file.
func (l *Ledger) Close() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.closeFile()
}

func (l *Ledger) closeFile() error {
	if l.file == nil {
		return nil
	}
	err := l.file.Close()
	l.file = nil
	return err
}
