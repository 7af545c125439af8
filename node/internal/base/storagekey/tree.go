package storagekey

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"golang.org/x/sys/unix"
)

// copyTree copies the entry name of the directory from into the directory to. It keeps modes,
// holes, and the files' times, by which package keep tells damage from edits.
func copyTree(ctx context.Context, from, to, name string) error {
	var disk syscall.Stat_t
	if err := syscall.Stat(from, &disk); err != nil {
		return err
	}
	return filepath.Walk(filepath.Join(from, name), func(path string, info fs.FileInfo, err error) error {
		relative, relErr := filepath.Rel(from, path)
		if err := errors.Join(err, relErr, ctx.Err()); err != nil {
			return err
		}
		target := filepath.Join(to, relative)
		switch stat := info.Sys().(*syscall.Stat_t); {
		case info.Mode()&fs.ModeSymlink != 0 || stat.Dev != disk.Dev:
			return fmt.Errorf("%s is a link or a mount point, whose data the lock would not cover; put the data in its place, or remove it", path)
		case int(stat.Uid) != os.Geteuid() && unix.Access(path, unix.W_OK) != nil:
			return fmt.Errorf("%s belongs to another account, so its unencrypted copy could not be erased; give it to the node's account with chown", path)
		case info.IsDir():
			return os.Mkdir(target, info.Mode().Perm()|0o700)
		case info.Mode().IsRegular():
			return copyFile(path, target, info)
		}
		return nil // a socket or a pipe holds no data
	})
}

func copyFile(from, to string, info fs.FileInfo) error {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := os.OpenFile(to, os.O_CREATE|os.O_EXCL|os.O_WRONLY, info.Mode().Perm())
	if err != nil {
		return err
	}
	copyRange := func(offset, length int64) error {
		_, err := io.CopyN(io.NewOffsetWriter(out, offset), io.NewSectionReader(in, offset, length), length)
		return err
	}
	if allocated := info.Sys().(*syscall.Stat_t).Blocks * 512; allocated >= info.Size() {
		err = copyRange(0, info.Size()) // also the store's reserve, which looks like a hole
	} else {
		err = eachExtent(in, copyRange)
	}
	return errors.Join(err, out.Truncate(info.Size()), out.Sync(), out.Close(), os.Chtimes(to, info.ModTime(), info.ModTime()))
}

// eachExtent calls visit for the parts of a file that are not holes.
func eachExtent(f *os.File, visit func(offset, length int64) error) error {
	for end := int64(0); ; {
		start, err := f.Seek(end, unix.SEEK_DATA)
		if errors.Is(err, unix.ENXIO) {
			return nil
		}
		if err != nil {
			return err
		}
		end, err = f.Seek(start, unix.SEEK_HOLE)
		if err != nil {
			return err
		}
		if err := visit(start, end-start); err != nil {
			return err
		}
	}
}

// wipeTree overwrites and removes a file or a directory. A missing one is no error. A file is
// overwritten with its last name, so one that has a hard link elsewhere is kept there.
func wipeTree(path string) error {
	err := filepath.WalkDir(path, func(name string, e fs.DirEntry, err error) error {
		if err != nil || !e.Type().IsRegular() {
			return err
		}
		info, err := e.Info()
		if err != nil {
			return err
		}
		if info.Sys().(*syscall.Stat_t).Nlink > 1 {
			return os.Remove(name)
		}
		return zeroExtents(name)
	})
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return os.RemoveAll(path)
}

// zeroExtents overwrites a file. Unlike keep.Wipe it skips holes: a large attachment that has
// only begun to arrive would otherwise fill the disk.
func zeroExtents(name string) error {
	_ = os.Chmod(name, 0o600) // if this fails and matters, so does the next call
	f, err := os.OpenFile(name, os.O_WRONLY|unix.O_NOFOLLOW, 0)
	if err != nil {
		return err
	}
	const block = 64 << 10
	zeros := make([]byte, block)
	err = eachExtent(f, func(offset, length int64) (err error) {
		for done := int64(0); done < length && err == nil; done += block {
			_, err = f.WriteAt(zeros[:min(block, length-done)], offset+done)
		}
		return err
	})
	return errors.Join(err, f.Sync(), f.Close())
}

func syncFileSystem(dir string) error {
	f, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(unix.Syncfs(int(f.Fd())), f.Close())
}
