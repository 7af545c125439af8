package compliance

import (
	"bufio"
	"bytes"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"outrider/mesh/identity"
	"outrider/store/keep"
)

// The chain alone proves nothing: who changes a record can make every hash
// behind it anew. So the reader's key signs where the archive ends, every hour,
// and what retention has removed. The signatures stand beside the journal, one
// JSON object per line, where programs that know nothing of them pass them over:
//
//	receivedMessages.seals

const (
	sealsSuffix = ".seals"
	maxSeal     = 512 << 10 // bytes of a line
	maxMarks    = 4096      // records that one signature names
	maxRanges   = 1024      // ranges of removed records that one signature names
)

// A Mark stands for what a record says, whatever its number and the line before
// it. By its mark a record is found that was changed, though the chain behind it
// was made anew.
type Mark [8]byte

// markOf returns the mark of a line. Only what Append writes at its end is left
// out, so that nothing can hide there.
func markOf(line []byte, r *Record) Mark {
	end := fmt.Sprintf(`"n":%d,"prev":"%s"}}`, r.Outrider.N, r.Outrider.Prev)
	h := identity.Hash(identity.LabelArchiveMark, bytes.TrimSuffix(line, []byte(end)))
	return Mark(h[:8])
}

// A Statement is what the reader's key signs about an archive: where it ended
// at a moment, and perhaps what was removed from it.
type Statement struct {
	At    time.Time `json:"at"`              // by the clock of the reader's node
	Clock string    `json:"clock,omitempty"` // what vouched for it, as in records
	N     uint64    `json:"n"`               // number of the last record
	Hash  string    `json:"hash"`            // SHA-256 of its line
	From  uint64    `json:"from,omitempty"`  // number of the first record that Marks has
	Marks []byte    `json:"marks,omitempty"` // 8 bytes for each record from there on

	Removed []Range  `json:"removed,omitempty"` // by retention
	Before  string   `json:"before,omitempty"`  // the day before which records were removed
	Held    []string `json:"held,omitempty"`    // whose were held back

	Book    Book         `json:"book,omitempty"`    // what it is about; empty: the messages
	Logbook map[Book]End `json:"logbook,omitempty"` // beside the messages: where the books ended
}

// A Range is records that follow each other.
type Range struct {
	From uint64 `json:"from"`
	To   uint64 `json:"to"`
	Prev string `json:"prev"` // SHA-256 of the line before the first
}

// check refuses what no archive has.
func (s *Statement) check() error {
	hash, err := hex.DecodeString(s.Hash)
	ok := err == nil && len(hash) == 32 && len(s.Marks)%len(Mark{}) == 0 && len(s.Marks) <= maxMarks*len(Mark{}) && len(s.Removed) <= maxRanges
	if n := uint64(len(s.Marks) / len(Mark{})); n > 0 {
		ok = ok && s.From > 0 && s.From <= s.N && s.N-s.From == n-1
	}
	for _, r := range s.Removed {
		ok = ok && 0 < r.From && r.From <= r.To && r.To <= s.N
	}
	if !ok {
		return fmt.Errorf("compliance: a statement about an archive: %w", ErrMalformed)
	}
	return nil
}

// A sealWire is a line of the file of signatures.
type sealWire struct {
	Archive json.RawMessage `json:"archive"` // a Statement; its bytes are signed
	User    identity.UserID `json:"user"`    // the reader
	Key     []byte          `json:"key"`     // the reader's public key
	Signer  []byte          `json:"signer"`  // a key that was made when the reader logged in
	Voucher []byte          `json:"voucher"` // Key's signature of User and Signer
	Sig     []byte          `json:"sig"`     // Signer's signature of Archive
}

// A Notary signs for a reader. The reader's own key is open only while a
// password is typed, so then it vouches for another one, which lives in memory.
type Notary struct {
	wire   sealWire
	signer identity.PrivateKey
}

// NewNotary makes the notary of a reader.
func NewNotary(user identity.UserID, key identity.PrivateKey) (*Notary, error) {
	signer, err := identity.NewPrivateKey()
	if err != nil {
		return nil, fmt.Errorf("compliance: sign for an archive: %w", err)
	}
	n := &Notary{signer: signer}
	own, its := key.Public(), signer.Public()
	voucher := key.Sign(identity.DomainArchiveSigner, append(user[:], its[:]...))
	n.wire = sealWire{User: user, Key: own[:], Signer: its[:], Voucher: voucher[:]}
	return n, nil
}

// Sign returns the line that says s.
func (n *Notary) Sign(s Statement) ([]byte, error) {
	s.At = s.At.UTC().Truncate(time.Second)
	if err := s.check(); err != nil {
		return nil, err
	}
	raw, err := json.Marshal(s)
	if err != nil {
		return nil, fmt.Errorf("compliance: sign for an archive: %w", err)
	}
	w, sig := n.wire, n.signer.Sign(identity.DomainArchiveSeal, raw)
	w.Archive, w.Sig = raw, sig[:]
	line, err := json.Marshal(w)
	if err != nil || len(line) > maxSeal {
		return nil, fmt.Errorf("compliance: sign for an archive: %d bytes: %w", len(line), errors.Join(err, ErrMalformed))
	}
	return line, nil
}

// A Signer is whose key has signed for an archive.
type Signer struct {
	User identity.UserID    `json:"user"`
	Key  identity.PublicKey `json:"-"`
}

