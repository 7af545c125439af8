package folder

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"golang.org/x/sys/unix"

	"outrider/store/keep"
)

// Unpack atomically writes the folder in an archive as dir. The folder is built next to dir
// under a hidden name, and renamed when everything is synced. If dir exists and replace is
// false, the error is fs.ErrExist. If replace is true, the existing dir is renamed, and its new
// path is returned as oldDir.
func Unpack(r io.Reader, dir string, replace bool) (report Report, oldDir string, err error) {
	dir = filepath.Clean(dir)
	if _, err := os.Lstat(dir); err == nil && !replace {
		return report, "", &fs.PathError{Op: "unpack", Path: dir, Err: fs.ErrExist}
	}
	work, err := os.MkdirTemp(filepath.Dir(dir), ".outrider-*")
	if err != nil {
		return report, "", err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, os.RemoveAll(work))
		}
	}()
	if err := checkRename(work); err != nil {
		return report, "", err
	}
	if report, err = fill(work, r); err != nil {
		return report, "", err
	}
	if _, err := os.Lstat(dir); err == nil && replace {
		if oldDir, err = moveAside(dir); err != nil {
			return report, "", err
		}
	}
	return report, oldDir, Rename(work, dir)
}

var errRenaming = errors.New("the driver of this filesystem empties a folder that is renamed; mount it with the kernel's")

// checkRename detects drivers such as fusefat, which lose a renamed folder's contents, before a
// real folder is lost.
func checkRename(work string) error {
	from, to := filepath.Join(work, "a"), filepath.Join(work, "b")
	if err := os.MkdirAll(filepath.Join(from, "in"), 0o700); err != nil {
		return err
	}
	if err := os.Rename(from, to); err != nil {
		return err
	}
	if os.Remove(filepath.Join(to, "in")) != nil {
		return errRenaming
	}
	return os.Remove(to)
}

func moveAside(dir string) (string, error) {
	for n := 1; ; n++ {
		aside := fmt.Sprintf("%s.old%d", dir, n)
		if err := Rename(dir, aside); !errors.Is(err, fs.ErrExist) {
			return aside, err
		}
	}
}

// fill writes an archive into an empty folder, and syncs once for all its files.
func fill(dir string, r io.Reader) (Report, error) {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return Report{}, err
	}
	defer root.Close()
	d := &disk{root: root, buf: make([]byte, bufferSize)}
	l, err := lay(r, d, d.rule())
	if err != nil {
		return l.report, err
	}
	for _, e := range slices.Backward(l.dirs) { // writing into a folder has changed its time
		d.setTime(e)
	}
	f, err := root.Open(".")
	if err != nil {
		return l.report, err
	}
	return l.report, errors.Join(unix.Syncfs(int(f.Fd())), f.Close())
}

// A disk is a destination that is a real directory. os.Root confines every call to it.
type disk struct {
	root *os.Root
	buf  []byte
}

// rule probes which names the filesystem preserves, and returns the function that cleans names for
// it. FAT silently drops a trailing dot.
func (d *disk) rule() func(string) string {
	const odd = `:?\.`
	if d.root.Mkdir(odd, 0o700) != nil {
		return portable
	}
	list, _ := fs.ReadDir(d.root.FS(), ".")
	if d.root.Remove(odd) != nil || len(list) != 1 || list[0].Name() != odd {
		return portable
	}
	return harmless
}

func (d *disk) put(e Entry, content io.Reader) error {
	switch e.Kind {
	case Dir:
		return ofName(d.root.Mkdir(e.Path, 0o755))
	case Link:
		err := d.root.Symlink(e.Target, e.Path)
		if isAny(err, syscall.EPERM, syscall.ENOSYS, syscall.EOPNOTSUPP) {
			return errNoLinks
		}
		return ofName(err)
	}
	mode := fs.FileMode(0o644)
	if e.Exec {
		mode = 0o755
	}
	f, err := d.root.OpenFile(e.Path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	if err != nil {
		return ofName(err)
	}
	_, err = io.CopyBuffer(struct{ io.Writer }{f}, content, d.buf) // hide ReadFrom, which would allocate a buffer per file
	if err = errors.Join(err, f.Close()); err == nil {
		d.setTime(e)
	}
	return err
}

// setTime sets an entry's modification time. It ignores errors, because some filesystems let only
// their owner do so.
func (d *disk) setTime(e Entry) { _ = d.root.Chtimes(e.Path, e.Time, e.Time) }

// ofName wraps an error in errName if another name might avoid it. FAT drivers in user space return
// ENOENT or EPERM.
func ofName(err error) error {
	if isAny(err, syscall.EINVAL, syscall.EILSEQ, syscall.ENAMETOOLONG, syscall.ENOENT, syscall.EPERM) {
		return fmt.Errorf("%w: %w", errName, err)
	}
	return err
}

// Rename durably renames a file or folder, and returns fs.ErrExist if the new name is taken. It
// needs no hard links, which FAT lacks.
func Rename(from, to string) error {
	return keep.RenameNew(from, to)
}
