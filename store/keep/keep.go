// Package keep writes files atomically (Replace, Pending) and locks them (Lock). It also
// stores small, essential files redundantly and repairs them.
//
// Write stores a file together with a checksummed copy. Read determines which of the two is
// intact, repairs the other, and reports the repair. A file that was stored without a copy gets
// one when it is read. Sizes are in bytes:
//
//	NAME       the bytes that were written
//	NAME.copy  "outrider copy 1\n", time of NAME 8, SHA-256 32, the same bytes
//
// The SHA-256 covers the modification time and the bytes. The time distinguishes damage from an
// edit by a program that does not update the copy: an edit gives NAME a new time, and then NAME
// wins.
//
// Calls for one path may overlap within a process, if they spell the path alike.
//
// A Shelf is the quarantine, the directory that keeps the contents of damaged files.
package keep

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"
)

// Ext is the suffix of a copy's file name.
const Ext = ".copy"

const copyMagic = "outrider copy 1\n"

// ErrDamaged is wrapped by the error for a file that cannot be restored, even with its copy.
var ErrDamaged = errors.New("damaged")

// Write atomically replaces a file and its copy. Unless it returns nil, the file may still have
// its old contents.
func Write(path string, data []byte) error {
	defer lockPath(path)()
	return write(path, data)
}

func write(path string, data []byte) error {
	p, err := writeBeside(path, data, 0o600)
	if err != nil {
		return err
	}
	defer p.Discard()
	if err := writeCopy(path, p.Name(), data); err != nil {
		return err
	}
	return p.Commit(path)
}

// writeCopy replaces the copy of path with a copy of the file at tmp. The caller then renames
// tmp to path, and its directory sync makes both names durable.
func writeCopy(path, tmp string, data []byte) error {
	info, err := os.Stat(tmp)
	if err != nil {
		return err
	}
	pending, err := writeBeside(path+Ext, encodeCopy(info.ModTime(), data), 0o600)
	if err != nil {
		return err
	}
	defer pending.Discard()
	if info, err := os.Lstat(path + Ext); err == nil && info.IsDir() { // file system damage can turn a file into a directory
		if err := os.RemoveAll(path + Ext); err != nil {
			return err
		}
	}
	return pending.move(path+Ext, os.Rename)
}

// Witness updates the copy of a file that another program or a person writes. [Look] can then
// distinguish their edits from disk damage.
func Witness(path string) error {
	defer lockPath(path)()
	data, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	t := readCopy(path)
	if t.intact && bytes.Equal(t.data, data) && t.matchesModTime(path) {
		return nil
	}
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	return Replace(path+Ext, encodeCopy(info.ModTime(), data))
}

