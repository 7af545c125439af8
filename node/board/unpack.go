package board

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"outrider/offline/backup"
	"outrider/store/keep"
)

// An unpacker writes the pieces of a backup into an empty folder, in any order.
type unpacker struct {
	dir  string
	room func(bytes int64) error // may be nil
	name string                  // of the open file
	file *os.File
}

var zeros [64 << 10]byte

// put leaves a hole for a piece of zeros: some files of the store are mostly unused space.
func (u *unpacker) put(p backup.Piece) error {
	path := filepath.Join(u.dir, filepath.FromSlash(p.Name))
	if p.Dir {
		return os.MkdirAll(path, p.Mode|0o700)
	}
	if u.name != p.Name {
		if err := u.open(path, p.Entry); err != nil {
			return err
		}
	}
	if bytes.HasPrefix(zeros[:], p.Data) {
		return nil
	}
	if u.room != nil {
		if err := u.room(int64(len(p.Data))); err != nil {
			return err
		}
	}
	_, err := u.file.WriteAt(p.Data, p.Offset)
	return err
}

func (u *unpacker) open(path string, e backup.Entry) error {
	if err := errors.Join(u.close(), os.MkdirAll(filepath.Dir(path), 0o700)); err != nil {
		return err
	}
	f, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY, e.Mode|0o600)
	if err != nil {
		return err
	}
	u.name, u.file = e.Name, f
	return f.Truncate(e.Size)
}

// close makes the open file durable, if there is one.
func (u *unpacker) close() error {
	if u.file == nil {
		return nil
	}
	f := u.file
	u.name, u.file = "", nil
	return errors.Join(f.Sync(), f.Close())
}

// syncFolders makes all names below dir durable.
func syncFolders(dir string) error {
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || !d.IsDir() {
			return err
		}
		return keep.SyncDir(path)
	})
	if err != nil {
		return fmt.Errorf("board: %w", err)
	}
	return nil
}
