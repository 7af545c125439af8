package home

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"outrider/node/internal/base/layout"
)

// A data directory can be moved away and replaced by a copy while a process still runs on it.
// That process must not write to the copy, which another process may have opened. So a Home
// keeps its directory open, and reaches all files through that descriptor.

// pinDir opens dir, and returns a path that keeps leading to it even if it is renamed. Without
// /proc, that path is dir itself.
func pinDir(dir string) (f *os.File, place string, err error) {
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

// Place returns the path by which this process must access an entry in the data directory. It
// is valid until Close.
func (h *Home) Place(elem ...string) string {
	return h.join(h.place, elem)
}

// join returns the path of an entry, given h.dir or h.place.
func (h *Home) join(dir string, elem []string) string {
	if h.encrypted && len(elem) > 0 && layout.Outside(elem[0]) {
		dir = filepath.Dir(dir)
	}
	return filepath.Join(append([]string{dir}, elem...)...)
}

// Named makes an error readable: it replaces the /proc paths that Place returns with the data
// directory's real name in the error's text.
func (h *Home) Named(err error) error {
	if err == nil || h.place == h.dir || !strings.Contains(err.Error(), h.place+"/") {
		return err
	}
	return renamedError{err, strings.ReplaceAll(err.Error(), h.place+"/", filepath.Clean(h.dir)+"/")}
}

// A renamedError wraps an error and replaces its text.
type renamedError struct {
	error
	text string
}

func (n renamedError) Error() string { return n.text }
func (n renamedError) Unwrap() error { return n.error }

// ErrReplaced is returned by Present when another directory has taken the place of the open one.
var ErrReplaced = errors.New("the data directory has changed since the node started: its disk was taken away, or it was replaced")

// Present returns an error if the data directory is no longer at its path, because its disk was
// removed or it was moved, deleted or replaced.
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
