package keep

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// Limits of a Shelf. Beyond them the oldest copies and notes are deleted. The newest copy
// always stays, however large it is.
const (
	MaxKept  = 64       // number of copies
	MaxBytes = 64 << 20 // bytes of all copies
	maxNotes = 256      // number of notes
)

// A Shelf is the quarantine: a directory that keeps the contents of damaged files from before
// their repair, and a log of the repairs. The copies may hold secrets, so only the node's owner
// may read them.
//
// The copies are for people to inspect; no program reads them back. A nil Shelf keeps nothing.
// A Shelf is safe for concurrent use.
type Shelf struct {
	root, dir string

	mu          sync.Mutex
	onNote      func(Note)
	undelivered []Note // notes made before Tell was called
}

// listName is the file that holds the notes, as JSON lines.
const listName = "list"

// A Note records one damaged file and its repair.
type Note struct {
	Time time.Time `json:"time"`
	File string    `json:"file"`           // relative to the data directory
	Done string    `json:"done"`           // a description of the damage and the repair
	Lost bool      `json:"lost,omitempty"` // some data could not be saved
	Kept string    `json:"kept,omitempty"` // name of the quarantined copy
	Size int64     `json:"size,omitempty"` // bytes of the copy, while it exists
}

// NewShelf returns a Shelf in dir for damaged files below root. The directory is created on
// first use.
func NewShelf(root, dir string) *Shelf { return &Shelf{root: root, dir: dir} }

// Tell registers f to receive every note. It first calls f with the notes made while no
// receiver was registered.
func (s *Shelf) Tell(f func(Note)) {
	s.mu.Lock()
	untold := s.undelivered
	s.onNote, s.undelivered = f, nil
	s.mu.Unlock()
	for _, n := range untold {
		f(n)
	}
}

// Keep quarantines a file that is about to be replaced or removed, and records the description
// of the repair.
func (s *Shelf) Keep(path, repair string) { s.add(path, Note{Done: repair}, linkOrCopy) }

// Lose is like Keep, and also records that data was lost.
func (s *Shelf) Lose(path, repair string) { s.add(path, Note{Done: repair, Lost: true}, linkOrCopy) }

// KeepOpen is Keep for a file that will be written in place.
func (s *Shelf) KeepOpen(path, repair string) { s.add(path, Note{Done: repair}, copyBytes) }

// LoseOpen is Lose for a file that will be written in place.
func (s *Shelf) LoseOpen(path, repair string) { s.add(path, Note{Done: repair, Lost: true}, copyBytes) }

func (s *Shelf) add(path string, n Note, copy func(from, to string) error) {
	if s == nil {
		return
	}
	s.mu.Lock()
	n.File = s.relativePath(path)
	n.Kept, n.Size = s.put(path, n.File, copy)
	s.mu.Unlock()
	s.note(n)
}

// Note records a repair without quarantining a file.
func (s *Shelf) Note(path, repair string) {
	if s != nil {
		s.note(Note{File: s.relativePath(path), Done: repair})
	}
}

// LoseNote is like Note, and also records that data was lost.
func (s *Shelf) LoseNote(path, repair string) {
	if s != nil {
		s.note(Note{File: s.relativePath(path), Done: repair, Lost: true})
	}
}

func (s *Shelf) relativePath(path string) string {
	if rel, err := filepath.Rel(s.root, path); err == nil && !strings.HasPrefix(rel, "..") {
		return filepath.ToSlash(rel)
	}
	return filepath.Base(path)
}

// put copies a file into the quarantine. It returns the copy's name and size, or "" if it failed.
func (s *Shelf) put(path, rel string, copy func(from, to string) error) (name string, size int64) {
	info, err := os.Lstat(path)
	if err != nil || os.MkdirAll(s.dir, 0o700) != nil {
		return "", 0
	}
	base := time.Now().UTC().Format("20060102T150405Z") + "+" + strings.ReplaceAll(rel, "/", "+")
	name = base
	for n := 2; Exists(filepath.Join(s.dir, name)); n++ {
		name = fmt.Sprintf("%s+%d", base, n)
	}
	to := filepath.Join(s.dir, name)
	if info.IsDir() {
		copy = os.Rename // file system damage turned the file into a directory
	}
	if copy(path, to) != nil {
		return "", 0
	}
	s.trim()
	return name, info.Size()
}

// linkOrCopy hard-links a file, which needs no space, or copies it if linking fails.
func linkOrCopy(from, to string) error {
	if os.Link(from, to) == nil {
		return nil
	}
	return copyBytes(from, to)
}

