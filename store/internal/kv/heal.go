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

// This file repairs Badger's files before Badger opens them, because Badger trusts them. It
// maps them into memory, so an unreadable sector kills the process. It mistakes damage in the
// middle of a log for a torn write, and discards everything after it. It reads tables without
// verifying their checksums.
//
// All files are therefore first read with read(2). A damaged file is corrected, or replaced by
// its readable parts, and the original goes to the quarantine (keep.Shelf).

// File names in Badger's directory.
const (
	logName      = "%05d" + logExt
	logExt       = ".mem"
	valueLogExt  = ".vlog"
	tableExt     = ".sst"
	manifestName = "MANIFEST"
	keysName     = "KEYREGISTRY"
	discardName  = "DISCARD"

	// unsettledName is a marker file. It is created before a repair drops any data, and removed
	// once the database's owner has made the remaining data consistent.
	unsettledName = "unsettled"
)

// A healer checks and repairs the files in a database's directory.
type healer struct {
	dir   string
	shelf *keep.Shelf
	log   *slog.Logger
	full  bool // the disk is full, and the database will be opened read-only

	// If dryRun is set, it is called for each repair that is needed, and no file is changed.
	// Its second argument describes the damage and the repair.
	dryRun func(path, description string, lost bool)
}

// Examine calls the callback for each repair that Open would make in dir, with the file, a
// description, and whether data would be lost. It changes nothing. Its result is meaningless
// while the database is open.
func Examine(dir string, tell func(path, description string, lost bool)) error {
	if _, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return dryRunHealer(dir, tell).checkFiles()
}

func dryRunHealer(dir string, tell func(path, description string, lost bool)) healer {
	return healer{dir: dir, log: slog.New(slog.DiscardHandler), dryRun: tell}
}

// quarantine saves a file before a repair changes it, and reports whether the repair may
// proceed. In a dry run it only reports the repair and returns false.
func (h healer) quarantine(path, description string, lost bool) bool {
	switch {
	case h.dryRun != nil:
		h.dryRun(path, description, lost)
		return false
	case lost:
		h.shelf.Lose(path, description)
	default:
		h.shelf.Keep(path, description)
	}
	return true
}

// removeEmpty removes a file that holds no data, without quarantining it.
func (h healer) removeEmpty(path string) error {
	if h.dryRun != nil {
		return nil
	}
	h.log.Debug("kv: removed an empty file left by a crash", "file", filepath.Base(path))
	return os.RemoveAll(path)
}

// heal repairs the files under Badger's own lock (flock on the directory), so that it never
// touches the files of a running process. It releases the lock before Badger takes it. A
// process that gets the lock in between runs the same repair.
func (h healer) heal() error {
	f, err := lockDir(h.dir)
	if err != nil {
		return err
	}
	defer f.Close()
	if err := h.checkFiles(); err != nil {
		return fmt.Errorf("kv: put right %s: %w", h.dir, translate(err))
	}
	return nil
}

// lockDir takes Badger's directory lock, which is held until the returned file is closed.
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