// Remove removes a file and its copy. A missing file is not an error.
func Remove(path string) error {
	defer lockPath(path)()
	for _, name := range []string{path + Ext, path} { // a copy alone would bring the file back
		if err := os.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// Exists reports whether the file or its copy exists.
func Exists(path string) bool {
	for _, name := range []string{path, path + Ext} {
		if _, err := os.Lstat(name); err == nil {
			return true
		}
	}
	return false
}

// encodeCopy returns the contents of the copy of a file with modification time t.
func encodeCopy(t time.Time, data []byte) []byte {
	body := append(binary.BigEndian.AppendUint64(nil, uint64(t.UnixNano())), data...)
	sum := sha256.Sum256(body)
	out := append([]byte(copyMagic), body[:8]...)
	return append(append(out, sum[:]...), data...)
}

// A fileCopy is the parsed contents of NAME.copy.
type fileCopy struct {
	exists  bool   // the copy exists, intact or not
	intact  bool   // sum matches modTime and data
	modTime []byte // the original's, in big-endian Unix nanoseconds
	sum     []byte
	data    []byte
}

func readCopy(path string) (t fileCopy) {
	raw, err := os.ReadFile(path + Ext)
	t.exists = !errors.Is(err, fs.ErrNotExist)
	rest, ok := bytes.CutPrefix(raw, []byte(copyMagic))
	if err != nil || !ok || len(rest) < 8+sha256.Size {
		return t
	}
	t.modTime = rest[:8]
	t.sum = rest[8 : 8+sha256.Size]
	t.data = rest[8+sha256.Size:]
	t.intact = t.hashMatches(t.data)
	return t
}

func (t fileCopy) hashMatches(data []byte) bool {
	sum := sha256.Sum256(append(bytes.Clone(t.modTime), data...))
	return bytes.Equal(sum[:], t.sum)
}

// confirms reports whether a damaged copy still proves that data, the original's contents, is
// intact. Either the hash matches data, or both hold the same bytes, which independent damage
// would not produce.
func (t fileCopy) confirms(data []byte) bool {
	return t.data != nil && (bytes.Equal(t.data, data) || t.hashMatches(data))
}

// matchesModTime reports whether the copy was made from the current version of the file at
// path. Some file systems truncate times to 10 ms, 1 s or 2 s.
func (t fileCopy) matchesModTime(path string) bool {
	info, err := os.Stat(path)
	if err != nil || t.modTime == nil {
		return false
	}
	actual, recorded := info.ModTime(), time.Unix(0, int64(binary.BigEndian.Uint64(t.modTime)))
	for _, grain := range []time.Duration{1, 10 * time.Millisecond, time.Second, 2 * time.Second} {
		if actual.Equal(recorded.Truncate(grain)) {
			return true
		}
	}
	return false
}

// A Verdict is the condition in which a file and its copy were found.
type Verdict int

// The verdicts. With every verdict except Lost, the returned bytes are correct.
const (
	Sound   Verdict = iota // both are intact
	Single                 // there was no copy, or it was made from another version of the file
	Mirror                 // the copy was damaged
	Damaged                // the file was damaged or missing; the copy was intact
	Merged                 // both were damaged, in different places
	Lost                   // the contents cannot be restored
)

// Look returns a file's contents, using its copy if necessary, and changes nothing on disk. The
// function check, which may be nil, validates the contents.
//
// If neither file nor copy exists, the error wraps fs.ErrNotExist. If the contents cannot be
// restored, it wraps ErrDamaged, and Look returns the file's damaged bytes if they are
// readable.
func Look(path string, check func([]byte) error) ([]byte, Verdict, error) {
	defer lockPath(path)()
	return look(path, check)
}

func look(path string, check func([]byte) error) ([]byte, Verdict, error) {
	data, fileErr := os.ReadFile(path)
	t := readCopy(path)
	switch {
	case errors.Is(fileErr, fs.ErrNotExist) && !t.exists, errors.Is(fileErr, fs.ErrPermission):
		return nil, Lost, fileErr
	case fileErr == nil && t.intact && bytes.Equal(data, t.data):
		if !t.matchesModTime(path) { // the directory was copied, which gave its files new times
			return data, Single, nil
		}
		return data, Sound, nil
	case fileErr == nil && check != nil:
		fileErr = check(data)
	}
	switch {
	case t.intact && (fileErr != nil || t.matchesModTime(path)):
		return t.data, Damaged, nil
	case fileErr == nil && (!t.exists || t.intact):
		return data, Single, nil
	case fileErr == nil && (t.confirms(data) || !t.matchesModTime(path)):
		return data, Mirror, nil
	case fileErr == nil:
		fileErr = errors.New("it differs from its copy, and both have changed since they were written")
	case errors.Is(fileErr, fs.ErrNotExist):
		fileErr = errors.New("it is gone, and its copy is not whole")
	}
	if t.matchesModTime(path) {
		if whole := t.merge(data); whole != nil {
			return whole, Merged, nil
		}
	}
	return data, Lost, fmt.Errorf("%s is %w: %w", filepath.Base(path), ErrDamaged, fileErr)
}

// Read is like Look, but also repairs: it quarantines damaged bytes in shelf, which may be nil,
// and rewrites the file and its copy. A failure to write does not fail the read.
func Read(path string, check func([]byte) error, shelf *Shelf) ([]byte, Verdict, error) {
	defer lockPath(path)()
	data, v, err := look(path, check)
	if err != nil || v == Sound {
		return data, v, err
	}
	switch v {
	case Damaged:
		shelf.Keep(path, "was damaged, and was written anew from its copy")
		if info, err := os.Lstat(path); err == nil && info.IsDir() {
			_ = os.RemoveAll(path) // file system damage turned the file into a directory
		}
	case Merged:
		shelf.Keep(path+Ext, "was damaged")
		shelf.Keep(path, "was damaged as its copy was, in other places, and both were written anew from what is right in each")
	case Mirror:
		shelf.Note(path+Ext, "was damaged, and was written anew from the file beside it")
	}
	_ = write(path, data) // after a failure, the next Read tries again
	return data, v, nil
}
