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

// Each journal file has an index file: an indexHeader, then a Glimpse (a short summary for
// searches) of every record. The index is named after the hash of the journal file's first
// line, so the index stays valid when the journal file is rotated. The index is not signed, and
// only Scan uses it.

const indexFolder = "index"

// An indexHeader says how much of a journal file an index covers. It is written after the
// entries are synced to disk.
type indexHeader struct {
	Version uint32
	Sum     uint32   // CRC-32C of the glimpses
	Size    int64    // total length of the glimpses in bytes
	Covered int64    // bytes of the journal file that are indexed
	Last    int64    // offset of the last indexed line
	Hash    [32]byte // of that line
}

const (
	indexVersion    = 2
	indexHeaderSize = 64
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// ErrIndex means that Scan found a damaged index file and removed it. The next call of Index
// rebuilds it.
var ErrIndex = errors.New("the index of the archive was damaged, and records may have been passed over; ask again")

// readIndexHeader returns the header of index, or an empty header if it is invalid or does not
// match the journal file.
func readIndexHeader(index, journal *os.File) (c indexHeader) {
	none := indexHeader{Version: indexVersion}
	st, err := index.Stat()
	if err != nil || binary.Read(io.NewSectionReader(index, 0, indexHeaderSize), littleEndian, &c) != nil || c.Version != indexVersion ||
		c.Size < 0 || c.Size > st.Size()-indexHeaderSize || c.Last < 0 || c.Last >= c.Covered || c.Covered-c.Last > MaxRecord+1 {
		return none
	}
	line := make([]byte, c.Covered-c.Last-1)
	if _, err := journal.ReadAt(line, c.Last); err != nil || sha256.Sum256(line) != c.Hash {
		return none
	}
	return c
}

// eachIndexed calls visit for each journal file that has a complete line, with the path of the
// file's index, which need not exist.
func (o *Options) eachIndexed(visit func(journal *os.File, index string) error) error {
	seen := map[string]bool{}
	_, err := o.eachFile(func(f *os.File, _ string) error {
		first, _, err := readLine(bufio.NewReader(f), MaxRecord)
		if errors.Is(err, io.EOF) {
			return nil
		}
		name := hashOf(first)[:32]
		if err != nil || seen[name] { // skip a file that duplicates an earlier one, as eachLineOf does
			return err
		}
		seen[name] = true
		return visit(f, filepath.Join(o.Dir, indexFolder, name))
	})
	return err
}

// eachRecordFrom calls visit for each record of f, starting at offset. It skips lines that are
// too long, malformed or incomplete. Each complete line goes to chain first.
func eachRecordFrom(f *os.File, offset int64, chain *chainCheck, visit func(offset int64, line []byte, r *Record) error) error {
	in := bufio.NewReaderSize(io.NewSectionReader(f, offset, 1<<62), MaxRecord+1)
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
			chain.check(f.Name(), nil, nil)
		default:
			r := parseOrNil(line[:len(line)-1])
			chain.check(f.Name(), line[:len(line)-1], r)
			if r != nil {
				if err := visit(offset, line[:len(line)-1], r); err != nil {
					return err
				}
			}
		}
		offset += int64(len(line))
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

// dropIndex removes the index. No process can rebuild it until unlock is called.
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

// Index brings the search index up to date, unless another process is doing so. Without an
// index, Scan is slower but returns the same records. When run as root on another account's
// directory, Index does nothing, because that account could not remove root's files.
func (o Options) Index() error {
	var st unix.Stat_t
	o.defaults()
	if o.isMissingBook() || os.Geteuid() == 0 && unix.Stat(o.Dir, &st) == nil && st.Uid != 0 {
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
		return fmt.Errorf("compliance: write the index: %w", wrapDiskFull(err))
	}
	return nil
}

// extendIndex appends the records of journal that are not yet indexed to the index file at path.
// It stops at damage, so that every search meets it: a changed record may no longer match.
func extendIndex(journal *os.File, path string) (err error) {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	index, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|unix.O_NOFOLLOW, 0o600)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, index.Close()) }()
	c := readIndexHeader(index, journal)
	if st, err := journal.Stat(); err != nil || st.Size() == c.Covered {
		return err
	}
	if err := index.Truncate(indexHeaderSize + c.Size); err != nil {
		return err
	}
	w := bufio.NewWriterSize(io.NewOffsetWriter(index, indexHeaderSize+c.Size), 256<<10)
	var raw, last []byte
	damaged := false
	chain := &chainCheck{report: func(Finding) { damaged = true }}
	if err := chain.checkAt(journal, c.Last); err != nil {
		return err
	}
	err = eachRecordFrom(journal, c.Covered, chain, func(at int64, line []byte, r *Record) error {
		if damaged {
			return nil
		}
		g := glimpseOf(r, at, len(line))
		raw = g.append(raw[:0])
		last = append(last[:0], line...)
		c.Sum, c.Size = crc32.Update(c.Sum, castagnoli, raw), c.Size+int64(len(raw))
		c.Last, c.Covered = at, at+int64(len(line))+1
		_, err := w.Write(raw)
		return err
	})
	if err = errors.Join(err, w.Flush(), index.Sync()); err != nil || last == nil {
		return err
	}
	c.Hash = sha256.Sum256(last)
	return binary.Write(io.NewOffsetWriter(index, 0), littleEndian, c)
}

