// Package maps stores a node's map files in one folder: tiles as PMTiles, version 3, and layers as
// GeoJSON. Other formats are converted when they are added. The folder is the only state, so a
// PMTiles file that is copied into it is a map at once. Maps are shared by all users of the node
// and are not encrypted. Start with [In] and [Folder].
package maps

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"

	"golang.org/x/sys/unix"

	"outrider/node/internal/base/space"
	"outrider/node/maps/internal/layer"
	"outrider/store/keep"
)

// Limits of a folder.
const (
	Ext      = ".pmtiles"
	MaxMaps  = 32
	MaxSize  = 16 << 30  // bytes of a map that is added
	MaxName  = 100       // bytes
	KeptFree = 256 << 20 // bytes of the disk that a Folder from In leaves free
)

// Errors with which a map is refused.
var (
	ErrNotMap   = errors.New("maps: this is not a PMTiles map")
	ErrName     = errors.New("maps: the name of a map ends in .pmtiles, .mbtiles, .gpkg, .kml, .kmz, .gpx or .geojson, has at most 100 bytes and no slash, and does not begin with a dot")
	ErrExists   = errors.New("maps: a map of this name is here already")
	ErrNotFound = errors.New("maps: there is no map of this name")
	ErrTooLarge = errors.New("maps: a map has at most 16 GiB")
	ErrTooMany  = errors.New("maps: a node holds at most 32 maps")
	ErrNoRoom   = errors.New("maps: with this map the disk would have too little space for messages")
	ErrBusy     = errors.New("maps: another map is being added")
	ErrOffset   = errors.New("maps: the upload must resume at a different offset")
	ErrNotYours = errors.New("maps: somebody else has added this map")
)

// A Map is a file of the folder.
type Map struct {
	Facts
	Name    string
	Size    int64
	Tag     string // changes when the file does
	By      string // who added it; "" is the operator
	Problem error  // why it cannot be shown
}

// A Folder holds maps.
type Folder struct {
	dir    string
	disk   space.Budget
	adding sync.Mutex
}

// incoming is the file name of the map that is being added. Adding one at a time keeps the limits
// exact, and the next one replaces whatever a power cut left behind.
const incoming = ".incoming"

const piece = 8 << 20 // bytes that are written between two syncs

// In returns the folder at dir, which is made with the first map.
func In(dir string) *Folder { return Within(dir, KeptFree-space.Reserve) }

// Within is like In, but leaves the free disk space that a node needs whose store keeps
// floorBytes free.
func Within(dir string, floorBytes int64) *Folder {
	return &Folder{dir: dir, disk: space.On(dir, floorBytes)}
}

// Named reports whether a map may have this name.
func Named(name string) bool {
	odd := func(r rune) bool { return r == '/' || r == '\\' || !unicode.IsPrint(r) }
	return (IsTiles(name) || isLayer(name)) && name[0] != '.' && len(name) <= MaxName && utf8.ValidString(name) && !strings.ContainsFunc(name, odd)
}

func (f *Folder) path(name string) string { return filepath.Join(f.dir, name) }

// byPath returns the path of the file that records who added a map.
func (f *Folder) byPath(name string) string { return f.path("." + name + ".by") }

func (f *Folder) by(name string) string {
	b, _ := os.ReadFile(f.byPath(name)) // no file means the operator
	return string(b)
}

func (f *Folder) names() (names []string, err error) {
	entries, err := os.ReadDir(f.dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("maps: list: %w", err)
	}
	for _, e := range entries {
		if Named(e.Name()) && !e.IsDir() {
			names = append(names, e.Name())
		}
	}
	return names, nil
}

// List returns the maps, sorted by name. It includes files that cannot be shown, with Problem set.
func (f *Folder) List() ([]Map, error) {
	names, err := f.names()
	list, shown := make([]Map, len(names)), 0
	for i, name := range names {
		list[i] = (Map{Name: name, Problem: ErrTooMany})
		if shown == MaxMaps {
			continue
		}
		list[i] = f.describe(name)
		if list[i].Problem == nil {
			shown++
		}
	}
	return list, err
}

