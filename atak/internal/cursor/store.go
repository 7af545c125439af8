// Package cursor records what each TAK device has received.
//
// Messages arrive in any order, so a cursor is a set of keys rather than an offset. A Store
// keeps the sets of one user on disk, and a Tracker adds to one of them when a connection
// shows that the device has read an event. Whatever is lost here is sent again.
package cursor

import (
	"cmp"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"outrider/atak/depot"
)

const (
	maxEntries = 1 << 16             // per table; the least recently used are evicted
	retention  = 31 * 24 * time.Hour // how long an unused entry is kept
	purpose    = "cursors"
	minRewrite = 1024 // obsolete changes that the file may always hold
)

// Keys encrypt the file; depot.Spool has these methods.
type Keys interface {
	Seal(purpose string, plain []byte) []byte
	Unseal(purpose string, sealed []byte) (plain []byte, earlierKey bool)
}

// A Store is a few tables of strings in an append-only file. Each record is its length
// (4 bytes) and an encrypted JSON object of changes by table and key.
type Store struct {
	path string
	keys Keys
	now  func() time.Time
	room func(bytes int64) error

	closing sync.RWMutex // read-locked by trackers whose connection is ending

	mu      sync.Mutex
	tables  tables
	changes int  // in the file
	stale   bool // the file must be rewritten before it is appended to
}

type tables map[string]map[string]entry

// An entry without a value is a deletion.
type entry struct {
	Value string `json:"v"`
	Used  int64  `json:"t"` // Unix time
}

// Open reads a file up to its first damaged record. room, which may be nil, is asked before a write.
func Open(path string, keys Keys, now func() time.Time, room func(int64) error) *Store {
	s := &Store{path: path, keys: keys, now: now, room: room, tables: tables{}}
	b, err := os.ReadFile(path)
	s.stale = !s.load(b) || err != nil
	if s.stale && len(s.tables) > 0 {
		_ = s.rewrite() // earlier keys expire; on failure the next change tries again
	}
	return s
}

// load applies the records in b. It returns false if one is damaged or uses an earlier key.
func (s *Store) load(b []byte) (current bool) {
	current = true
	for len(b) >= 4 {
		n := binary.BigEndian.Uint32(b)
		b = b[4:]
		if uint64(n) > uint64(len(b)) {
			return false
		}
		var record tables
		plain, earlier := s.keys.Unseal(purpose, b[:n])
		if json.Unmarshal(plain, &record) != nil {
			return false
		}
		s.apply(record)
		b, current = b[n:], current && !earlier
	}
	return current && len(b) == 0
}

func (s *Store) apply(record tables) {
	for name, changes := range record {
		t := s.tables[name]
		if t == nil {
			t = map[string]entry{}
			s.tables[name] = t
		}
		for key, e := range changes {
			t[key] = e
			if e.Value == "" {
				delete(t, key)
			}
		}
		s.changes += len(changes)
		if len(t) > maxEntries {
			byAge := slices.SortedFunc(maps.Keys(t), func(a, b string) int { return cmp.Compare(t[a].Used, t[b].Used) })
			for _, key := range byAge[:len(t)-maxEntries*15/16] {
				delete(t, key)
			}
		}
	}
}

// Get returns a value, or "", and counts as a use.
func (s *Store) Get(table, key string) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	e, ok := s.tables[table][key]
	if ok {
		s.tables[table][key] = entry{e.Value, s.now().Unix()}
	}
	return e.Value
}

// All returns a copy of a table.
func (s *Store) All(table string) map[string]string {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := map[string]string{}
	for key, e := range s.tables[table] {
		out[key] = e.Value
	}
	return out
}

// Set is SetAll for one key.
func (s *Store) Set(table, key, value string) error {
	return s.SetAll(table, map[string]string{key: value})
}

// SetAll changes values durably; "" deletes. After an error the changes hold in memory, and
// are written with the next ones.
func (s *Store) SetAll(table string, values map[string]string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	changes := map[string]entry{}
	for key, v := range values {
		if s.tables[table][key].Value != v {
			changes[key] = entry{v, s.now().Unix()}
		}
	}
	if len(changes) == 0 {
		return nil
	}
	s.apply(tables{table: changes})
	live := 0
	for _, t := range s.tables {
		live += len(t)
	}
	if s.stale || s.changes > 2*live+minRewrite {
		return s.rewrite()
	}
	err := s.append(tables{table: changes})
	if errors.Is(err, fs.ErrNotExist) {
		return s.rewrite()
	}
	s.stale = err != nil
	return err
}

// Prune deletes the entries that have not been used for a month. The caller must just have looked
// up all entries that it still needs, so that a wrong clock deletes none of them.
func (s *Store) Prune(names ...string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	limit := s.now().Add(-retention).Unix()
	for _, name := range names {
		maps.DeleteFunc(s.tables[name], func(_ string, e entry) bool { return e.Used < limit })
	}
}

// Compact drops the named tables, and removes them and all deleted values from the file.
func (s *Store) Compact(drop ...string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, name := range drop {
		delete(s.tables, name)
	}
	return s.rewrite()
}

func (s *Store) encode(record tables) ([]byte, error) {
	plain, err := json.Marshal(record)
	if err == nil && s.room != nil {
		err = s.room(int64(len(plain)))
	}
	if err != nil {
		return nil, fmt.Errorf("atak: save cursors: %w", err)
	}
	sealed := s.keys.Seal(purpose, plain)
	return append(binary.BigEndian.AppendUint32(nil, uint32(len(sealed))), sealed...), nil
}

func (s *Store) append(record tables) error {
	b, err := s.encode(record)
	if err != nil {
		return err
	}
	f, err := os.OpenFile(s.path, os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return err
	}
	_, err = f.Write(b)
	return errors.Join(err, f.Sync(), f.Close())
}

func (s *Store) rewrite() error {
	b, err := s.encode(s.tables)
	if err = errors.Join(err, os.MkdirAll(filepath.Dir(s.path), 0o700)); err == nil {
		err = depot.WriteFile(s.path, b)
	}
	s.stale, s.changes = err != nil, 0
	for _, t := range s.tables {
		s.changes += len(t)
	}
	return err
}
