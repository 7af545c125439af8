package vfs

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"outrider/store/keep"
)

// OS is the file system of the machine.
type OS struct{}

var (
	_ FS        = OS{}
	_ Allocator = OS{}
)

type osFile struct{ *os.File }

func (f osFile) Size() (int64, error) {
	info, err := f.Stat()
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}

// Sync uses fdatasync, which covers the data and a changed size. After a failure Linux keeps
// the unwritten pages in its cache as if they were on the disk. Sync then evicts the file, so that
// a restarted node does not build on data that a power cut would take away.
func (f osFile) Sync() error {
	for {
		err := unix.Fdatasync(int(f.Fd()))
		if errors.Is(err, unix.EINTR) {
			continue
		}
		if err != nil {
			_ = unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED) // the caller gets the sync's error
		}
		return err
	}
}

// Open implements FS.
func (OS) Open(name string) (File, error) { return wrap(os.OpenFile(name, os.O_RDWR, 0)) }

// Create implements FS. Only the owner may read what the store writes.
func (OS) Create(name string) (File, error) {
	return wrap(os.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600))
}

func wrap(f *os.File, err error) (File, error) {
	if err != nil {
		return nil, err
	}
	return osFile{f}, nil
}

// Allocate implements Allocator.
func (OS) Allocate(name string, size int64) error {
	f, err := os.OpenFile(name, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	err = unix.Fallocate(int(f.Fd()), 0, 0, size)
	if errors.Is(err, unix.EOPNOTSUPP) || errors.Is(err, unix.ENOSYS) {
		err = nil
	}
	if err != nil {
		err = errors.Join(err, os.Remove(name))
	}
	return errors.Join(err, f.Close())
}

// Rename implements FS.
func (OS) Rename(from, to string) error { return os.Rename(from, to) }

// Remove implements FS.
func (OS) Remove(name string) error { return os.Remove(name) }

// MkdirAll implements FS. Each folder it makes is made durable by syncing its
// parent.
func (o OS) MkdirAll(dir string) error {
	if info, err := os.Stat(dir); err == nil {
		if !info.IsDir() {
			return fmt.Errorf("%s is not a directory", dir)
		}
		return nil
	}
	parent := filepath.Dir(dir)
	if parent != dir {
		if err := o.MkdirAll(parent); err != nil {
			return err
		}
	}
	if err := os.Mkdir(dir, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return o.SyncDir(parent)
}

// ReadDir implements FS.
func (OS) ReadDir(dir string) ([]Entry, error) {
	list, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	out := make([]Entry, len(list))
	for i, e := range list {
		out[i] = Entry{Name: e.Name(), Dir: e.IsDir()}
	}
	return out, nil
}

// SyncDir implements FS.
func (OS) SyncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}

// Free implements FS: what an unprivileged process may still write.
func (OS) Free(dir string) (uint64, error) {
	var st unix.Statfs_t
	if err := unix.Statfs(dir, &st); err != nil {
		return 0, fmt.Errorf("statfs %s: %w", dir, err)
	}
	return uint64(st.Bavail) * uint64(st.Bsize), nil
}

// Lock implements FS with flock, which ends with the process.
func (OS) Lock(name string) (io.Closer, error) {
	f, err := keep.CreateLocked(name, 0o600, keep.Try)
	if errors.Is(err, keep.ErrLocked) {
		return nil, fmt.Errorf("lock %s: %w", name, ErrInUse)
	}
	if err != nil {
		return nil, err
	}
	return f, nil
}

// IsTmpfs reports whether dir lies on a file system in memory, on which a
// benchmark of durable writes measures nothing.
func IsTmpfs(dir string) (bool, error) {
	var st unix.Statfs_t
	if err := unix.Statfs(dir, &st); err != nil {
		return false, fmt.Errorf("vfs: statfs %s: %w", dir, err)
	}
	return uint32(st.Type) == unix.TMPFS_MAGIC || uint32(st.Type) == unix.RAMFS_MAGIC, nil
}

// NoSync is a file system whose syncs do nothing, for tests that must fail on
// it.
type NoSync struct{ FS }

type noSyncFile struct{ File }

func (noSyncFile) Sync() error { return nil }

// Open implements FS.
func (n NoSync) Open(name string) (File, error) { return n.wrap(n.FS.Open(name)) }

// Create implements FS.
func (n NoSync) Create(name string) (File, error) { return n.wrap(n.FS.Create(name)) }

// SyncDir implements FS.
func (NoSync) SyncDir(string) error { return nil }

func (NoSync) wrap(f File, err error) (File, error) {
	if err != nil {
		return nil, err
	}
	return noSyncFile{f}, nil
}
