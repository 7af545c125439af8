package keep

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

// lastExt is the suffix of a hard link that keeps a replaced file reachable until it has been
// overwritten.
const lastExt = ".last"

// Supersede is like Write for a file whose old contents must be unrecoverable, such as keys
// encrypted with a previous password. It overwrites the old file, its redundant copy, and their
// copies in the quarantine (the Shelf, which may be nil). After a crash, Finish completes the
// overwriting.
//
// Flash memory keeps old blocks for a while despite overwriting, so the caller should also make
// the old contents useless.
func Supersede(path string, data []byte, shelf *Shelf) error {
	defer lockPath(path)()
	if err := finish(path); err != nil {
		return err
	}
	var heldOpen []*os.File
	defer func() {
		for _, f := range heldOpen {
			f.Close()
		}
	}()
	for _, name := range []string{path, path + Ext} {
		err := os.Link(name, name+lastExt)
		if err == nil || errors.Is(err, fs.ErrNotExist) {
			continue
		}
		f, err := os.OpenFile(name, os.O_WRONLY, 0) // the file system has no hard links
		if err != nil {
			return err
		}
		heldOpen = append(heldOpen, f)
	}
	if err := write(path, data); err != nil {
		return errors.Join(err, finish(path))
	}
	var err error
	for _, f := range heldOpen {
		err = errors.Join(err, overwriteWithZeros(f))
	}
	return errors.Join(err, finish(path), shelf.Wipe(path))
}

// Finish overwrites the old files that an interrupted Supersede left behind.
func Finish(path string) error {
	defer lockPath(path)()
	return finish(path)
}

func finish(path string) error {
	return errors.Join(wipeUnless(path+lastExt, path), wipeUnless(path+Ext+lastExt, path+Ext))
}

// Erase overwrites and removes a file, its copy, and their quarantined copies. A missing file
// is not an error.
func Erase(path string, shelf *Shelf) error {
	defer lockPath(path)()
	err := finish(path)
	for _, name := range []string{path + Ext, path} { // a copy alone would bring the file back
		err = errors.Join(err, Wipe(name))
	}
	return errors.Join(err, shelf.Wipe(path))
}

// Wipe overwrites a file in place, which works on a full disk, and removes it. If overwriting
// fails, Wipe still removes the file and returns the error. A missing file is not an error.
func Wipe(name string) error {
	info, err := os.Lstat(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil && info.Mode().IsRegular() {
		var f *os.File
		if f, err = openToWipe(name); err == nil {
			err = errors.Join(overwriteWithZeros(f), f.Close())
		}
	}
	if rerr := os.Remove(name); !errors.Is(rerr, fs.ErrNotExist) {
		err = errors.Join(err, rerr)
	}
	return err
}

func openToWipe(name string) (*os.File, error) {
	const flags = os.O_WRONLY | unix.O_NOFOLLOW
	f, err := os.OpenFile(name, flags, 0)
	if errors.Is(err, fs.ErrPermission) && os.Chmod(name, 0o600) == nil {
		f, err = os.OpenFile(name, flags, 0)
	}
	return f, err
}

// wipeUnless wipes the named file, unless it is a hard link to livePath, the file still in use.
// In that case it only removes the link.
func wipeUnless(name, livePath string) error {
	info, err := os.Lstat(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if other, oerr := os.Lstat(livePath); err == nil && oerr == nil && os.SameFile(info, other) {
		return os.Remove(name)
	}
	return Wipe(name)
}

// overwriteWithZeros overwrites an open file with zeros and syncs it.
func overwriteWithZeros(f *os.File) error {
	info, err := f.Stat()
	if err != nil {
		return err
	}
	zeros := make([]byte, min(info.Size(), 64<<10))
	for at := int64(0); at < info.Size(); at += int64(len(zeros)) {
		if _, err := f.WriteAt(zeros[:min(int64(len(zeros)), info.Size()-at)], at); err != nil {
			return err
		}
	}
	return f.Sync()
}

// Wipe overwrites and removes the quarantined copies of a file and of its redundant copy. The
// notes about them remain.
func (s *Shelf) Wipe(path string) (err error) {
	if s == nil {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, name := range []string{path, path + Ext} {
		rel := strings.ReplaceAll(s.relativePath(name), "/", "+")
		for _, c := range s.copies() {
			_, original, _ := strings.Cut(c.name, "+")
			if original == rel || isNumberedCopy(original, rel) {
				err = errors.Join(err, wipeUnless(filepath.Join(s.dir, c.name), name))
			}
		}
	}
	return err
}

// isNumberedCopy reports whether original is rel plus the numeric suffix that distinguishes
// copies made within one second.
func isNumberedCopy(original, rel string) bool {
	n, ok := strings.CutPrefix(original, rel+"+")
	return ok && n != "" && strings.Trim(n, "0123456789") == ""
}
