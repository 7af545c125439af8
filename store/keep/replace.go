package keep

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// Replace replaces a file atomically and durably: a power cut leaves the old bytes or
// the new ones. Only its owner can read the file.
func Replace(path string, data []byte) error { return ReplaceMode(path, data, 0o600) }

// ReplaceMode is Replace with other permissions, before the umask.
func ReplaceMode(path string, data []byte, perm fs.FileMode) error {
	defer lockPath(path)()
	p, err := writeBeside(path, data, perm)
	if err != nil {
		return err
	}
	defer p.Discard()
	return p.Commit(path)
}

func writeBeside(path string, data []byte, perm fs.FileMode) (*Pending, error) {
	p, err := Create(path+".new", perm)
	if err != nil {
		return nil, err
	}
	_, err = p.Write(data)
	if err = errors.Join(err, p.Close()); err != nil {
		p.Discard()
		return nil, err
	}
	return p, nil
}

// A Pending file is written under a temporary name, and gets its final name only when
// it is complete and on disk. Defer Discard, write, then call Commit or CommitNew.
type Pending struct {
	*os.File
	closed   bool
	closeErr error
	gone     bool // the temporary name is free, and may be another writer's by now
}

// Create starts a file under a fixed temporary name, overwriting what a crash left there.
func Create(temp string, perm fs.FileMode) (*Pending, error) {
	return pending(os.OpenFile(temp, os.O_CREATE|os.O_WRONLY|os.O_TRUNC, perm))
}

// CreateTemp starts a file under a random name, as os.CreateTemp does, for concurrent writers.
func CreateTemp(dir, pattern string) (*Pending, error) {
	return pending(os.CreateTemp(dir, pattern))
}

func pending(f *os.File, err error) (*Pending, error) {
	if err != nil {
		return nil, err
	}
	return &Pending{File: f}, nil
}

// Close syncs and closes the file. Committing does that too; call Close first to keep
// the slow part outside a lock. After a failure the file cannot be committed.
func (p *Pending) Close() error {
	if !p.closed {
		p.closed, p.closeErr = true, errors.Join(p.Sync(), p.File.Close())
	}
	return p.closeErr
}

// Commit syncs the file, renames it to path and syncs the folder.
func (p *Pending) Commit(path string) error { return p.commit(path, os.Rename) }

// CommitNew is Commit that replaces nothing. If path exists the error wraps
// fs.ErrExist, and another name can be tried.
func (p *Pending) CommitNew(path string) error { return p.commit(path, renameNoReplace) }

func (p *Pending) commit(path string, rename func(from, to string) error) error {
	if err := p.move(path, rename); err != nil {
		return err
	}
	return syncParent(path)
}

func (p *Pending) move(path string, rename func(from, to string) error) error {
	if err := p.Close(); err != nil {
		return err
	}
	if err := rename(p.Name(), path); err != nil {
		return err
	}
	p.gone = true
	return nil
}

// Discard removes the file unless it was committed.
func (p *Pending) Discard() {
	if !p.gone {
		p.gone = true
		_, _ = p.File.Close(), os.Remove(p.Name()) // at worst it stays, as after a crash
	}
}

// Rename durably renames a file or folder whose content is already synced.
func Rename(from, to string) error {
	if err := os.Rename(from, to); err != nil {
		return err
	}
	return syncParent(to)
}

// RenameNew is Rename that replaces nothing: if to exists the error wraps fs.ErrExist.
func RenameNew(from, to string) error {
	if err := renameNoReplace(from, to); err != nil {
		return err
	}
	return syncParent(to)
}

// renameNoReplace needs no hard links, which FAT lacks.
func renameNoReplace(from, to string) error {
	err := unix.Renameat2(unix.AT_FDCWD, from, unix.AT_FDCWD, to, unix.RENAME_NOREPLACE)
	if unsupported(err) { // the file system cannot do it in one step
		if _, err = os.Lstat(to); err == nil {
			err = fs.ErrExist
		} else {
			err = unix.Rename(from, to)
		}
	}
	if err != nil {
		return &fs.PathError{Op: "name", Path: to, Err: err}
	}
	return nil
}

func syncParent(path string) error {
	err := SyncDir(filepath.Dir(path))
	if errors.Is(err, unix.EACCES) {
		return nil // a folder that may be written but not read cannot be opened for syncing
	}
	return err
}

// SyncDir makes the names in a folder durable. It is no error if the file system has
// no such operation, as on some USB drives and network shares.
func SyncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	if err = d.Sync(); unsupported(err) {
		err = nil
	}
	return errors.Join(err, d.Close())
}

func unsupported(err error) bool {
	return errors.Is(err, unix.EINVAL) || errors.Is(err, errors.ErrUnsupported)
}
