package home

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

// A folder can be moved away and a copy be put in its place while a process still
// runs on it. What the process writes must then not get into the copy, which another
// process may have opened. So a Home holds its folder open and reaches all files
// through that.

// hold opens a folder and returns a path that leads into it whatever it is called by
// then. Without /proc that is its name.
func hold(dir string) (f *os.File, place string, err error) {
	if f, err = os.OpenFile(dir, unix.O_PATH|unix.O_DIRECTORY, 0); err != nil {
		return nil, "", err
	}
	place = fmt.Sprintf("/proc/self/fd/%d", f.Fd())
	is, err := os.Stat(place)
	if was, werr := f.Stat(); err != nil || werr != nil || !os.SameFile(is, was) {
		place = dir
	}
	return f, place, nil
}

// Place is the path by which this process reaches something in the folder that it has
// opened. It serves until Close.
func (h *Home) Place(elem ...string) string {
	return filepath.Join(append([]string{h.place}, elem...)...)
}

// Named puts the folder's name where an error says Place.
func (h *Home) Named(err error) error {
	if err == nil || h.place == h.dir || !strings.Contains(err.Error(), h.place+"/") {
		return err
	}
	return named{err, strings.ReplaceAll(err.Error(), h.place+"/", filepath.Clean(h.dir)+"/")}
}

type named struct {
	error
	text string
}

func (n named) Error() string { return n.text }
func (n named) Unwrap() error { return n.error }

// ErrReplaced is wrapped by Present when another folder is where the opened one was.
var ErrReplaced = errors.New("the data directory has changed since the node started: its disk was taken away, or it was replaced")

// Present reports whether the folder is still where it was opened: its disk can be
// taken away, and it can be moved, removed or replaced.
func (h *Home) Present() error {
	is, err := os.Stat(h.Path("lock"))
	if err != nil {
		return fmt.Errorf("the data directory is gone: its disk was taken away, or it was removed (%v)", errors.Unwrap(err))
	}
	was, err := h.lock.Stat()
	if err != nil || !os.SameFile(is, was) {
		return ErrReplaced
	}
	return nil
}
