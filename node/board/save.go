package board

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"outrider/mesh/identity/kdf"
	"outrider/offline/backup"
	"outrider/store/keep"
)

// A Progress function is called with the number of bytes processed so far, and the total.
type Progress func(done, total int64)

// A Saving holds the arguments of Save.
type Saving struct {
	Dir      string // the data directory
	File     string // the backup's path; an existing backup is replaced at the end
	Password []byte
	Cost     kdf.Params  // password-hashing parameters
	Info     backup.Info // Taken, Files and Bytes are filled in
	Progress Progress
	Room     func(bytes int64) error // checks for disk space, and may refuse the size of the backup; nil allows any
}

// ErrInside means that the backup's path is inside the data directory.
var ErrInside = errors.New("a backup inside the data directory would be lost with it: choose another location, such as a USB drive")

// ErrOccupied means that the backup's path names an existing file that is not a backup.
var ErrOccupied = errors.New("there is a file of that name which is not a backup: choose another name")

// Save backs up a data directory, whether or not a node runs on it. The file gets its final
// name only when it is complete and synced.
func Save(ctx context.Context, s Saving) (info backup.Info, err error) {
	for range saveTries {
		// Retry if a file was cut short: the store's index truncates a table that it has
		// merged, even while the snapshot holds it open.
		if info, err = s.save(ctx); !errors.Is(err, io.ErrUnexpectedEOF) {
			return info, err
		}
	}
	return info, fmt.Errorf("%w (%w)", ErrBusy, err)
}

const saveTries = 4

func (s Saving) save(ctx context.Context) (info backup.Info, err error) {
	if err := s.check(); err != nil {
		return info, err
	}
	if held, err := lock(s.Dir); err == nil {
		defer held.Close() // keep a node from starting meanwhile
	} else if !errors.Is(err, ErrInUse) {
		return info, err
	}
	l, err := snapshot(ctx, s.Dir)
	if err != nil {
		return info, err
	}
	defer l.close()
	s.Info.Taken = time.Now().Truncate(time.Millisecond)
	s.Info.Files = len(l.parts)
	s.Info.Bytes = l.bytes
	if s.Room != nil {
		if err := s.Room(backup.MaxSize(s.sources(l))); err != nil {
			return info, fmt.Errorf("board: %w", err)
		}
	}
	if err := noteBackup(s.Dir, s.File); err != nil {
		return info, err
	}
	f, err := keep.Create(s.File+".part", 0o600)
	if err != nil {
		return info, fmt.Errorf("board: %w", err)
	}
	defer f.Discard()
	if err := s.write(ctx, f, l); err != nil {
		return info, err
	}
	return s.Info, f.Commit(s.File)
}

// check rejects a path inside the data directory, or one that names a file other than a backup.
func (s Saving) check() error {
	dir, err1 := filepath.EvalSymlinks(s.Dir)
	at, err2 := filepath.EvalSymlinks(filepath.Dir(s.File))
	if err := errors.Join(err1, err2); err != nil {
		return fmt.Errorf("board: %w", err)
	}
	if rel, err := filepath.Rel(dir, at); err == nil && filepath.IsLocal(rel) {
		return ErrInside
	}
	f, err := os.Open(s.File)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("board: %w", err)
	}
	defer f.Close()
	if !backup.Is(f) {
		return ErrOccupied
	}
	return nil
}

func (s Saving) write(ctx context.Context, f io.Writer, l *dirScan) error {
	return backup.Write(ctx, f, s.Password, s.Cost, s.Info, s.sources(l))
}

// bulkFolders hold large files that a node can do without. A backup protects them with parity
// data, but does not store a second copy of them as it does of other files.
var bulkFolders = []string{blobsDir, payloadDir, "uploads", "atak/spool", "damaged"}

// sources returns the snapshot's files and directories in backup order. Attachments come last,
// after the message payloads, because a truncated backup loses its end.
func (s Saving) sources(l *dirScan) []backup.Source {
	var sources, attachments []backup.Source
	count := &counter{progress: s.Progress}
	for _, p := range l.parts {
		source := backup.Source{Entry: p.Entry, Open: func() (io.ReadCloser, error) {
			in, err := l.open(p)
			return countingReader{in, count}, err
		}}
		source.Essential = !slices.ContainsFunc(bulkFolders, func(dir string) bool { return within(p.Name, dir) })
		count.total += p.Size
		if source.Essential {
			// essential files are written twice
			count.total += p.Size
		}
		if isOpenedLate(p.Name) {
			attachments = append(attachments, source)
		} else {
			sources = append(sources, source)
		}
	}
	return append(sources, attachments...)
}

// A counter adds up the bytes that were read for a backup.
type counter struct {
	progress    Progress // may be nil
	done, total int64
}

// A countingReader reports the bytes read to a counter.
type countingReader struct {
	io.ReadCloser
	*counter
}

func (c countingReader) Read(p []byte) (int, error) {
	n, err := c.ReadCloser.Read(p)
	c.done += int64(n)
	if c.progress != nil {
		c.progress(c.done, c.total)
	}
	return n, err
}
