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
	"outrider/offline/compliance/statement"
	"outrider/store/keep"
)

// The hash chain alone proves nothing, because anyone who changes a record can recompute all
// later hashes. So the archive user's key signs the last record every hour, and signs every
// removal by retention. These signatures (seals) are in a separate file, one JSON object per
// line, where other tools ignore them:
//
//	receivedMessages.seals

const (
	sealsSuffix = ".seals"
	maxSeal     = 512 << 10 // bytes of a line
	maxMarks    = 4096      // marks in one signature
	maxRanges   = 1024      // ranges of removed records in one signature
)

// A Mark is a short digest of a record's content, excluding its number and the hash of the
// previous line. Signed marks identify a changed record even if the chain after it was
// recomputed.
type Mark [8]byte

// markOf returns the Mark of a line. It excludes only the exact suffix that Append writes, so
// that no other change can escape the digest.
func markOf(line []byte, r *Record) Mark {
	end := fmt.Sprintf(`"n":%d,"prev":"%s"}}`, r.Outrider.N, r.Outrider.Prev)
	h := identity.Hash(identity.LabelArchiveMark, bytes.TrimSuffix(line, []byte(end)))
	return Mark(h[:8])
}

// A Statement is the data that the archive user's key signs: the archive's last record at a
// given time and, after pruning, the records that were removed.
type Statement = statement.Statement

// A Range is a run of consecutive record numbers, including From and To.
type Range = statement.Range

// checkStatement rejects a statement that is inconsistent or exceeds the limits.
func checkStatement(s Statement) error {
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
	User    identity.UserID `json:"user"`    // the archive user
	Key     []byte          `json:"key"`     // the archive user's public key
	Signer  []byte          `json:"signer"`  // a key that was generated when that user logged in
	Voucher []byte          `json:"voucher"` // Key's signature of User and Signer
	Sig     []byte          `json:"sig"`     // Signer's signature of Archive
}

// A Notary signs statements on behalf of the archive user. That user's own key is decrypted
// only during login, so it certifies a temporary key, which the Notary keeps in memory.
type Notary struct {
	wire   sealWire
	signer identity.PrivateKey
}

// NewNotary generates a temporary signing key and certifies it with the archive user's key.
func NewNotary(user identity.UserID, key identity.PrivateKey) (*Notary, error) {
	signer, err := identity.NewPrivateKey()
	if err != nil {
		return nil, fmt.Errorf("compliance: sign for an archive: %w", err)
	}
	n := &Notary{signer: signer}
	userKey, signerKey := key.Public(), signer.Public()
	voucher := key.Sign(identity.DomainArchiveSigner, append(user[:], signerKey[:]...))
	n.wire = sealWire{User: user, Key: userKey[:], Signer: signerKey[:], Voucher: voucher[:]}
	return n, nil
}

// Sign signs s and returns the line to pass to Journal.Seal.
func (n *Notary) Sign(s Statement) ([]byte, error) {
	s.At = s.At.UTC().Truncate(time.Second)
	if err := checkStatement(s); err != nil {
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

// A Signer is the user and public key behind an archive signature.
type Signer struct {
	User identity.UserID    `json:"user"`
	Key  identity.PublicKey `json:"-"`
}

// A seal is a Statement with a valid signature.
type seal struct {
	Statement
	by Signer
}

// parseSeal decodes a line and verifies its signatures. The caller decides whether to trust the
// signer.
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
	return s, checkStatement(s.Statement)
}

func (o *Options) sealsPath() string { return filepath.Join(o.Dir, o.Prefix+sealsSuffix) }

// eachSeal calls visit for each line of the signature file, if that file exists. The error
// passed to visit is non-nil if the line is not a valid seal for this journal. An incomplete
// last line is ignored.
func (o *Options) eachSeal(visit func(line int, s seal, bad error)) (err error) {
	f, err := os.Open(o.sealsPath())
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
		visit(n, s, bad)
	}
}

// Unsigned returns the Statement to sign next: the last record, and the marks of the records
// written since the previous signature, at most maxMarks of them.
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

// addMark remembers the mark of unsigned record n. Only the newest maxMarks consecutive marks
// are kept.
func (j *Journal) addMark(n uint64, m Mark) {
	if n != j.lastMarked+1 {
		j.marks = nil
	}
	if len(j.marks) == maxMarks {
		j.marks = append(j.marks[:0], j.marks[1:]...)
	}
	j.marks = append(j.marks, m)
	j.lastMarked = n
}

// Full reports whether the unsigned records fill half of a signature's capacity, so that it is
// time to sign.
func (j *Journal) Full() bool { return len(j.marks) >= maxMarks/2 }

// Waiting returns the number of unsigned records whose marks the next signature would include.
func (j *Journal) Waiting() int { return len(j.marks) }

// Signed returns the time of the last signature, or the zero time if there is none.
func (j *Journal) Signed() time.Time { return j.signedAt }

// Seal stores a line from Notary.Sign and returns when it is on disk. The signature must be for
// the current last record.
func (j *Journal) Seal(line []byte) error {
	s, err := parseSeal(line)
	if err != nil {
		return err
	}
	if s.Book != j.o.book || s.N != j.head.N || s.Hash != hex.EncodeToString(j.head.Hash[:]) {
		return fmt.Errorf("compliance: keep a signature: it is about another end: %w", ErrMalformed)
	}
	if err := j.o.appendSeal(line); err != nil {
		return fmt.Errorf("compliance: keep a signature: %w", wrapDiskFull(err))
	}
	j.marks = nil
	j.lastSigned = s.N
	j.signedAt = s.At
	return nil
}

func (o *Options) appendSeal(line []byte) (err error) {
	f, err := os.OpenFile(o.sealsPath(), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	size, err := f.Seek(0, io.SeekEnd)
	if err != nil {
		return err
	}
	end, err := lastLineFeed(f, size) // anything after end is a line torn by a power cut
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

// lastSeal returns the last signature in the file, or nil if there is none or it is invalid.
func (o *Options) lastSeal() (_ *seal, err error) {
	f, err := os.Open(o.sealsPath())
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
	from := max(0, st.Size()-2*maxSeal) // enough for a whole line and for an incomplete one after it
	tail, err := io.ReadAll(io.NewSectionReader(f, from, st.Size()-from))
	if err != nil {
		return nil, err
	}
	lines := bytes.Split(tail, []byte("\n"))
	if len(lines) < 2 {
		return nil, nil
	}
	s, bad := parseSeal(lines[len(lines)-2]) // the last element is empty or an incomplete line
	if bad != nil {
		return nil, nil // Verify reports the bad line
	}
	return &s, nil
}
