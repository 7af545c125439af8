package compliance

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
)

// A linePos is the position of a line in an archive.
type linePos struct {
	file string // base name
	line int    // from 1
}

// A journalLine is a line that was read from a journal file.
type journalLine struct {
	linePos
	text  []byte // without its line feed; valid until the next one is read
	whole bool   // the line is no longer than MaxRecord
	state lineState
}

type lineState int

const (
	lineComplete lineState = iota // a complete line
	lineTorn                      // the last line of its file, without a line feed
	lineRepeated                  // the first line of a file that duplicates an earlier file; the rest is skipped
)

// eachLine calls visit for every line of the journal in the order of writing, and returns the
// number of files.
func (o *Options) eachLine(visit func(journalLine) error) (files int, err error) {
	firstLines := map[[32]byte]bool{}
	return o.eachFile(func(f *os.File, name string) error { return eachLineOf(f, name, firstLines, visit) })
}

// eachFile calls visit for each journal file, oldest first. A missing directory is an error, so
// that an unmounted attachments directory is not mistaken for deleted attachments.
func (o *Options) eachFile(visit func(f *os.File, name string) error) (files int, err error) {
	for _, dir := range []string{o.Dir, o.Attachments} {
		if st, err := os.Stat(dir); dir != "" && (errors.Is(err, fs.ErrNotExist) || err == nil && !st.IsDir()) {
			return 0, fmt.Errorf("%s: %w", dir, ErrNoFolder)
		}
	}
	// The current file may be rotated at any moment. It is opened first, and skipped if it then
	// appears under a rotated name.
	current, err := os.Open(o.current())
	if errors.Is(err, fs.ErrNotExist) { // nothing was written yet, or only rotated files were kept
		current, err = nil, nil
	}
	if err != nil {
		return 0, err
	}
	if current != nil {
		defer func() { err = errors.Join(err, current.Close()) }()
	}
	rotated, err := rotatedFiles(o.Dir, o.Prefix)
	if err != nil {
		return 0, err
	}
	for _, path := range rotated {
		f, err := os.Open(path)
		if err != nil {
			return files, err
		}
		if !sameFile(f, current) {
			files++
			err = visit(f, filepath.Base(path))
		}
		if err = errors.Join(err, f.Close()); err != nil {
			return files, err
		}
	}
	if current == nil {
		return files, nil
	}
	return files + 1, visit(current, filepath.Base(o.current()))
}

func sameFile(a, b *os.File) bool {
	if b == nil {
		return false
	}
	x, errx := a.Stat()
	y, erry := b.Stat()
	return errx == nil && erry == nil && os.SameFile(x, y)
}

// eachLineOf calls visit for the lines of one file. firstLines holds the hashes of the first
// lines of earlier files, to detect duplicates: if an archive is copied during a rotation, the
// copy can contain the same file under two names.
func eachLineOf(f io.Reader, name string, firstLines map[[32]byte]bool, visit func(journalLine) error) error {
	in := bufio.NewReaderSize(f, 64<<10)
	for n := 1; ; n++ {
		text, whole, err := readLine(in, MaxRecord)
		l := journalLine{linePos: linePos{name, n}, text: text, whole: whole}
		switch {
		case errors.Is(err, io.EOF) && len(text) == 0:
			return nil
		case errors.Is(err, io.EOF):
			l.state = lineTorn
			return visit(l)
		case err != nil:
			return err
		}
		if n == 1 {
			h := sha256.Sum256(text)
			if firstLines[h] {
				l.state = lineRepeated
				return visit(l)
			}
			firstLines[h] = true
		}
		if err := visit(l); err != nil {
			return err
		}
	}
}

// readLine returns the next line without its line feed. A line that is longer than limit bytes
// is consumed, but only part of it is returned, and the result named whole is false.
func readLine(in *bufio.Reader, limit int) (line []byte, whole bool, err error) {
	whole = true
	for {
		part, err := in.ReadSlice('\n')
		if len(line)+len(part) <= limit+1 {
			line = append(line, part...)
		} else {
			whole = false
		}
		if !errors.Is(err, bufio.ErrBufferFull) {
			return bytes.TrimSuffix(line, []byte{'\n'}), whole, err
		}
	}
}
