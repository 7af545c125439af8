package kv

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/dgraph-io/badger/v4/y"
	"golang.org/x/sys/unix"

	"outrider/store/keep"
)

// Badger takes its files as they are: it maps them, so that a sector that
// cannot be read ends the process; it takes damage in the middle of a log for
// the end that a crash tore off, and cuts off what lies behind; it reads tables
// without their sums. So all files are looked through before badger sees them,
// with read(2), and what is damaged is put right, or replaced by what is left of
// it. The damaged files go to the shelf.

// Names in badger's folder.
const (
	logName      = "%05d" + logExt
	logExt       = ".mem"
	valueLogExt  = ".vlog"
	tableExt     = ".sst"
	manifestName = "MANIFEST"
	keysName     = "KEYREGISTRY"
	discardName  = "DISCARD"

	// unsettledName is there from before something was left out until the
	// owner of the map has made up for it.
	unsettledName = "unsettled"
)

// A healer looks through a map's folder.
type healer struct {
	dir   string
	shelf *keep.Shelf
	log   *slog.Logger
	full  bool // the disk has no room, and the map will only be read

	// only, if set, is told what would be done, and nothing is.
	only func(path, done string, lost bool)
}

// Examine says what Open would put right in dir. It changes nothing, and means
// nothing while the map is open.
func Examine(dir string, tell func(path, done string, lost bool)) error {
	if _, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return examiner(dir, tell).files()
}

func examiner(dir string, tell func(path, done string, lost bool)) healer {
	return healer{dir: dir, log: slog.New(slog.DiscardHandler), only: tell}
}

// keep puts a file on the shelf before it is changed, and reports whether it
// may be.
func (h healer) keep(path, done string, lost bool) bool {
	switch {
	case h.only != nil:
		h.only(path, done, lost)
		return false
	case lost:
		h.shelf.Lose(path, done)
	default:
		h.shelf.Keep(path, done)
	}
	return true
}

// tidy removes a file that holds nothing.
func (h healer) tidy(path string) error {
	if h.only != nil {
		return nil
	}
	h.log.Debug("kv: removed an empty file left by a crash", "file", filepath.Base(path))
	return os.RemoveAll(path)
}

// heal does so under badger's own lock (flock on the folder), so that it never
// touches the files of a running process. The lock is given back before badger
// takes it; a process that slips in between heals just the same.
func (h healer) heal() error {
	f, err := lockDir(h.dir)
	if err != nil {
		return err
	}
	defer f.Close()
	if err := h.files(); err != nil {
		return fmt.Errorf("kv: put right %s: %w", h.dir, translate(err))
	}
	return nil
}

// lockDir holds badger's lock until the file is closed.
func lockDir(dir string) (*os.File, error) {
	f, err := keep.OpenLocked(dir, keep.Try)
	if errors.Is(err, keep.ErrLocked) {
		return nil, fmt.Errorf("kv: open %s: %w", dir, ErrInUse)
	}
	if err != nil {
		return nil, fmt.Errorf("kv: open %s: %v", dir, err)
	}
	return f, nil
}

func (h healer) files() error {
	if err := h.checkLock(); err != nil {
		return err
	}
	list, err := os.ReadDir(h.dir)
	if err != nil {
		return err
	}
	tables := map[uint64]bool{}
	for _, e := range list {
		path, ext := h.path(e.Name()), filepath.Ext(e.Name())
		n, numbered := strconv.ParseUint(strings.TrimSuffix(e.Name(), ext), 10, 32)
		switch {
		case !slices.Contains([]string{logExt, valueLogExt, tableExt}, ext):
			continue
		case numbered != nil:
			err = h.remove(path, "is none of the index's files: set aside")
		case ext == logExt:
			err = h.checkLog(path)
		case ext == valueLogExt:
			err = h.checkUnused(path, logHeader, 8)
		default:
			tables[n] = true
		}
		if err != nil {
			return err
		}
	}
	for name, from := range map[string]int{keysName: 28, discardName: 1 << 20} {
		if err := h.checkUnused(h.path(name), from, from); err != nil {
			return err
		}
	}
	return h.checkTables(tables)
}