// Scan calls visit, in journal order, for every record whose Glimpse is accepted by filter. It
// verifies no signatures; see Options.OnDamage.
func (o Options) Scan(filter func(*Glimpse) bool, visit func(line []byte, r *Record) error) error {
	o.defaults()
	if o.isMissingBook() {
		return nil
	}
	chain := &chainCheck{report: o.OnDamage}
	err := o.eachIndexed(func(journal *os.File, path string) error {
		if err := chain.checkAt(journal, 0); err != nil { // it has the hash of the previous file's last record
			return err
		}
		covered, err := scanIndex(journal, path, chain, filter, visit)
		if errors.Is(err, ErrIndex) {
			err = errors.Join(err, os.Remove(path))
		}
		if err != nil {
			return err
		}
		return eachRecordFrom(journal, covered, chain, func(at int64, line []byte, r *Record) error {
			if g := glimpseOf(r, at, len(line)); filter(&g) {
				return visit(line, r)
			}
			return nil
		})
	})
	if err == nil {
		err = chain.checkEnd(&o)
	}
	if err != nil {
		return fmt.Errorf("compliance: read archive: %w", err)
	}
	return nil
}

// scanIndex does the work of Scan for the indexed part of one journal file, and returns the
// length of that part in bytes.
func scanIndex(journal *os.File, path string, chain *chainCheck, filter func(*Glimpse) bool, visit func([]byte, *Record) error) (covered int64, err error) {
	index, err := os.OpenFile(path, os.O_RDONLY|unix.O_NONBLOCK, 0)
	if err != nil {
		return 0, nil // no index: the caller reads the journal file
	}
	defer index.Close()
	c, sum := readIndexHeader(index, journal), crc32.New(castagnoli)
	in := io.TeeReader(io.NewSectionReader(index, indexHeaderSize, c.Size), sum)
	var g Glimpse
	var line []byte
	for buf := new(bytes.Buffer); ; {
		got, err := io.CopyN(buf, in, 256<<10)
		if err != nil && !errors.Is(err, io.EOF) {
			return 0, err
		}
		size := g.read(buf.Bytes())
		for ; size > 0; size = g.read(buf.Bytes()) {
			buf.Next(size)
			if !filter(&g) {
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
			chain.check(journal.Name(), line, r)
			if err := chain.checkAt(journal, g.offset+int64(g.length)+1); err != nil {
				return 0, err
			}
			if err := visit(line, r); err != nil {
				return 0, err
			}
		}
		switch {
		case size < 0, got == 0 && (buf.Len() > 0 || sum.Sum32() != c.Sum):
			return 0, ErrIndex
		case got == 0:
			return c.Covered, chain.checkAt(journal, c.Last)
		}
	}
}
