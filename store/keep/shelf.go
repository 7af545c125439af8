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

// Limits of a shelf. When there is more, the oldest go; the newest stays, how
// large it ever is.
const (
	MaxKept  = 64       // copies
	MaxBytes = 64 << 20 // bytes of all copies
	maxNotes = 256      // lines of the list
)

// A Shelf is a folder with what damaged files held before they were put right,
// and a list of what was done. The files keep their content, sealed or not,
// and so belong to the node's owner alone.
//
// Nothing on a shelf is read again by a program: it is for people. A nil Shelf
// keeps nothing. Its methods may be called from any goroutine.
type Shelf struct {
	root, dir string

	mu     sync.Mutex
	tell   func(Note)
	untold []Note // while nobody listens
}

const listName = "list"

// A Note says what was found damaged and what was done.
type Note struct {
	Time time.Time `json:"time"`
	File string    `json:"file"`           // below the node's folder
	Done string    `json:"done"`           // in words
	Lost bool      `json:"lost,omitempty"` // something of it could not be saved
	Kept string    `json:"kept,omitempty"` // name of the copy on the shelf
	Size int64     `json:"size,omitempty"` // of the copy, while it is there
}

// NewShelf returns the shelf in a folder for damaged files below root. The
// folder appears with the first of them.
func NewShelf(root, dir string) *Shelf { return &Shelf{root: root, dir: dir} }

// Tell has f called with each note from now on, and now with those that were
// made since NewShelf.
func (s *Shelf) Tell(f func(Note)) {
	s.mu.Lock()
	untold := s.untold
	s.tell, s.untold = f, nil
	s.mu.Unlock()
	for _, n := range untold {
		f(n)
	}
}

// Keep keeps the bytes of a file that is about to be replaced or removed, and
// notes what is done about it.
func (s *Shelf) Keep(path, done string) { s.add(path, Note{Done: done}, linkOrCopy) }

// Lose is Keep where something could not be saved.
func (s *Shelf) Lose(path, done string) { s.add(path, Note{Done: done, Lost: true}, linkOrCopy) }

// KeepOpen is Keep for a file that will be written in place.
func (s *Shelf) KeepOpen(path, done string) { s.add(path, Note{Done: done}, copyBytes) }

// LoseOpen is Lose for a file that will be written in place.
func (s *Shelf) LoseOpen(path, done string) { s.add(path, Note{Done: done, Lost: true}, copyBytes) }

func (s *Shelf) add(path string, n Note, copy func(from, to string) error) {
	if s == nil {
		return
	}
	s.mu.Lock()
	n.File = s.below(path)
	n.Kept, n.Size = s.put(path, n.File, copy)
	s.mu.Unlock()
	s.note(n)
}

// Note notes what was done where there is nothing to keep.
func (s *Shelf) Note(path, done string) {
	if s != nil {
		s.note(Note{File: s.below(path), Done: done})
	}
}

// LoseNote is Note where something is lost.
func (s *Shelf) LoseNote(path, done string) {
	if s != nil {
		s.note(Note{File: s.below(path), Done: done, Lost: true})
	}
}

func (s *Shelf) below(path string) string {
	if rel, err := filepath.Rel(s.root, path); err == nil && !strings.HasPrefix(rel, "..") {
		return filepath.ToSlash(rel)
	}
	return filepath.Base(path)
}

// put puts a file on the shelf.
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
		copy = os.Rename // nothing that was written as a file is one
	}
	if copy(path, to) != nil {
		return "", 0
	}
	s.trim()
	return name, info.Size()
}

// linkOrCopy gives a file a second name, which costs no room, or copies it
// where the file system has no second names.
func linkOrCopy(from, to string) error {
	if os.Link(from, to) == nil {
		return nil
	}
	return copyBytes(from, to)
}

// copyBytes copies a file, with zeros in place of what cannot be read. A disk
// that is nearly full gets no copy: saving the file itself comes first.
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

// sector is the least that a disk fails to read.
const sector = 4096

// ReadRotten reads a file and leaves zeros where the disk gives an error; holes
// counts those places.
func ReadRotten(path string) (raw []byte, holes int, err error) { return ReadRottenInto(nil, path) }

// ReadRottenInto is ReadRotten into a buffer, if that is long enough.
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
	if raw = buf[:cap(buf)]; int64(len(raw)) < info.Size() {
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

type kept struct {
	name string
	size int64
}

// copies lists what lies on the shelf, oldest first: names begin with a time.
func (s *Shelf) copies() (out []kept) {
	entries, err := os.ReadDir(s.dir)
	if err != nil {
		return nil
	}
	for _, e := range entries {
		info, err := e.Info()
		if err == nil && strings.Contains(e.Name(), "+") {
			out = append(out, kept{e.Name(), info.Size()})
		}
	}
	return out
}

func (s *Shelf) note(n Note) {
	n.Time = time.Now().UTC().Truncate(time.Second)
	s.mu.Lock()
	tell := s.tell
	if tell == nil {
		s.untold = append(s.untold, n)
	}
	s.save(n)
	s.mu.Unlock()
	if tell != nil {
		tell(n)
	}
}

// save adds a note to the list. What the disk does not take, the log has.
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

// Notes returns what was done, oldest first. Kept names only copies that are
// there.
func (s *Shelf) Notes() []Note {
	s.mu.Lock()
	defer s.mu.Unlock()
	there := map[string]int64{}
	for _, c := range s.copies() {
		there[c.name] = c.size
	}
	notes := s.read()
	for i, n := range notes {
		size, ok := there[n.Kept]
		if notes[i].Size = size; !ok {
			notes[i].Kept = ""
		}
		delete(there, n.Kept)
	}
	for _, c := range s.copies() { // whose line was lost
		if _, ok := there[c.name]; ok {
			_, file, _ := strings.Cut(c.name, "+")
			notes = append(notes, Note{File: strings.ReplaceAll(file, "+", "/"), Kept: c.name, Size: c.size})
		}
	}
	return notes
}

// Clear removes all copies and the list, and returns how many copies there
// were.
func (s *Shelf) Clear() (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := len(s.copies())
	if err := os.RemoveAll(s.dir); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return 0, err
	}
	return n, nil
}
