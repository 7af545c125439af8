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

	"outrider/offline/compliance/statement"
	"outrider/store/keep"
)

// A Book is one part of the archive's audit log (the "logbook"), which records events for which
// the published format has no record type. The books are separate from the messages because
// other tools could not read such events. Each book is a journal with its own hash chain and
// signatures. Every signature of the message journal also covers the last record of each book.
//
//	logbook/receivedMessages.acts.log
//	logbook/receivedMessages.acts.seals
type Book = statement.Book

// The books of the audit log.
const (
	Network Book = "network" // people, policies, audiences, gaps
	Reads   Book = "reads"   // read receipts
	Acts    Book = "acts"    // operations on the archive
)

// Books lists every Book.
var Books = []Book{Network, Reads, Acts}

const logbookDir = "logbook"

// Book returns the Options that address book b of the archive o.
func (o Options) Book(b Book) Options {
	o.defaults()
	dir := filepath.Join(o.Dir, logbookDir)
	return Options{Dir: dir, Attachments: dir, Prefix: o.Prefix + "." + string(b), MaxBytes: o.MaxBytes, Now: o.Now, Trust: o.Trust, OnDamage: o.OnDamage, book: b}
}

// Exists tells whether the folder has a journal.
func (o Options) Exists() bool {
	o.defaults()
	full, _ := rotatedFiles(o.Dir, o.Prefix) // none in a folder that cannot be read
	_, err := os.Stat(o.current())
	return err == nil || len(full) > 0
}

// HasLogbook reports whether the archive has an audit log directory. It is missing from an
// archive that only version 0.1.0-dev.e654c43 has written.
func (o Options) HasLogbook() bool {
	st, err := os.Stat(filepath.Join(o.Dir, logbookDir))
	return err == nil && st.IsDir()
}

// actsLockTimeout is how long OpenBook waits for another command to release the Acts book.
const actsLockTimeout = 10 * time.Second

// OpenBook opens a book for writing, and creates the audit log's directory if it is missing.
func OpenBook(o Options, b Book) (*Journal, error) {
	if err := os.Mkdir(filepath.Join(o.Dir, logbookDir), 0o700); err == nil {
		if err := keep.SyncDir(o.Dir); err != nil {
			return nil, fmt.Errorf("compliance: begin the audit log: %w", err)
		}
	} else if !errors.Is(err, fs.ErrExist) {
		return nil, fmt.Errorf("compliance: begin the audit log: %w", wrapDiskFull(err))
	}
	for began := time.Now(); ; time.Sleep(20 * time.Millisecond) {
		j, err := Open(o.Book(b))
		if b != Acts || !errors.Is(err, ErrBusy) || time.Since(began) > actsLockTimeout {
			return j, err
		}
	}
}

// Each calls visit for every well-formed record, without verifying the archive. A book that was
// never created has no records.
func (o Options) Each(visit func(line []byte, r *Record) error) error {
	if o.isMissingBook() {
		return nil
	}
	return Report{}.Each(o, visit)
}

// isMissingBook reports whether o addresses a book and the audit log's directory does not exist.
func (o *Options) isMissingBook() bool {
	_, err := os.Stat(o.Dir)
	return o.book != "" && errors.Is(err, fs.ErrNotExist)
}

// An End identifies the last record of a book by its number and the hex SHA-256 of its line.
type End = statement.End

type bookEnd struct {
	Book
	End
}

// Ends returns the last record on disk of each book, for Statement.Logbook. An unreadable book
// is omitted; VerifyLogbook reports the reason.
func (o Options) Ends() map[Book]End {
	ends := map[Book]End{}
	for _, b := range Books {
		book := o.Book(b)
		if line := lastLine(book.current()); line != nil {
			if r, err := Parse(line); err == nil && r.X().N > 0 {
				ends[b] = End{N: r.Outrider.N, Hash: hashOf(line)}
			}
		}
	}
	return ends
}

func hashOf(line []byte) string {
	h := sha256.Sum256(line)
	return hex.EncodeToString(h[:])
}

// lastLine returns the last complete line of a file that another process may be writing, or
// nil. It syncs the file first, so that the line survives a power cut.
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

// VerifyLogbook verifies the given books and adds the findings to r. r must be the result of
// Verify for the same archive's messages, whose signatures cover the books.
func (r *Report) VerifyLogbook(o Options, books ...Book) error {
	for _, b := range books {
		if err := r.verifyBook(o.Book(b)); err != nil {
			return err
		}
	}
	return nil
}

// verifyBook verifies the book that o addresses, and compares it with the last records that the
// message journal's signatures name.
func (r *Report) verifyBook(o Options) (err error) {
	signedHashes, lastSigned := map[uint64][]string{}, uint64(0)
	for _, e := range r.ends {
		if e.Book == o.book {
			signedHashes[e.N] = append(signedHashes[e.N], e.Hash)
			lastSigned = max(lastSigned, e.N)
		}
	}
	var book Report
	var firstChanged uint64 // the first record that differs from its signed hash
	if !o.isMissingBook() {
		book, err = Verify(o, nil, func(line []byte, rec *Record) error {
			if n := rec.Outrider.N; firstChanged == 0 && slices.ContainsFunc(signedHashes[n], func(h string) bool { return h != hashOf(line) }) {
				firstChanged = n
			}
			return nil
		})
	}
	name := filepath.Base(o.current())
	switch {
	case err != nil:
		return err
	case !book.Sound(): // the book's own findings are more precise
	case firstChanged > 0:
		book.Findings = append(book.Findings, Finding{Code: FindChanged, File: name, Record: firstChanged,
			Text: fmt.Sprintf("the archive user signed another record %d with the messages: this audit log was rewritten, there or before", firstChanged)})
	case book.Head.N < lastSigned:
		book.Findings = append(book.Findings, Finding{Code: FindEnd, File: name,
			Text: fmt.Sprintf("this audit log ends with record %d, and the archive user signed %d of them with the messages", book.Head.N, lastSigned)})
	}
	for _, f := range book.Findings {
		f.File = filepath.Join(logbookDir, f.File)
		r.Findings = append(r.Findings, f)
	}
	r.Events, r.More = r.Events+book.Records, r.More+book.More
	return nil
}

// SignedBy returns a function that reports whether a line was the last record when signer made
// a signature. Each record of the Acts book is signed as soon as it is written, so the function
// identifies the genuine ones. Being covered by a later signature is not enough, since that
// signature covers whatever anyone appended in between.
func (o Options) SignedBy(signer Signer) (func(line []byte) bool, error) {
	o.defaults()
	hashes := map[string]bool{}
	err := o.eachSeal(func(_ int, s seal, bad error) {
		if bad == nil && s.by == signer {
			hashes[s.Hash] = true
		}
	})
	return func(line []byte) bool { return hashes[hashOf(line)] }, err
}

// ReadProof parses and verifies a signature line that Notary.Sign returned.
func ReadProof(line []byte) (Proof, error) {
	s, err := parseSeal(line)
	return Proof{N: s.N, At: s.At, Clock: s.Clock, By: s.by}, err
}
