package home

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"

	"outrider/mesh/identity/kdf"
	"outrider/store"
	"outrider/store/keep"
)

// A Repair describes a corrupt file in the data directory, and what was done about it.
type Repair = keep.Note

// Files lists files that are stored with a redundant copy. It maps each path, relative to the
// data directory, to a function that validates the content, or to nil.
type Files map[string]func([]byte) error

// redundantFiles returns this package's redundant files in dir, together with otherFiles, which
// are those of other packages.
func redundantFiles(dir string, otherFiles Files) Files {
	files := Files{"state": checkState, operatorFile: checkOperator, filepath.Join("admin", "keys"): kdf.Check}
	maps.Copy(files, otherFiles)
	users, _ := filepath.Glob(filepath.Join(dir, "users", "*"))
	for _, user := range users {
		user = filepath.Join("users", filepath.Base(user))
		files[filepath.Join(user, Keystore)] = kdf.Check
		files[filepath.Join(user, Recovery)] = nil
	}
	return files
}

// findDamage lists the corrupt files of a data directory that no node has open. It changes nothing.
func findDamage(dir string, otherFiles Files) (found []Repair) {
	report := func(file, done string, lost bool) { found = append(found, Repair{File: file, Done: done, Lost: lost}) }
	for file, check := range redundantFiles(dir, otherFiles) {
		switch _, v, err := keep.Look(filepath.Join(dir, file), check); {
		case errors.Is(err, keep.ErrDamaged):
			report(file, "is damaged, and so is its copy", true)
		case v == keep.Merged:
			report(file, "is damaged, and its copy in other places", false)
		case v == keep.Damaged:
			report(file, "is damaged; its copy is right", false)
		case v == keep.Mirror:
			report(file+keep.Ext, "is damaged; the file itself is right", false)
		}
	}
	reportStore := func(path, done string, lost bool) {
		if rel, err := filepath.Rel(dir, path); err == nil {
			path = rel
		}
		report(path, done, lost)
	}
	if err := store.Examine(filepath.Join(dir, "db"), reportStore); err != nil {
		report("db", "cannot be read: "+err.Error(), true)
	}
	slices.SortFunc(found, func(a, b Repair) int { return cmp.Compare(a.File, b.File) })
	return found
}

// ClearRepairs empties the quarantine of corrupt files and the list of repairs. It returns the
// number of files removed.
func ClearRepairs(dir string) (int, error) { return shelfOf(dir).Clear() }

// Repair checks the redundant files and the store of a stopped node, and repairs what it can,
// as the node does at start-up and at each login. It returns the damage that it found. The
// store is opened with o.
func (h *Home) Repair(otherFiles Files, o store.Options) ([]Repair, error) {
	var found []Repair
	h.shelf.Tell(func(n Repair) { found = append(found, n) })
	var err error
	for file, check := range redundantFiles(h.dir, otherFiles) {
		if _, _, rerr := keep.Read(h.Place(file), check, h.shelf); rerr != nil && !errors.Is(rerr, fs.ErrNotExist) {
			err = errors.Join(err, fmt.Errorf("home: repair %s: %w", file, rerr))
		}
	}
	o.Shelf = h.shelf
	st, serr := store.Open(h.Place("db"), o)
	if serr == nil {
		serr = st.Close()
	}
	return found, errors.Join(err, serr)
}

// Kept returns the path of the quarantine, which holds copies of corrupt files.
func (h *Home) Kept() string { return h.Path("damaged") }
