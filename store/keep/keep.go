// Package keep writes files atomically (Replace, Pending) and locks them (Lock). It also
// stores small, essential files redundantly and repairs them.
//
// Write keeps a file twice: as it is, and in a copy beside it that knows its own hash. Read
// finds out which of the two is right, repairs the other, and reports it. A file that was
// stored without a copy gets one when it is read.
//
//	NAME       the bytes that were written
//	NAME.copy  "outrider copy 1\n", time of NAME 8, SHA-256 32, the same bytes
//
// The hash covers time and bytes. The time tells damage from a program that knows of no
// copies: such a program gives NAME a new time, and then NAME wins.
//
// A Shelf is the quarantine, where the bytes of damaged files are kept, see shelf.go.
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

// Ext is what the name of a copy ends in.
const Ext = ".copy"

const copyMagic = "outrider copy 1\n"

// ErrDamaged is wrapped by errors about a file of which no copy is right.
var ErrDamaged = errors.New("damaged")

// Write replaces a file and its copy. Until it returns nil the file may be the
// old one.
func Write(path string, data []byte) error {
	p, err := writeBeside(path, data, 0o600)
	if err != nil {
		return err
	}
	defer p.Discard()
	if err := writeTwin(path, p.Name(), data); err != nil {
		return err
	}
	return p.Commit(path)
}

// writeTwin replaces the copy of path by one of the file at tmp, which is about
// to be renamed: both names become durable together.
func writeTwin(path, tmp string, data []byte) error {
	info, err := os.Stat(tmp)
	if err != nil {
		return err
	}
	twin, err := writeBeside(path+Ext, seal(info.ModTime(), data), 0o600)
	if err != nil {
		return err
	}
	defer twin.Discard()
	if info, err := os.Lstat(path + Ext); err == nil && info.IsDir() { // what a disk made of it
		if err := os.RemoveAll(path + Ext); err != nil {
			return err
		}
	}
	return twin.move(path+Ext, os.Rename)
}

// Witness keeps a copy of a file that is somebody else's to write, as it is now.
// Look then tells what they wrote from what the disk did.
func Witness(path string) error {
	data, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	t := readTwin(path)
	if t.right && bytes.Equal(t.data, data) && t.of(path) {
		return nil
	}
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	return Replace(path+Ext, seal(info.ModTime(), data))
}

// Remove removes a file with its copy. It is no error if there is none.
func Remove(path string) error {
	for _, name := range []string{path + Ext, path} { // a copy alone would bring the file back
		if err := os.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// Exists reports whether there is a file or its copy.
func Exists(path string) bool {
	for _, name := range []string{path, path + Ext} {
		if _, err := os.Lstat(name); err == nil {
			return true
		}
	}
	return false
}

func seal(t time.Time, data []byte) []byte {
	body := append(binary.BigEndian.AppendUint64(nil, uint64(t.UnixNano())), data...)
	sum := sha256.Sum256(body)
	out := append([]byte(copyMagic), body[:8]...)
	return append(append(out, sum[:]...), data...)
}

// A twin is what a copy holds.
type twin struct {
	there bool // there is a copy, right or wrong
	right bool // its hash fits its bytes
	stamp []byte
	sum   []byte
	data  []byte
}

func readTwin(path string) (t twin) {
	raw, err := os.ReadFile(path + Ext)
	t.there = !errors.Is(err, fs.ErrNotExist)
	rest, ok := bytes.CutPrefix(raw, []byte(copyMagic))
	if err != nil || !ok || len(rest) < 8+sha256.Size {
		return t
	}
	t.stamp, t.sum, t.data = rest[:8], rest[8:8+sha256.Size], rest[8+sha256.Size:]
	t.right = t.fits(t.data)
	return t
}

func (t twin) fits(data []byte) bool {
	sum := sha256.Sum256(append(bytes.Clone(t.stamp), data...))
	return bytes.Equal(sum[:], t.sum)
}

// vouches reports whether a damaged copy still shows that the file beside it
// is whole: by its hash, or because two equal texts have no damage in common.
func (t twin) vouches(data []byte) bool {
	return t.data != nil && (bytes.Equal(t.data, data) || t.fits(data))
}

// of reports whether the copy was made of the file that lies there now. Some
// file systems keep hundredths, whole or even seconds only.
func (t twin) of(path string) bool {
	info, err := os.Stat(path)
	if err != nil || t.stamp == nil {
		return false
	}
	is, was := info.ModTime(), time.Unix(0, int64(binary.BigEndian.Uint64(t.stamp)))
	for _, grain := range []time.Duration{1, 10 * time.Millisecond, time.Second, 2 * time.Second} {
		if is.Equal(was.Truncate(grain)) {
			return true
		}
	}
	return false
}

// A Verdict says how a file and its copy were found.
type Verdict int

// The verdicts. But for Lost the bytes are right.
const (
	Sound   Verdict = iota
	Single          // there was no copy, or it was made of another file
	Mirror          // the copy was damaged
	Damaged         // the file was damaged, or gone; the copy was right
	Merged          // both were damaged, in different places
	Lost            // neither is right
)

// Look reads a file without changing anything. check says whether bytes can be
// the file's; it may be nil. Without a file the error wraps fs.ErrNotExist.
// With Lost it wraps ErrDamaged, and the bytes are those of the file, if it
// can be read: some of them are wrong.
func Look(path string, check func([]byte) error) ([]byte, Verdict, error) {
	data, wrong := os.ReadFile(path)
	t := readTwin(path)
	switch {
	case errors.Is(wrong, fs.ErrNotExist) && !t.there, errors.Is(wrong, fs.ErrPermission):
		return nil, Lost, wrong
	case wrong == nil && t.right && bytes.Equal(data, t.data):
		if !t.of(path) { // the folder was copied, and its files have new times
			return data, Single, nil
		}
		return data, Sound, nil
	case wrong == nil && check != nil:
		wrong = check(data)
	}
	switch {
	case t.right && (wrong != nil || t.of(path)):
		return t.data, Damaged, nil
	case wrong == nil && (!t.there || t.right):
		return data, Single, nil
	case wrong == nil && (t.vouches(data) || !t.of(path)):
		return data, Mirror, nil
	case wrong == nil:
		wrong = errors.New("it differs from its copy, and both have changed since they were written")
	case errors.Is(wrong, fs.ErrNotExist):
		wrong = errors.New("it is gone, and its copy is not whole")
	}
	if t.of(path) {
		if whole := t.merge(data); whole != nil {
			return whole, Merged, nil
		}
	}
	return data, Lost, fmt.Errorf("%s is %w: %w", filepath.Base(path), ErrDamaged, wrong)
}

// Read reads a file as Look does and puts right what was wrong: the damaged
// bytes go to the shelf, which may be nil, and the file is written anew, twice.
// A disk that takes no writes does not keep it from being read.
func Read(path string, check func([]byte) error, shelf *Shelf) ([]byte, Verdict, error) {
	data, v, err := Look(path, check)
	if err != nil || v == Sound {
		return data, v, err
	}
	switch v {
	case Damaged:
		shelf.Keep(path, "was damaged, and was written anew from its copy")
		if info, err := os.Lstat(path); err == nil && info.IsDir() {
			_ = os.RemoveAll(path) // nothing that was written as a file is one
		}
	case Merged:
		shelf.Keep(path+Ext, "was damaged")
		shelf.Keep(path, "was damaged as its copy was, in other places, and both were written anew from what is right in each")
	case Mirror:
		shelf.Note(path+Ext, "was damaged, and was written anew from the file beside it")
	}
	_ = Write(path, data) // if not now, the next start tries again
	return data, v, nil
}