// A seal is a statement whose signature holds.
type seal struct {
	Statement
	by Signer
}

// parseSeal reads a line and checks its signatures. Whose key it is says the
// caller.
func parseSeal(line []byte) (s seal, err error) {
	var w sealWire
	if err := json.Unmarshal(line, &w); err != nil {
		return s, fmt.Errorf("compliance: read a signature: %v: %w", err, ErrMalformed)
	}
	if len(w.Key) != len(s.by.Key) || len(w.Signer) != len(s.by.Key) {
		return s, fmt.Errorf("compliance: read a signature: its keys: %w", ErrMalformed)
	}
	signer := identity.PublicKey(w.Signer)
	s.by = Signer{w.User, identity.PublicKey(w.Key)}
	if !s.by.Key.Verify(identity.DomainArchiveSigner, append(w.User[:], signer[:]...), w.Voucher) || !signer.Verify(identity.DomainArchiveSeal, w.Archive, w.Sig) {
		return s, fmt.Errorf("compliance: read a signature: it does not hold: %w", ErrMalformed)
	}
	if err := json.Unmarshal(w.Archive, &s.Statement); err != nil {
		return s, fmt.Errorf("compliance: read a signature: %v: %w", err, ErrMalformed)
	}
	return s, s.check()
}

func (o *Options) seals() string { return filepath.Join(o.Dir, o.Prefix+sealsSuffix) }

// eachSeal reads the file of signatures, if there is one. bad is the error of a
// line that is none. A last line without its end was never finished.
func (o *Options) eachSeal(do func(line int, s seal, bad error)) (err error) {
	f, err := os.Open(o.seals())
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	in := bufio.NewReaderSize(f, 64<<10)
	for n := 1; ; n++ {
		line, whole, err := readLine(in, maxSeal)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		s, bad := parseSeal(line)
		if !whole || s.Book != o.book {
			bad = ErrMalformed
		}
		do(n, s, bad)
	}
}

// Unsigned is what has been written since the reader signed last, to be signed:
// where the archive ends, and the newest records by their marks.
func (j *Journal) Unsigned() Statement {
	s := Statement{Book: j.o.book, N: j.head.N, Hash: hex.EncodeToString(j.head.Hash[:])}
	if len(j.marks) > 0 {
		s.From = j.head.N - uint64(len(j.marks)) + 1
		for _, m := range j.marks {
			s.Marks = append(s.Marks, m[:]...)
		}
	}
	return s
}

// mark notes a record that nobody has signed.
func (j *Journal) mark(n uint64, m Mark) {
	if n != j.marked+1 {
		j.marks = nil
	}
	if len(j.marks) == maxMarks {
		j.marks = append(j.marks[:0], j.marks[1:]...)
	}
	j.marks, j.marked = append(j.marks, m), n
}

// Full tells that a signature can name no more records than those that wait.
func (j *Journal) Full() bool { return len(j.marks) >= maxMarks/2 }

// Waiting is how many records, of those a signature would name, nobody has
// signed.
func (j *Journal) Waiting() int { return len(j.marks) }

// Signed is when the reader signed last, zero if never.
func (j *Journal) Signed() time.Time { return j.signed }

// Seal keeps what Notary.Sign returned, and returns when it is on disk.
func (j *Journal) Seal(line []byte) error {
	s, err := parseSeal(line)
	if err != nil {
		return err
	}
	if s.Book != j.o.book || s.N != j.head.N || s.Hash != hex.EncodeToString(j.head.Hash[:]) {
		return fmt.Errorf("compliance: keep a signature: it is about another end: %w", ErrMalformed)
	}
	if err := j.o.appendSeal(line); err != nil {
		return fmt.Errorf("compliance: keep a signature: %w", full(err))
	}
	j.marks, j.sealed, j.signed = nil, s.N, s.At
	return nil
}

func (o *Options) appendSeal(line []byte) (err error) {
	f, err := os.OpenFile(o.seals(), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	size, err := f.Seek(0, io.SeekEnd)
	if err != nil {
		return err
	}
	end, err := lastLineFeed(f, size) // behind it is what a power cut left of a line
	if err != nil {
		return err
	}
	if err := f.Truncate(end); err != nil {
		return err
	}
	if _, err := f.WriteAt(append(line[:len(line):len(line)], '\n'), end); err != nil {
		return errors.Join(err, f.Truncate(end))
	}
	if err := f.Sync(); err != nil {
		return err
	}
	return keep.SyncDir(o.Dir)
}

// lastSeal reads what was signed last; nil if that cannot be told.
func (o *Options) lastSeal() (_ *seal, err error) {
	f, err := os.Open(o.seals())
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	st, err := f.Stat()
	if err != nil {
		return nil, err
	}
	from := max(0, st.Size()-2*maxSeal) // a whole line, and what a power cut left of another
	tail, err := io.ReadAll(io.NewSectionReader(f, from, st.Size()-from))
	if err != nil {
		return nil, err
	}
	lines := bytes.Split(tail, []byte("\n"))
	if len(lines) < 2 {
		return nil, nil
	}
	s, bad := parseSeal(lines[len(lines)-2]) // behind the last line feed nothing counts
	if bad != nil {
		return nil, nil // Verify says so
	}
	return &s, nil
}