// checkLock removes what is in the way of badger's file with its process
// number.
func (h healer) checkLock() error {
	if info, err := os.Lstat(h.path("LOCK")); err != nil || info.Mode().IsRegular() {
		return nil
	}
	return h.tidy(h.path("LOCK"))
}

func (h healer) path(name string) string { return filepath.Join(h.dir, name) }

// checkUnused removes a file of badger's that holds nothing for us but the
// wrong bytes: badger makes it anew. What it may hold is zeros, up to zeros,
// in size bytes; of the list of keys, its text.
func (h healer) checkUnused(path string, size, zeros int) error {
	raw, holes, err := keep.ReadRotten(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if filepath.Base(path) == keysName {
		if err == nil && holes == 0 && len(raw) == size && string(raw[16:]) == "Hello Badger" {
			return nil
		}
	} else if err == nil && holes == 0 && (len(raw) == 0 || len(raw) >= size) && allZero(raw[:min(zeros, len(raw))]) {
		if len(raw) > 0 {
			return nil
		}
		return h.tidy(path)
	}
	return h.remove(path, "holds nothing that counts: made anew")
}

func allZero(b []byte) bool {
	for _, c := range b {
		if c != 0 {
			return false
		}
	}
	return true
}

// remove puts a file on the shelf and removes it.
func (h healer) remove(path, done string) error {
	if !h.keep(path, done, false) {
		return nil
	}
	return os.RemoveAll(path)
}

// checkLog looks through a log.
func (h healer) checkLog(path string) error {
	raw, holes, err := keep.ReadRotten(path)
	if err != nil {
		return h.replace(path, nil, true, "cannot be read: set aside")
	}
	if len(raw) == 0 {
		return h.tidy(path)
	}
	out, s := saveLog(raw)
	switch {
	case s.lost:
		return h.replace(path, out, true, "was damaged in the middle: what can be read before and behind the damage was saved")
	case s.mended > 0:
		return h.replace(path, out, false, fmt.Sprintf("had %d changed bytes, which were put right", s.mended))
	case holes > 0:
		return h.replace(path, out, false, "could not be read in parts that count for nothing: written anew")
	case s.torn:
		h.log.Debug("kv: the last change was cut off before it was acknowledged", "file", filepath.Base(path))
	}
	switch {
	case !h.full || len(out) == len(raw):
		return nil
	case len(out) == logHeader:
		return h.tidy(path)
	}
	return os.Truncate(path, int64(len(out)))
}

// replace puts a file on the shelf and writes it anew, or removes it if data
// is empty.
func (h healer) replace(path string, data []byte, lost bool, done string) error {
	if lost {
		if err := h.unsettle(); err != nil {
			return err
		}
	}
	if !h.keep(path, done, lost) {
		return nil
	}
	if info, err := os.Lstat(path); err == nil && info.IsDir() {
		if err := os.RemoveAll(path); err != nil {
			return err
		}
	}
	if len(data) == 0 {
		if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return keep.SyncDir(h.dir)
	}
	return keep.Replace(path, data)
}

// unsettle notes, before anything is left out, that something will be.
func (h healer) unsettle() error {
	if h.only != nil || exists(h.path(unsettledName)) {
		return nil
	}
	return keep.Replace(h.path(unsettledName), nil)
}

// checkTables looks through all tables that count. Those that the manifest
// does not name are left over from a crash, and badger removes them unread.
func (h healer) checkTables(there map[uint64]bool) error {
	listed, changed, err := h.readManifest(there)
	if err != nil {
		return err
	}
	var buf []byte // the tables are of about one size
	for id := range listed {
		kept, err := h.checkTable(h.table(id), &buf)
		if err != nil {
			return err
		}
		if !kept {
			delete(listed, id)
			changed = true
		}
	}
	if !changed || h.only != nil {
		return nil
	}
	if h.full { // and badger must not see it so: even to read, it removes the tables that are not listed
		return unix.ENOSPC
	}
	return keep.Replace(h.path(manifestName), listed.encode())
}

func (h healer) table(id uint64) string { return h.path(fmt.Sprintf("%06d%s", id, tableExt)) }

// checkTable looks through a table and reports whether there still is one.
func (h healer) checkTable(path string, buf *[]byte) (kept bool, err error) {
	raw, holes, err := keep.ReadRottenInto(*buf, path)
	*buf = raw
	if errors.Is(err, fs.ErrNotExist) {
		if err := h.unsettle(); err != nil {
			return false, err
		}
		h.keep(path, "is gone; the node goes on without what was in it", true)
		return false, nil
	}
	if err != nil {
		return false, h.replace(path, nil, true, "cannot be read: set aside; the node goes on without what was in it")
	}
	out, s := saveTable(raw)
	switch {
	case s.sound() && holes == 0:
		return true, nil
	case len(out) == 0:
		return false, h.replace(path, nil, true, "has nothing in it that can be read: set aside")
	case s.lost > 0:
		return true, h.replace(path, out, true, fmt.Sprintf("was damaged: %d blocks are lost, the rest was saved", s.lost))
	case s.index:
		return true, h.replace(path, out, true, "was damaged at its end: what can be found of its blocks was saved")
	}
	return true, h.replace(path, out, false, "had a changed byte, which was put right")
}

// readManifest returns the tables that count. When their list is damaged or
// gone, all that are there do: each key's newest value wins, wherever it lies.
func (h healer) readManifest(there map[uint64]bool) (m manifest, changed bool, err error) {
	path := h.path(manifestName)
	raw, holes, err := keep.ReadRotten(path)
	if errors.Is(err, fs.ErrNotExist) && len(there) == 0 {
		return manifest{}, false, nil // a new map
	}
	found := broken
	if err == nil && holes == 0 {
		m, found = parseManifest(raw)
	}
	if found == whole {
		// A list that was cut between two changes looks whole.
		later := m.later(there)
		if len(later) == 0 || m.within(there) {
			return m, h.adopt(m, later), nil
		}
		found = broken
	}
	switch found {
	case mended:
		h.keep(path, "had a changed byte, which was put right", false)
		return m, true, nil
	case broken:
		if err := h.unsettle(); err != nil {
			return nil, false, err
		}
		h.keep(path, "was damaged or gone: all tables that are there count again", false)
	}
	// A crash during its last change leaves what this change was made of, so
	// counting all tables is right then, too; half a table is none.
	m = manifest{}
	for id := range there {
		raw, holes, err := keep.ReadRotten(h.table(id))
		if found == torn && err == nil && holes == 0 {
			if _, s := saveTable(raw); s.lost > 0 || s.index {
				continue
			}
		}
		m[id] = 0
	}
	if info, err := os.Lstat(path); err == nil && info.IsDir() {
		return m, true, h.tidy(path)
	}
	return m, true, nil
}

// adopt lists those of the later tables that hold newer changes than all listed ones,
// and reports whether there are any. The log that such a table was made from may be
// gone. The others are what a crash left of a compaction.
func (h healer) adopt(m manifest, later []uint64) (changed bool) {
	if len(later) == 0 {
		return false
	}
	var listed uint64
	for id := range m {
		version, _ := h.newestIn(id)
		listed = max(listed, version)
	}
	for _, id := range later {
		if version, whole := h.newestIn(id); whole && version > listed {
			m[id], changed = 0, true
		}
	}
	return changed
}

// newestIn returns the number of the last change in a table.
func (h healer) newestIn(id uint64) (version uint64, whole bool) {
	raw, _, _ := keep.ReadRotten(h.table(id)) // what cannot be read is not whole
	blocks, s := goodBlocks(raw)
	walkBlocks(blocks, func(key []byte, _ y.ValueStruct) { version = max(version, y.ParseTs(key)) })
	return version, s.lost == 0 && !s.index
}

// newestLog returns the highest number of a log in dir, 0 if there is none.
func newestLog(dir string) (newest int) {
	list, err := os.ReadDir(dir)
	if err != nil {
		return 0
	}
	for _, e := range list {
		var n int
		if _, err := fmt.Sscanf(e.Name(), logName, &n); err == nil && strings.HasSuffix(e.Name(), logExt) {
			newest = max(newest, n)
		}
	}
	return newest
}
