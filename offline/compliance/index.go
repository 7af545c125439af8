package compliance

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"outrider/store/keep"
)

// Each file of a journal has an index: a cover, then a glimpse of every record. It is named
// after the file's first line, which a new name does not change. Nobody signs it, and
// nothing but Scan believes it.

const indexFolder = "index"

// A cover says how far an index goes. It is written when that much is on disk.
type cover struct {
	Version uint32
	Sum     uint32   // CRC-32C of the glimpses
	Size    int64    // their bytes
	Covered int64    // bytes of the journal's file
	Last    int64    // where the last of these lines begins
	Hash    [32]byte // of that line
}

const (
	indexVersion = 2
	coverSize    = 64
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// ErrIndex means that an index was damaged. It was removed, and is made anew.
var ErrIndex = errors.New("the index of the archive was damaged, and records may have been passed over; ask again")

// coverOf reads a cover; the empty one if it is not that of the journal's file.
func coverOf(index, journal *os.File) (c cover) {
	none := cover{Version: indexVersion}
	st, err := index.Stat()
	if err != nil || binary.Read(io.NewSectionReader(index, 0, coverSize), little, &c) != nil || c.Version != indexVersion ||
		c.Size < 0 || c.Size > st.Size()-coverSize || c.Last < 0 || c.Last >= c.Covered || c.Covered-c.Last > MaxRecord+1 {
		return none
	}
	line := make([]byte, c.Covered-c.Last-1)
	if _, err := journal.ReadAt(line, c.Last); err != nil || sha256.Sum256(line) != c.Hash {
		return none
	}
	return c
}

// eachIndexed gives the files of the journal that have a line, each with the path of its index.
func (o *Options) eachIndexed(do func(journal *os.File, index string) error) error {
	seen := map[string]bool{}
	_, err := o.eachFile(func(f *os.File, _ string) error {
		first, _, err := readLine(bufio.NewReader(f), MaxRecord)
		if errors.Is(err, io.EOF) {
			return nil
		}
		name := hashOf(first)[:32]
		if err != nil || seen[name] { // an earlier copy, as in eachLineOf
			return err
		}
		seen[name] = true
		return do(f, filepath.Join(o.Dir, indexFolder, name))
	})
	return err
}

// eachFrom gives the records of a file from an offset on.
func eachFrom(f *os.File, at int64, do func(at int64, line []byte, r *Record) error) error {
	in := bufio.NewReaderSize(io.NewSectionReader(f, at, 1<<62), MaxRecord+1)
	for long := false; ; {
		line, err := in.ReadSlice('\n')
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case errors.Is(err, bufio.ErrBufferFull):
			long = true
		case err != nil:
			return err
		case long:
			long = false
		default:
			if r, err := Parse(line[:len(line)-1]); err == nil {
				if err := do(at, line[:len(line)-1], r); err != nil {
					return err
				}
			}
		}
		at += int64(len(line))
	}
}

// lockIndex keeps other programs from writing the index.
func (o *Options) lockIndex(mode keep.LockMode) (unlock func(), err error) {
	dir, err := keep.OpenLocked(o.Dir, mode)
	if err != nil {
		return nil, err
	}
	return func() { dir.Close() }, nil
}

// dropIndex removes the index, and none is made until unlock.
func (o *Options) dropIndex() (unlock func(), err error) {
	if unlock, err = o.lockIndex(keep.Wait); err != nil {
		return nil, err
	}
	if err := errors.Join(os.RemoveAll(filepath.Join(o.Dir, indexFolder)), keep.SyncDir(o.Dir)); err != nil {
		unlock()
		return nil, err
	}
	return unlock, nil
}

