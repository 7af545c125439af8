package compliance

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
)

// A chainCheck finds damage among the lines that a reader meets, without reading the whole archive.
// It takes lines in journal order, and compares each record with the hash in its successor if it
// gets both. Only Verify detects a chain that was recomputed.
type chainCheck struct {
	report func(Finding) // nil turns the check off
	in     *bufio.Reader // for checkAt

	file string // of the previous record
	n    uint64 // its number; 0 if there is none
	hash string // of its line
}

// check takes the next line. r is nil if the line is malformed.
func (c *chainCheck) check(file string, line []byte, r *Record) {
	if c.report == nil {
		return
	}
	file = filepath.Base(file)
	if r == nil {
		c.report(Finding{Code: FindMalformed, File: file, Text: "a line is not a record, and was left out"})
		return
	}
	c.compare(r.X().N-1, r.X().Prev)
	c.file = file
	c.n = r.X().N
	c.hash = hashOf(line)
}

// checkAt is check for the line that begins at offset, if it is complete.
func (c *chainCheck) checkAt(journal *os.File, offset int64) error {
	if c.report == nil {
		return nil
	}
	if c.in == nil {
		c.in = bufio.NewReader(nil)
	}
	c.in.Reset(io.NewSectionReader(journal, offset, 1<<62))
	line, _, err := readLine(c.in, MaxRecord)
	if errors.Is(err, io.EOF) {
		return nil
	}
	if err == nil {
		c.check(journal.Name(), line, parseOrNil(line))
	}
	return err
}

// checkEnd compares the journal's last record, which has no successor, with the last signature.
func (c *chainCheck) checkEnd(o *Options) error {
	if c.report == nil {
		return nil
	}
	s, err := o.lastSeal()
	if s != nil {
		c.compare(s.N, s.Hash)
	}
	return err
}

func (c *chainCheck) compare(n uint64, hash string) {
	if n > 0 && n == c.n && hash != c.hash {
		c.report(Finding{Code: FindChanged, File: c.file, Record: n, Text: fmt.Sprintf("record %d is not the one that was written", n)})
	}
}

func parseOrNil(line []byte) *Record {
	r, err := Parse(line)
	if err != nil {
		return nil
	}
	return r
}