func (h healer) checkFiles() error {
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
		n, parseErr := strconv.ParseUint(strings.TrimSuffix(e.Name(), ext), 10, 32)
		switch {
		case !slices.Contains([]string{logExt, valueLogExt, tableExt}, ext):
			continue
		case parseErr != nil:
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
	for name, size := range map[string]int{keysName: 28, discardName: 1 << 20} {
		if err := h.checkUnused(h.path(name), size, size); err != nil {
			return err
		}
	}
	return h.checkTables(tables)
}

// checkLock removes anything but a regular file at the name of Badger's PID file.
func (h healer) checkLock() error {
	if info, err := os.Lstat(h.path("LOCK")); err != nil || info.Mode().IsRegular() {
		return nil
	}
	return h.removeEmpty(h.path("LOCK"))
}

func (h healer) path(name string) string { return filepath.Join(h.dir, name) }

// checkUnused checks a file that Badger needs but that holds none of our data. It removes the
// file if it is damaged, so that Badger recreates it. An intact file has at least minSize
// bytes, and starts with zeroPrefix zero bytes. An intact key registry has exactly minSize
// bytes and ends in Badger's fixed text.
func (h healer) checkUnused(path string, minSize, zeroPrefix int) error {
	raw, holes, err := keep.ReadRotten(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if filepath.Base(path) == keysName {
		if err == nil && holes == 0 && len(raw) == minSize && string(raw[16:]) == "Hello Badger" {
			return nil
		}
	} else if err == nil && holes == 0 && (len(raw) == 0 || len(raw) >= minSize) && allZero(raw[:min(zeroPrefix, len(raw))]) {
		if len(raw) > 0 {
			return nil
		}
		return h.removeEmpty(path)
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

// remove quarantines a file and removes it.
func (h healer) remove(path, description string) error {
	if !h.quarantine(path, description, false) {
		return nil
	}
	return os.RemoveAll(path)
}

// checkLog checks and repairs a write-ahead log.
func (h healer) checkLog(path string) error {
	raw, holes, err := keep.ReadRotten(path)
	if err != nil {
		return h.replace(path, nil, true, "cannot be read: set aside")
	}
	if len(raw) == 0 {
		return h.removeEmpty(path)
	}
	out, s := salvageLog(raw)
	switch {
	case s.lost:
		return h.replace(path, out, true, "was damaged in the middle: what can be read before and behind the damage was saved")
	case s.repaired > 0:
		return h.replace(path, out, false, fmt.Sprintf("had %d changed bytes, which were put right", s.repaired))
	case holes > 0:
		return h.replace(path, out, false, "could not be read in parts that count for nothing: written anew")
	case s.torn:
		h.log.Debug("kv: the last change was cut off before it was acknowledged", "file", filepath.Base(path))
	}
	switch {
	case !h.full || len(out) == len(raw):
		return nil
	case len(out) == logHeader:
		return h.removeEmpty(path)
	}
	return os.Truncate(path, int64(len(out)))
}

// replace quarantines a file and replaces it with data, or removes it if data is empty.
func (h healer) replace(path string, data []byte, lost bool, description string) error {
	if lost {
		if err := h.unsettle(); err != nil {
			return err
		}
	}
	if !h.quarantine(path, description, lost) {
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

// unsettle creates the marker file unsettledName. Call it before dropping any data.
func (h healer) unsettle() error {
	if h.dryRun != nil || exists(h.path(unsettledName)) {
		return nil
	}
	return keep.Replace(h.path(unsettledName), nil)
}

// checkTables checks and repairs the tables that the manifest lists. onDisk holds the IDs of
// all table files. Unlisted tables are left over from a crash, and Badger removes them unread.
func (h healer) checkTables(onDisk map[uint64]bool) error {
	listed, changed, err := h.readManifest(onDisk)
	if err != nil {
		return err
	}
	var buf []byte // reused, since the tables are of similar size
	for id := range listed {
		kept, err := h.checkTable(h.tablePath(id), &buf)
		if err != nil {
			return err
		}
		if !kept {
			delete(listed, id)
			changed = true
		}
	}
	if !changed || h.dryRun != nil {
		return nil
	}
	if h.full { // Badger must not see the old manifest: even read-only, it removes unlisted tables
		return unix.ENOSPC
	}
	return keep.Replace(h.path(manifestName), listed.encode())
}

func (h healer) tablePath(id uint64) string { return h.path(fmt.Sprintf("%06d%s", id, tableExt)) }

// checkTable checks and repairs a table, and reports whether the table still exists.
func (h healer) checkTable(path string, buf *[]byte) (kept bool, err error) {
	raw, holes, err := keep.ReadRottenInto(*buf, path)
	*buf = raw
	if errors.Is(err, fs.ErrNotExist) {
		if err := h.unsettle(); err != nil {
			return false, err
		}
		h.quarantine(path, "is gone; the node goes on without what was in it", true)
		return false, nil
	}
	if err != nil {
		return false, h.replace(path, nil, true, "cannot be read: set aside; the node goes on without what was in it")
	}
	out, s := salvageTable(raw)
	switch {
	case s.intact() && holes == 0:
		return true, nil
	case len(out) == 0:
		return false, h.replace(path, nil, true, "has nothing in it that can be read: set aside")
	case s.lost > 0:
		return true, h.replace(path, out, true, fmt.Sprintf("was damaged: %d blocks are lost, the rest was saved", s.lost))
	case s.indexLost:
		return true, h.replace(path, out, true, "was damaged at its end: what can be found of its blocks was saved")
	}
	return true, h.replace(path, out, false, "had a changed byte, which was put right")
}

// readManifest returns the live tables, and whether the manifest must be rewritten. If the
// manifest is damaged or missing, all tables on disk count as live. That is safe because each
// key's newest version wins, whichever table holds it.
func (h healer) readManifest(onDisk map[uint64]bool) (m manifest, changed bool, err error) {
	path := h.path(manifestName)
	raw, holes, err := keep.ReadRotten(path)
	if errors.Is(err, fs.ErrNotExist) && len(onDisk) == 0 {
		return manifest{}, false, nil // a new database
	}
	found := manifestBroken
	if err == nil && holes == 0 {
		m, found = parseManifest(raw)
	}
	if found == manifestIntact {
		// A manifest that was truncated between two change sets looks intact.
		later := m.newerTables(onDisk)
		if len(later) == 0 || m.allOnDisk(onDisk) {
			return m, h.adopt(m, later), nil
		}
		found = manifestBroken
	}
	switch found {
	case manifestRepaired:
		h.quarantine(path, "had a changed byte, which was put right", false)
		return m, true, nil
	case manifestBroken:
		if err := h.unsettle(); err != nil {
			return nil, false, err
		}
		h.quarantine(path, "was damaged or gone: all tables that are there count again", false)
	}
	// A crash during the manifest's last change leaves that change's input tables on disk, so
	// listing all tables is correct then too. Partly written tables are skipped.
	m = manifest{}
	for id := range onDisk {
		raw, holes, err := keep.ReadRotten(h.tablePath(id))
		if found == manifestTorn && err == nil && holes == 0 {
			if _, s := salvageTable(raw); s.lost > 0 || s.indexLost {
				continue
			}
		}
		m[id] = 0
	}
	if info, err := os.Lstat(path); err == nil && info.IsDir() {
		return m, true, h.removeEmpty(path)
	}
	return m, true, nil
}

// adopt adds to m those of the unlisted tables that hold newer versions than all listed tables,
// and reports whether it added any. Such a table may be the only copy of its data, because the
// log from which it was made may be gone. The other unlisted tables are left over from an
// interrupted compaction.
func (h healer) adopt(m manifest, unlisted []uint64) (changed bool) {
	if len(unlisted) == 0 {
		return false
	}
	var listed uint64
	for id := range m {
		version, _ := h.newestIn(id)
		listed = max(listed, version)
	}
	for _, id := range unlisted {
		if version, whole := h.newestIn(id); whole && version > listed {
			m[id], changed = 0, true
		}
	}
	return changed
}

// newestIn returns the highest version in a table, and whether the table is complete.
func (h healer) newestIn(id uint64) (version uint64, whole bool) {
	raw, _, _ := keep.ReadRotten(h.tablePath(id)) // an unreadable table is reported as incomplete
	blocks, s := goodBlocks(raw)
	walkBlocks(blocks, func(key []byte, _ y.ValueStruct) { version = max(version, y.ParseTs(key)) })
	return version, s.lost == 0 && !s.indexLost
}

// newestLog returns the highest log number in dir, or 0 if there is no log.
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