var errUnreadable = errors.New("maps: the node cannot read this file: check its owner and mode")

func (f *Folder) describe(name string) Map {
	file, m, err := f.open(name)
	if err != nil {
		return Map{Name: name, Problem: errUnreadable}
	}
	defer file.Close()
	m.By = f.by(name)
	if isLayer(name) {
		m.Facts, m.Problem = readLayer(file, m.Size)
	} else {
		m.Facts, m.Problem = Read(file, m.Size)
	}
	return m
}

func (f *Folder) open(name string) (*os.File, Map, error) {
	if !Named(name) {
		return nil, Map{}, ErrNotFound
	}
	file, err := os.OpenFile(f.path(name), os.O_RDONLY|unix.O_NONBLOCK, 0) // a FIFO of that name must not block
	if errors.Is(err, fs.ErrNotExist) {
		return nil, Map{}, ErrNotFound
	}
	if err != nil {
		return nil, Map{}, failed("open", err)
	}
	info, err := file.Stat()
	if err != nil || !info.Mode().IsRegular() {
		file.Close()
		return nil, Map{}, ErrNotFound
	}
	return file, Map{Name: name, Size: info.Size(), Tag: fmt.Sprintf("%x-%x", info.Size(), info.ModTime().UnixNano())}, nil
}

// Open returns a map's file, with its name, size and tag. A symbolic link may lead to a map on
// another disk, but a file that does not begin like a map is never returned.
func (f *Folder) Open(name string) (*os.File, Map, error) {
	file, m, err := f.open(name)
	if err != nil {
		return nil, m, err
	}
	head := make([]byte, headerSize)
	n, _ := file.ReadAt(head, 0) // checkStart rejects a short read
	if err = checkStart(head[:n]); isLayer(name) {
		_, err = readLayer(file, m.Size)
	}
	if err != nil {
		file.Close()
		return nil, m, err
	}
	return file, m, nil
}

// Add stores a map under a new name, and records the user who added it. A map that is converted
// from another format gets the extension of its stored format. The size is -1 if it is unknown.
// As far as possible, a map is refused before its content is read.
func (f *Folder) Add(name, by string, r io.Reader, size int64) (Map, error) {
	if !f.adding.TryLock() {
		return Map{}, ErrBusy
	}
	defer f.adding.Unlock()
	if err := f.prepare(name, size, 0); err != nil {
		return Map{}, err
	}
	r, err := checkBeginning(name, r)
	if err != nil {
		return Map{}, err
	}
	file, err := os.OpenFile(f.path(incoming), os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return Map{}, failed("add", err)
	}
	defer os.Remove(f.path(incoming))
	defer file.Close()
	if size, err = f.receive(file, r, 0, func(int64) error { return nil }); err != nil {
		return Map{}, err
	}
	return f.finish(file, size, incoming, name, by)
}

// checkBeginning checks that r begins like a map, and returns a reader for all of r.
func checkBeginning(name string, r io.Reader) (io.Reader, error) {
	if isLayer(name) {
		return io.LimitReader(r, layer.MaxSize+1), nil
	}
	head := make([]byte, headerSize)
	n, err := io.ReadFull(r, head)
	if err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) {
		return nil, failed("add", err)
	}
	return io.MultiReader(bytes.NewReader(head[:n]), r), checkArrival(name, head[:n])
}

// Takes returns the error with which Add would now refuse a map of this name and size, or nil.
func (f *Folder) Takes(name string, size int64) error {
	if !f.adding.TryLock() {
		return ErrBusy
	}
	defer f.adding.Unlock()
	return f.prepare(name, size, 0)
}

