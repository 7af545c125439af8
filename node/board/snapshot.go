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

	"outrider/offline/backup"
)

// A running node goes on writing while its folder is read, and files that do not
// fit each other are no copy. So everything that is written in place is read
// twice: if nothing differs, all of it was so at the moment between the two.
// The node is not stopped for it, and need not know.
//
// Files of the store that only ever grow are opened in that moment and read
// later, up to the length they had. They keep what they held, also when the
// store deletes them meanwhile. If it truncates one, Save starts again.

// ErrBusy means that the folder never stood still for as long as it takes.
var ErrBusy = errors.New("the node is writing all the time: try again when less is going on, or stop it first")

const (
	spoolPattern = "backup.part-"
	patience     = 2 * time.Minute
	lookAgain    = 20 * time.Millisecond
)

// grows tells whether a file's bytes never change once they are written. Of
// blobs that holds for what counts: each leaf is checked when it is read.
func grows(name string) bool {
	return strings.HasPrefix(name, "db/") && slices.Contains([]string{".sst", ".seg", ".leaves", ".proofs"}, filepath.Ext(name))
}

// late tells whether a file is opened only when its turn comes. There can be
// thousands; one that is gone by then was deleted, with the message it was for.
func late(name string) bool { return strings.HasPrefix(name, "db/blobs/") }

// A part is one file or folder as it was.
type part struct {
	backup.Entry
	sum  uint64   // of a file that is written in place
	at   int64    // where its copy lies in the spool
	file *os.File // open, of one that grows
}

// A look is a folder as it was read once.
type look struct {
	dir   string
	spool *os.File // copies of what is written in place; nil: a second look
	parts []part
	bytes int64
	buf   []byte
}

// seed makes the sums of two looks comparable.
var seed = maphash.MakeSeed()

func (l *look) buffer() []byte {
	if l.buf == nil {
		l.buf = make([]byte, 256<<10)
	}
	return l.buf
}

func (l *look) close() {
	for _, p := range l.parts {
		if p.file != nil {
			p.file.Close()
		}
	}
	if l.spool != nil {
		l.spool.Close()
	}
}

// snapshot reads a folder as it was at one moment.
func snapshot(ctx context.Context, dir string) (*look, error) {
	for limit := time.Now().Add(patience); ; {
		l, err := lookAt(dir)
		if err != nil {
			return nil, err
		}
		again := &look{dir: dir}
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
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-time.After(lookAgain):
		}
	}
}

func lookAt(dir string) (*look, error) {
	// The spool holds the node's key: it lies where that lies anyway, and has
	// no name, so that nothing of it is left, whatever happens.
	spool, err := os.CreateTemp(dir, spoolPattern)
	if err == nil {
		err = os.Remove(spool.Name())
	}
	if err != nil {
		return nil, fmt.Errorf("board: %w", err)
	}
	l := &look{dir: dir, spool: spool}
	if err := l.read(); err != nil {
		l.close()
		return nil, err
	}
	return l, nil
}

func (l *look) read() error {
	names, err := contents(l.dir)
	if err != nil {
		return err
	}
	out, at := bufio.NewWriterSize(io.Discard, 256<<10), int64(0)
	if l.spool != nil {
		out.Reset(l.spool)
	}
	for _, name := range names {
		err := filepath.WalkDir(filepath.Join(l.dir, name), func(path string, d fs.DirEntry, err error) error {
			if errors.Is(err, fs.ErrNotExist) {
				return nil // deleted while we look: the second look differs
			}
			if err != nil {
				return err
			}
			p, err := l.take(path, d, out, &at)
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

// take reads one file or folder, nil for what is neither.
func (l *look) take(path string, d fs.DirEntry, out io.Writer, at *int64) (*part, error) {
	rel, err := filepath.Rel(l.dir, path)
	if err != nil {
		return nil, err
	}
	info, err := d.Info()
	if err != nil || !d.IsDir() && !info.Mode().IsRegular() {
		return nil, err
	}
	p := &part{Entry: backup.Entry{Name: filepath.ToSlash(rel), Dir: d.IsDir(), Mode: info.Mode().Perm()}}
	switch {
	case p.Dir:
		return p, nil
	case late(p.Name):
		p.Size = info.Size()
		return p, nil
	}
	if grows(p.Name) && l.spool == nil {
		p.Size = info.Size()
		return p, nil
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	if grows(p.Name) {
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
	p.sum, p.at = sum.Sum64(), *at
	*at += p.Size
	return p, nil
}

// open gives the content of a part; fs.ErrNotExist means that it was deleted.
func (l *look) open(p part) (io.ReadCloser, error) {
	switch {
	case late(p.Name):
		return os.Open(filepath.Join(l.dir, filepath.FromSlash(p.Name)))
	case p.file != nil:
		return io.NopCloser(io.NewSectionReader(p.file, 0, p.Size)), nil
	}
	return io.NopCloser(io.NewSectionReader(l.spool, p.at, p.Size)), nil
}