// Index brings the index up to date, unless another program does. Without it Scan is slow,
// and finds the same. Root leaves the folder of another account alone: that could not remove
// what root makes.
func (o Options) Index() error {
	var st unix.Stat_t
	if o.defaults(); o.unbegun() || os.Geteuid() == 0 && unix.Stat(o.Dir, &st) == nil && st.Uid != 0 {
		return nil
	}
	unlock, err := o.lockIndex(keep.Try)
	if errors.Is(err, keep.ErrLocked) {
		return nil
	}
	if err == nil {
		defer unlock()
		err = o.eachIndexed(extendIndex)
	}
	if err != nil {
		return fmt.Errorf("compliance: write the index: %w", full(err))
	}
	return nil
}

func extendIndex(journal *os.File, path string) (err error) {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	index, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|unix.O_NOFOLLOW, 0o600)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, index.Close()) }()
	c := coverOf(index, journal)
	if st, err := journal.Stat(); err != nil || st.Size() == c.Covered {
		return err
	}
	if err := index.Truncate(coverSize + c.Size); err != nil {
		return err
	}
	w := bufio.NewWriterSize(io.NewOffsetWriter(index, coverSize+c.Size), 256<<10)
	var raw, last []byte
	err = eachFrom(journal, c.Covered, func(at int64, line []byte, r *Record) error {
		g := glimpseOf(r, at, len(line))
		raw, last = g.append(raw[:0]), append(last[:0], line...)
		c.Sum, c.Size = crc32.Update(c.Sum, castagnoli, raw), c.Size+int64(len(raw))
		c.Last, c.Covered = at, at+int64(len(line))+1
		_, err := w.Write(raw)
		return err
	})
	if err = errors.Join(err, w.Flush(), index.Sync()); err != nil || last == nil {
		return err
	}
	c.Hash = sha256.Sum256(last)
	return binary.Write(io.NewOffsetWriter(index, 0), little, c)
}

// Scan gives the records whose glimpse may pass, in the order of the journal and unchecked.
func (o Options) Scan(may func(*Glimpse) bool, each func(line []byte, r *Record) error) error {
	if o.defaults(); o.unbegun() {
		return nil
	}
	err := o.eachIndexed(func(journal *os.File, path string) error {
		covered, err := scanIndex(journal, path, may, each)
		if errors.Is(err, ErrIndex) {
			err = errors.Join(err, os.Remove(path))
		}
		if err != nil {
			return err
		}
		return eachFrom(journal, covered, func(at int64, line []byte, r *Record) error {
			if g := glimpseOf(r, at, len(line)); may(&g) {
				return each(line, r)
			}
			return nil
		})
	})
	if err != nil {
		return fmt.Errorf("compliance: read archive: %w", err)
	}
	return nil
}

// scanIndex is Scan for as much of a file as its index covers.
func scanIndex(journal *os.File, path string, may func(*Glimpse) bool, each func([]byte, *Record) error) (covered int64, err error) {
	index, err := os.OpenFile(path, os.O_RDONLY|unix.O_NONBLOCK, 0)
	if err != nil {
		return 0, nil // the file itself is read
	}
	defer index.Close()
	c, sum := coverOf(index, journal), crc32.New(castagnoli)
	in := io.TeeReader(io.NewSectionReader(index, coverSize, c.Size), sum)
	var g Glimpse
	var line []byte
	for buf := new(bytes.Buffer); ; {
		got, err := io.CopyN(buf, in, 256<<10)
		if err != nil && !errors.Is(err, io.EOF) {
			return 0, err
		}
		size := g.read(buf.Bytes())
		for ; size > 0; size = g.read(buf.Bytes()) {
			if buf.Next(size); !may(&g) {
				continue
			}
			line = append(line[:0], make([]byte, g.length)...)
			if _, err := journal.ReadAt(line, g.offset); err != nil {
				return 0, errors.Join(ErrIndex, err)
			}
			r, err := Parse(line)
			if err != nil {
				return 0, ErrIndex
			}
			if err := each(line, r); err != nil {
				return 0, err
			}
		}
		switch {
		case size < 0, got == 0 && (buf.Len() > 0 || sum.Sum32() != c.Sum):
			return 0, ErrIndex
		case got == 0:
			return c.Covered, nil
		}
	}
}
