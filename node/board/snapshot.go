package board

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"outrider/node/internal/base/layout"
	"outrider/node/internal/base/sleep"
	"outrider/offline/backup"
)

// The store's append-only files are opened during the first pass and read later, up to the
// length that they had then. The open descriptor keeps their content even if the store deletes
// them. If the store truncates one, Save starts again.

// ErrBusy means that the data directory kept changing, so that no consistent snapshot could be taken.
var ErrBusy = errors.New("the node is writing all the time: try again when less is going on, or stop it first")

const (
	spoolPattern       = "backup.part-"
	snapshotTimeout    = 2 * time.Minute       // how long to keep trying for a consistent snapshot
	snapshotRetryDelay = 20 * time.Millisecond // pause between attempts
)

// isAppendOnly reports whether a file's bytes never change once they are written. In the files
// of a blob (an attachment), that holds for the parts that have been received. Any other part
// is harmless, because each leaf (chunk) of a blob is verified when it is read.
func isAppendOnly(name string) bool {
	return strings.HasPrefix(name, "db/") && slices.Contains([]string{".sst", ".seg", ".leaves", ".proofs"}, filepath.Ext(name))
}

// isOpenedLate reports whether a file is opened only when it is written to the backup, because
// there can be thousands of its kind. If it is gone by then, it was deleted with its message.
func isOpenedLate(name string) bool { return strings.HasPrefix(name, "db/blobs/") }

// A part is one file or directory in a snapshot.
type part struct {
	backup.Entry
	sum  uint64   // hash of a file that is modified in place
	at   int64    // offset of that file's copy in dirScan.spool
	file *os.File // the open file, if it is append-only
}

// A dirScan is one pass over a data directory.
type dirScan struct {
	dir   string
	spool *os.File // temporary file with copies of the files that are modified in place; nil in the second pass
	parts []part
	bytes int64 // total size of the parts
	buf   []byte
}

// seed is shared by all passes, so that their hashes can be compared.
var seed = maphash.MakeSeed()

func (l *dirScan) buffer() []byte {
	if l.buf == nil {
		l.buf = make([]byte, 256<<10)
	}
	return l.buf
}

func (l *dirScan) close() {
	for _, p := range l.parts {
		if p.file != nil {
			p.file.Close()
		}
	}
	if l.spool != nil {
		l.spool.Close()
	}
}

// snapshot returns a consistent view of a data directory. It repeats both passes until they agree.
func snapshot(ctx context.Context, dir string) (*dirScan, error) {
	dir = layout.Data(dir)
	for limit := time.Now().Add(snapshotTimeout); ; {
		l, err := firstPass(dir)
		if err != nil {
			return nil, err
		}
		again := &dirScan{dir: dir}
		err = again.read()
		if err == nil && slices.EqualFunc(l.parts, again.parts, func(a, b part) bool { return a.Entry == b.Entry && a.sum == b.sum }) {
			return l, nil
		}
		l.close()
		if err == nil && time.Now().After(limit) {
			err = ErrBusy
		}
		if err != nil {
			return nil, err
		}
		if !sleep.For(ctx, snapshotRetryDelay) {
			return nil, ctx.Err()
		}
	}
}

// firstPass scans dir, copying the files that are modified in place to a spool file.
func firstPass(dir string) (*dirScan, error) {
	// The spool will hold the node's key. So it is created on the disk that holds the key
	// anyway, and unlinked at once, so that no crash leaves it behind.
	spool, err := os.CreateTemp(dir, spoolPattern)
	if err == nil {
		err = os.Remove(spool.Name())
	}
	if err != nil {
		return nil, fmt.Errorf("board: %w", err)
	}
	l := &dirScan{dir: dir, spool: spool}
	if err := l.read(); err != nil {
		l.close()
		return nil, err
	}
	return l, nil
}

// read walks the directory and fills l.parts.
func (l *dirScan) read() error {
	names, err := contents(l.dir)
	if err != nil {
		return err
	}
	out, at := bufio.NewWriterSize(io.Discard, 256<<10), int64(0)
	if l.spool != nil {
		out.Reset(l.spool)
	}
	for _, name := range names {
		err := filepath.WalkDir(layout.Path(l.dir, name), func(path string, d fs.DirEntry, err error) error {
			if errors.Is(err, fs.ErrNotExist) {
				return nil // deleted during the walk; the second pass will differ
			}
			if err != nil {
				return err
			}
			p, err := l.readPart(path, d, out, &at)
			if errors.Is(err, fs.ErrNotExist) {
				return nil
			}
			if err == nil && p != nil {
				l.parts = append(l.parts, *p)
				l.bytes += p.Size
			}
			return err
		})
		if err != nil {
			return fmt.Errorf("board: %w", err)
		}
	}
	if err := out.Flush(); err != nil {
		return fmt.Errorf("board: free some space on the disk of %s: %w", l.dir, err)
	}
	return nil
}

// readPart records one file or directory, and returns nil for any other kind of entry. A file
// that is modified in place is copied to the writer, and *spoolOffset is advanced by its size.
func (l *dirScan) readPart(path string, d fs.DirEntry, out io.Writer, spoolOffset *int64) (*part, error) {
	rel, err := filepath.Rel(l.dir, path)
	if err != nil {
		return nil, err
	}
	rel = strings.TrimPrefix(rel, "../") // the entries outside a storage lock
	info, err := d.Info()
	if err != nil || !d.IsDir() && !info.Mode().IsRegular() {
		return nil, err
	}
	p := &part{Entry: backup.Entry{Name: filepath.ToSlash(rel), Dir: d.IsDir(), Mode: info.Mode().Perm()}}
	switch {
	case p.Dir:
		return p, nil
	case isOpenedLate(p.Name):
		p.Size = info.Size()
		return p, nil
	}
	if isAppendOnly(p.Name) && l.spool == nil {
		p.Size = info.Size()
		return p, nil
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	if isAppendOnly(p.Name) {
		if info, err = f.Stat(); err != nil {
			f.Close()
			return nil, err
		}
		p.file, p.Size = f, info.Size()
		return p, nil
	}
	defer f.Close()
	var sum maphash.Hash
	sum.SetSeed(seed)
	if p.Size, err = io.CopyBuffer(io.MultiWriter(out, &sum), struct{ io.Reader }{f}, l.buffer()); err != nil {
		return nil, err
	}
	p.sum, p.at = sum.Sum64(), *spoolOffset
	*spoolOffset += p.Size
	return p, nil
}

// open returns a part's content. fs.ErrNotExist means that the file has been deleted.
func (l *dirScan) open(p part) (io.ReadCloser, error) {
	switch {
	case isOpenedLate(p.Name):
		return os.Open(filepath.Join(l.dir, filepath.FromSlash(p.Name)))
	case p.file != nil:
		return io.NopCloser(io.NewSectionReader(p.file, 0, p.Size)), nil
	}
	return io.NopCloser(io.NewSectionReader(l.spool, p.at, p.Size)), nil
}