// copyBytes copies a file, with zeros for unreadable sectors. It refuses if the disk is nearly
// full, because the repair itself needs the space.
func copyBytes(from, to string) error {
	raw, _, err := ReadRotten(from)
	if err != nil {
		return err
	}
	var st unix.Statfs_t
	if err := unix.Statfs(filepath.Dir(to), &st); err != nil || uint64(st.Bavail)*uint64(st.Bsize) < 2*uint64(len(raw)) {
		return errors.Join(err, unix.ENOSPC)
	}
	out, err := os.OpenFile(to, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = out.Write(raw)
	if err = errors.Join(err, out.Sync(), out.Close()); err != nil {
		return errors.Join(err, os.Remove(to))
	}
	return nil
}

// sector is the smallest unit, in bytes, that a disk fails to read.
const sector = 4096

// ReadRotten reads a file that may have bad sectors. It returns the contents with zeros for
// each unreadable sector, and the number of such sectors.
func ReadRotten(path string) (raw []byte, holes int, err error) { return ReadRottenInto(nil, path) }

// ReadRottenInto is like ReadRotten, but reuses buf if its capacity suffices.
func ReadRottenInto(buf []byte, path string) (raw []byte, holes int, err error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, 0, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, 0, err
	}
	if info.IsDir() {
		return nil, 0, fmt.Errorf("%s is a directory", filepath.Base(path))
	}
	raw = buf[:cap(buf)]
	if int64(len(raw)) < info.Size() {
		raw = make([]byte, info.Size())
	}
	raw = raw[:info.Size()]
	if n, err := io.ReadFull(f, raw); err == nil || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, io.EOF) {
		return raw[:n], 0, nil
	}
	for at := 0; at < len(raw); at += sector {
		part := raw[at:min(at+sector, len(raw))]
		if n, err := f.ReadAt(part, int64(at)); err != nil && n < len(part) {
			clear(part)
			holes++
		}
	}
	return raw, holes, nil
}

// trim removes the oldest copies beyond the limits.
func (s *Shelf) trim() {
	list := s.copies()
	var sum int64
	for _, c := range list {
		sum += c.size
	}
	for len(list) > 1 && (len(list) > MaxKept || sum > MaxBytes) {
		if os.RemoveAll(filepath.Join(s.dir, list[0].name)) != nil {
			return
		}
		sum -= list[0].size
		list = list[1:]
	}
}

type quarantinedFile struct {
	name string
	size int64
}

// copies lists the quarantined files, oldest first, since their names begin with a time.
func (s *Shelf) copies() (out []quarantinedFile) {
	entries, err := os.ReadDir(s.dir)
	if err != nil {
		return nil
	}
	for _, e := range entries {
		info, err := e.Info()
		if err == nil && strings.Contains(e.Name(), "+") {
			out = append(out, quarantinedFile{e.Name(), info.Size()})
		}
	}
	return out
}

func (s *Shelf) note(n Note) {
	n.Time = time.Now().UTC().Truncate(time.Second)
	s.mu.Lock()
	tell := s.onNote
	if tell == nil {
		s.undelivered = append(s.undelivered, n)
	}
	s.save(n)
	s.mu.Unlock()
	if tell != nil {
		tell(n)
	}
}

// save appends a note to the list file. It ignores errors, because the note also reaches the log.
func (s *Shelf) save(n Note) {
	if os.MkdirAll(s.dir, 0o700) != nil {
		return
	}
	notes := append(s.read(), n)
	_ = s.write(notes[max(0, len(notes)-maxNotes):])
}

func (s *Shelf) write(notes []Note) error {
	var out bytes.Buffer
	enc := json.NewEncoder(&out)
	for _, n := range notes {
		if err := enc.Encode(n); err != nil {
			return err
		}
	}
	return Replace(filepath.Join(s.dir, listName), out.Bytes())
}

func (s *Shelf) read() (notes []Note) {
	raw, err := os.ReadFile(filepath.Join(s.dir, listName))
	if err != nil {
		return nil
	}
	lines := bufio.NewScanner(bytes.NewReader(raw))
	for lines.Scan() {
		var n Note
		if json.Unmarshal(lines.Bytes(), &n) == nil && n.File != "" {
			notes = append(notes, n)
		}
	}
	return notes
}

// Notes returns the recorded repairs, oldest first. A note's field Kept is set only if the copy
// still exists.
func (s *Shelf) Notes() []Note {
	s.mu.Lock()
	defer s.mu.Unlock()
	sizes := map[string]int64{}
	for _, c := range s.copies() {
		sizes[c.name] = c.size
	}
	notes := s.read()
	for i, n := range notes {
		size, ok := sizes[n.Kept]
		notes[i].Size = size
		if !ok {
			notes[i].Kept = ""
		}
		delete(sizes, n.Kept)
	}
	for _, c := range s.copies() { // copies whose note was lost
		if _, ok := sizes[c.name]; ok {
			_, file, _ := strings.Cut(c.name, "+")
			notes = append(notes, Note{File: strings.ReplaceAll(file, "+", "/"), Kept: c.name, Size: c.size})
		}
	}
	return notes
}

// Clear removes all copies and notes, and returns the number of copies.
func (s *Shelf) Clear() (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := len(s.copies())
	if err := os.RemoveAll(s.dir); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return 0, err
	}
	return n, nil
}
