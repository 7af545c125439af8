package compliance

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"outrider/store/keep"
)

// A Book is a part of the logbook, which has what the published format has no record for.
// It stands apart from the messages because their readers know no other types. Each book is
// a journal with a chain and signatures of its own, and every signature of the messages
// says where the books ended.
//
//	logbook/receivedMessages.acts.log
//	logbook/receivedMessages.acts.seals
type Book string

// The books.
const (
	Network Book = "network" // people, policies, audiences, gaps
	Reads   Book = "reads"   // who has read what
	Acts    Book = "acts"    // what was done with the archive
)

// Books are all of them.
var Books = []Book{Network, Reads, Acts}

const logbook = "logbook"

// Book says where a book of the archive lies.
func (o Options) Book(b Book) Options {
	o.defaults()
	dir := filepath.Join(o.Dir, logbook)
	return Options{Dir: dir, Attachments: dir, Prefix: o.Prefix + "." + string(b), MaxBytes: o.MaxBytes, Now: o.Now, Trust: o.Trust, book: b}
}

// Exists tells whether the folder has a journal.
func (o Options) Exists() bool {
	o.defaults()
	full, _ := rotatedFiles(o.Dir, o.Prefix) // none in a folder that cannot be read
	_, err := os.Stat(o.current())
	return err == nil || len(full) > 0
}

// HasLogbook is false for an archive of version 0.1.0-dev.e654c43 that nobody went on with.
func (o Options) HasLogbook() bool {
	st, err := os.Stat(filepath.Join(o.Dir, logbook))
	return err == nil && st.IsDir()
}

// actsPatience is how long a command waits for another one to write its act down.
const actsPatience = 10 * time.Second

// OpenBook opens a book to write on, and begins the logbook if there is none.
func OpenBook(o Options, b Book) (*Journal, error) {
	if err := os.Mkdir(filepath.Join(o.Dir, logbook), 0o700); err == nil {
		if err := keep.SyncDir(o.Dir); err != nil {
			return nil, fmt.Errorf("compliance: begin the audit log: %w", err)
		}
	} else if !errors.Is(err, fs.ErrExist) {
		return nil, fmt.Errorf("compliance: begin the audit log: %w", full(err))
	}
	for began := time.Now(); ; time.Sleep(20 * time.Millisecond) {
		j, err := Open(o.Book(b))
		if b != Acts || !errors.Is(err, ErrBusy) || time.Since(began) > actsPatience {
			return j, err
		}
	}
}

// Each gives every line that is a record, unchecked. A book that was never begun has none.
func (o Options) Each(each func(line []byte, r *Record) error) error {
	if o.unbegun() {
		return nil
	}
	return Report{}.Each(o, each)
}

func (o *Options) unbegun() bool {
	_, err := os.Stat(o.Dir)
	return o.book != "" && errors.Is(err, fs.ErrNotExist)
}

// An End is the last record of a book.
type End struct {
	N    uint64 `json:"n"`
	Hash string `json:"hash"`
}

type bookEnd struct {
	Book
	End
}

// Ends tells where the books end on the disk, for Statement.Logbook. One that cannot be
// read is left out: VerifyLogbook says why.
func (o Options) Ends() map[Book]End {
	ends := map[Book]End{}
	for _, b := range Books {
		book := o.Book(b)
		if line := lastLine(book.current()); line != nil {
			if r, err := Parse(line); err == nil && r.X().N > 0 {
				ends[b] = End{r.Outrider.N, hashOf(line)}
			}
		}
	}
	return ends
}

func hashOf(line []byte) string {
	h := sha256.Sum256(line)
	return hex.EncodeToString(h[:])
}

// lastLine is that of a file which another program may be writing, and will outlast a power cut.
func lastLine(path string) []byte {
	f, err := os.Open(path)
	if err != nil {
		return nil
	}
	defer f.Close()
	st, err := f.Stat()
	if err != nil || f.Sync() != nil {
		return nil
	}
	end, err := lastLineFeed(f, st.Size())
	if err != nil || end == 0 {
		return nil
	}
	from, err := lastLineFeed(f, end-1)
	if err != nil {
		return nil
	}
	line := make([]byte, end-1-from)
	if _, err := f.ReadAt(line, from); err != nil {
		return nil
	}
	return line
}

// VerifyLogbook checks books of the archive whose messages r is the report of, and adds
// what it finds.
func (r *Report) VerifyLogbook(o Options, books ...Book) error {
	for _, b := range books {
		if err := r.verifyBook(o.Book(b)); err != nil {
			return err
		}
	}
	return nil
}

func (r *Report) verifyBook(o Options) (err error) {
	signed, most := map[uint64][]string{}, uint64(0)
	for _, e := range r.ends {
		if e.Book == o.book {
			signed[e.N], most = append(signed[e.N], e.Hash), max(most, e.N)
		}
	}
	var book Report
	var other uint64 // the first record that is not what was signed
	if !o.unbegun() {
		book, err = Verify(o, nil, func(line []byte, rec *Record) error {
			if n := rec.Outrider.N; other == 0 && slices.ContainsFunc(signed[n], func(h string) bool { return h != hashOf(line) }) {
				other = n
			}
			return nil
		})
	}
	name := filepath.Base(o.current())
	switch {
	case err != nil:
		return err
	case !book.Sound(): // said more exactly
	case other > 0:
		book.Findings = append(book.Findings, Finding{Code: FindChanged, File: name, Record: other,
			Text: fmt.Sprintf("the archive user signed another record %d with the messages: this audit log was rewritten, there or before", other)})
	case book.Head.N < most:
		book.Findings = append(book.Findings, Finding{Code: FindEnd, File: name,
			Text: fmt.Sprintf("this audit log ends with record %d, and the archive user signed %d of them with the messages", book.Head.N, most)})
	}
	for _, f := range book.Findings {
		f.File = filepath.Join(logbook, f.File)
		r.Findings = append(r.Findings, f)
	}
	r.Events, r.More = r.Events+book.Records, r.More+book.More
	return nil
}

// SignedBy tells which records were the last one when a key signed, by the SHA-256 of their lines.
// An act is signed so, at once: a later signature covers whatever was added meanwhile.
func (o Options) SignedBy(by Signer) (func(line []byte) bool, error) {
	o.defaults()
	hashes := map[string]bool{}
	err := o.eachSeal(func(_ int, s seal, bad error) {
		if bad == nil && s.by == by {
			hashes[s.Hash] = true
		}
	})
	return func(line []byte) bool { return hashes[hashOf(line)] }, err
}

// ReadProof reads what Notary.Sign returned.
func ReadProof(line []byte) (Proof, error) {
	s, err := parseSeal(line)
	return Proof{N: s.N, At: s.At, Clock: s.Clock, By: s.by}, err
}