// prepare checks the name and the limits for a map of the given size, of which storedBytes have
// been received already. It also deletes leftover files.
func (f *Folder) prepare(name string, size, storedBytes int64) error {
	if !Named(name) || !Named(storedName(name)) {
		return ErrName
	}
	if isLayer(name) && size > layer.MaxSize {
		return importError(layer.ErrTooLarge)
	}
	if size > MaxSize {
		return ErrTooLarge
	}
	if err := os.MkdirAll(f.dir, 0o700); err != nil {
		return failed("add", err)
	}
	if _, err := os.Lstat(f.path(storedName(name))); err == nil {
		return ErrExists
	}
	names, err := f.names()
	if err != nil {
		return err
	}
	if len(names) >= MaxMaps {
		return ErrTooMany
	}
	_ = os.Remove(f.path(incoming)) // exists only after a power cut
	_ = os.Remove(f.path(converted))
	f.uploads() // deletes abandoned uploads, to free their space
	if importedAs(name) != "" {
		size *= 2 // the original stays until it is converted
	}
	return f.roomFor(max(size-storedBytes, 0))
}

func (f *Folder) roomFor(n int64) error {
	if err := f.disk.Ask(n); errors.Is(err, unix.ENOSPC) {
		return ErrNoRoom
	} else if err != nil {
		return failed("add", err)
	}
	return nil
}

// receive appends r to a file that already has the given size. After each piece of 8 MiB it
// syncs, so that the node's message writes do not wait behind gigabytes of map data. It then
// calls onSynced with the new size, and checks the disk budget again, because messages also
// fill the disk meanwhile.
func (f *Folder) receive(file *os.File, r io.Reader, size int64, onSynced func(int64) error) (int64, error) {
	for {
		n, ended := io.CopyN(io.NewOffsetWriter(file, size), r, piece)
		size += n
		if size > MaxSize {
			return size, ErrTooLarge
		}
		err := file.Sync()
		if err == nil {
			err = onSynced(size)
		}
		if err == nil && ended != io.EOF {
			err = ended
		}
		if err != nil {
			return size, failed("add", err)
		}
		if err := f.roomFor(0); err != nil || n < piece {
			return size, err
		}
	}
}

// finish validates or converts a completely received file, and renames it to the map's name.
func (f *Folder) finish(file *os.File, size int64, from, name, by string) (Map, error) {
	if importedAs(name) != "" {
		defer os.Remove(f.path(converted))
		if err := f.convert(file, size, name); err != nil {
			return Map{}, importError(err)
		}
		from, name = converted, storedName(name)
	} else if err := checkPMTiles(file, size); err != nil {
		return Map{}, err
	}
	if err := f.publish(from, name, by); err != nil {
		return Map{}, failed("add", err)
	}
	return f.describe(name), nil
}

func (f *Folder) publish(from, name, by string) error {
	if err := os.WriteFile(f.byPath(name), []byte(by), 0o600); err != nil {
		return err
	}
	return keep.Rename(f.path(from), f.path(name))
}

// Remove deletes a map. The requester must be the user who added it, or "" for the operator.
func (f *Folder) Remove(name, requester string) error {
	if _, err := os.Lstat(f.path(name)); !Named(name) || err != nil {
		return ErrNotFound
	}
	if requester != "" && requester != f.by(name) {
		return ErrNotYours
	}
	_ = os.Remove(f.byPath(name)) // a map that was copied here has none
	if err := os.Remove(f.path(name)); err != nil {
		return failed("remove", err)
	}
	return nil
}

// failed wraps an I/O error without its path: a map's name reveals where people are, and errors are
// logged.
func failed(what string, err error) error {
	if p, ok := errors.AsType[*fs.PathError](err); ok {
		err = p.Err
	} else if l, ok := errors.AsType[*os.LinkError](err); ok {
		err = l.Err
	}
	if errors.Is(err, unix.ENOSPC) {
		return ErrNoRoom
	}
	return fmt.Errorf("maps: %s: %w", what, err)
}
