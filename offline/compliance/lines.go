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

// A place is a line of an archive.
type place struct {
	file string // its name
	line int    // from 1
}

// A journalLine is what stands at a place.
type journalLine struct {
	place
	text  []byte // without its line feed; valid until the next one is read
	whole bool   // not longer than a record can be
	state lineState
}

type lineState int

const (
	written  lineState = iota
	torn               // the last of its file, without its end
	repeated           // the first of a file that begins as an earlier one; what follows in it is not given
)

// eachLine reads the journal in the order in which it was written, and returns
// how many files it has.
func (o *Options) eachLine(do func(journalLine) error) (files int, err error) {
	begins := map[[32]byte]bool{}
	return o.eachFile(func(f *os.File, name string) error { return eachLineOf(f, name, begins, do) })
}

// eachFile opens the journal's files one after the other. Folders that are not there are
// an error: one for attachments that is not mounted is no attachment taken away.
func (o *Options) eachFile(do func(f *os.File, name string) error) (files int, err error) {
	for _, dir := range []string{o.Dir, o.Attachments} {
		if st, err := os.Stat(dir); dir != "" && (errors.Is(err, fs.ErrNotExist) || err == nil && !st.IsDir()) {
			return 0, fmt.Errorf("%s: %w", dir, ErrNoFolder)
		}
	}
	// The file that is being written may be renamed now: it is opened first,
	// and not read again under its new name.
	current, err := os.Open(o.current())
	if errors.Is(err, fs.ErrNotExist) { // nothing was written yet, or only full files are kept
		current, err = nil, nil
	}
	if err != nil {
		return 0, err
	}
	if current != nil {
		defer func() { err = errors.Join(err, current.Close()) }()
	}
	full, err := rotatedFiles(o.Dir, o.Prefix)
	if err != nil {
		return 0, err
	}
	for _, path := range full {
		f, err := os.Open(path)
		if err != nil {
			return files, err
		}
		if !sameFile(f, current) {
			files++
			err = do(f, filepath.Base(path))
		}
		if err = errors.Join(err, f.Close()); err != nil {
			return files, err
		}
	}
	if current == nil {
		return files, nil
	}
	return files + 1, do(current, filepath.Base(o.current()))
}

func sameFile(a, b *os.File) bool {
	if b == nil {
		return false
	}
	x, errx := a.Stat()
	y, erry := b.Stat()
	return errx == nil && erry == nil && os.SameFile(x, y)
}

// eachLineOf reads a file. begins has the first lines of those before it: a
// folder that is copied while a new file is begun can have an earlier copy of
// the one that was full.
func eachLineOf(f io.Reader, name string, begins map[[32]byte]bool, do func(journalLine) error) error {
	in := bufio.NewReaderSize(f, 64<<10)
	for n := 1; ; n++ {
		text, whole, err := readLine(in, MaxRecord)
		l := journalLine{place: place{name, n}, text: text, whole: whole}
		switch {
		case errors.Is(err, io.EOF) && len(text) == 0:
			return nil
		case errors.Is(err, io.EOF):
			l.state = torn
			return do(l)
		case err != nil:
			return err
		}
		if n == 1 {
			h := sha256.Sum256(text)
			if begins[h] {
				l.state = repeated
				return do(l)
			}
			begins[h] = true
		}
		if err := do(l); err != nil {
			return err
		}
	}
}

// readLine reads a line without its line feed, at most so much of it.
func readLine(in *bufio.Reader, most int) (line []byte, whole bool, err error) {
	whole = true
	for {
		part, err := in.ReadSlice('\n')
		if len(line)+len(part) <= most+1 {
			line = append(line, part...)
		} else {
			whole = false
		}
		if !errors.Is(err, bufio.ErrBufferFull) {
			return bytes.TrimSuffix(line, []byte{'\n'}), whole, err
		}
	}
}
