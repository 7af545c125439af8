package depot

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"outrider/atak/internal/marti"
	"outrider/store/keep"
)

// A Spool stores one user's uploads until they have been sent, and received packages until the
// client has fetched them. Files are encrypted with the user's spool key, and their names reveal
// nothing:
//
//	NAME.data  salt (16), then chunks of 64 KiB, each AES-256-GCM; nonce = number
//	NAME.meta  nonce (12), entry as JSON, AES-256-GCM; written last: without it
//	           there is no entry
//
// NAME is a keyed hash of the file's SHA-256. Both files are synced before an upload is
// acknowledged, so the upload survives a power cut. For a copy of a message's file, NAME.data
// has zeros in place of the salt. The salt is then in NAME.meta, protected by the message's
// key, so that the copy becomes unreadable when the message is erased (see copies.go).
type Spool struct {
	// MessageKey returns a key that is erased with its message, and ErrNotFound after that. If it
	// is nil, files are deleted only by age.
	MessageKey func(message string) ([32]byte, error)
	// OpenMessage opens the file of a message. If it and MessageKey are set, the spool keeps no
	// second copy of such a file (see links.go).
	OpenMessage func(message string) (io.ReadCloser, error)
	// Room returns an error if the disk has no space for n more bytes. It may be nil.
	Room func(n int64) error

	dir     string
	key     [32]byte
	earlier [][32]byte // keys of files that were stored before a password change
	now     func() time.Time
	mu      sync.Mutex // serialises changes
}

// keyedFor returns a view of the spool that uses the key with which a file was stored.
func (s *Spool) keyedFor(hash string) *Spool {
	hash = strings.ToLower(hash)
	for _, key := range append([][32]byte{s.key}, s.earlier...) {
		then := s.withKey(key)
		if _, err := os.Lstat(then.path(hash, ".meta")); err == nil {
			return then
		}
	}
	return s
}

func (s *Spool) withKey(key [32]byte) *Spool {
	return &Spool{MessageKey: s.MessageKey, dir: s.dir, key: key, now: s.now}
}

// checkSpace returns ErrFull if the disk budget does not allow n more bytes.
func (s *Spool) checkSpace(n int64) error {
	if s.Room == nil {
		return nil
	}
	if err := s.Room(n); err != nil {
		return fmt.Errorf("%w: %w", ErrFull, err)
	}
	return nil
}

// An Entry is one file of a spool.
type Entry struct {
	Hash    string    `json:"hash"` // SHA-256, hexadecimal
	Name    string    `json:"name"`
	Type    string    `json:"type"` // media type
	Size    int64     `json:"size"`
	Creator string    `json:"creator"`          // uid of the device that uploaded it
	Sender  string    `json:"sender,omitempty"` // the sender's name; empty for the user's own upload
	Tool    string    `json:"tool"`             // "public" or "private", as in the Marti API
	Room    string    `json:"room,omitempty"`   // the groups that it was uploaded for, one on each line; empty means everybody
	At      time.Time `json:"at"`               // when it was stored

	Meta marti.Meta `json:"meta,omitzero"`
}

const (
	chunkSize = 64 << 10
	saltSize  = 16
	sealSize  = 16 // the GCM tag
	maxMeta   = 8 << 10
)

// OpenSpool opens a user's spool, and deletes expired and partly written files.
func OpenSpool(dir string, now func() time.Time, key [32]byte, earlier ...[32]byte) (*Spool, error) {
	s := &Spool{dir: dir, key: key, earlier: earlier, now: now}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("atak: open spool: %w", err)
	}
	return s, s.Sweep(true)
}

func (s *Spool) path(hash, kind string) string {
	m := hmac.New(sha256.New, s.key[:])
	m.Write([]byte("name\x00" + hash))
	return filepath.Join(s.dir, hex.EncodeToString(m.Sum(nil)[:16])+kind)
}

// seal derives the cipher for one purpose.
func (s *Spool) seal(salt []byte, purpose string) cipher.AEAD {
	key, err := hkdf.Key(sha256.New, s.key[:], salt, purpose, 32)
	if err != nil {
		panic(err) // HKDF can always produce 32 bytes
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		panic(err) // the key has 32 bytes
	}
	aead, err := cipher.NewGCM(block)
	if err != nil {
		panic(err)
	}
	return aead
}

// Seal encrypts a small value with the spool's key for a purpose. The result is a 12-byte nonce,
// then the AES-256-GCM ciphertext.
func (s *Spool) Seal(purpose string, plain []byte) []byte {
	nonce := make([]byte, 12)
	rand.Read(nonce) // documented never to fail
	return s.seal(nil, purpose).Seal(nonce, nonce, plain, nil)
}

// Unseal is the inverse of Seal, and reports whether it needed an earlier key. The plaintext is
// nil if no key decrypts b.
func (s *Spool) Unseal(purpose string, b []byte) (plain []byte, earlier bool) {
	for i, key := range append([][32]byte{s.key}, s.earlier...) {
		if len(b) < 12 {
			break
		}
		if plain, err := (&Spool{key: key}).seal(nil, purpose).Open(nil, b[:12], b[12:], nil); err == nil {
			return plain, i > 0
		}
	}
	return nil, false
}

func chunkNonce(i int64) []byte { return binary.BigEndian.AppendUint64(make([]byte, 4, 12), uint64(i)) }

// add stores a file of at most MaxPackage bytes. wantHash is the SHA-256 that the uploader
// states, or empty. The file is durable when add returns nil.
func (s *Spool) add(e Entry, wantHash string, r io.Reader) (Entry, error) {
	return s.addCopy("", e, wantHash, r)
}

// addCopy is like add, for a message's file, which becomes unreadable when the message is erased.
func (s *Spool) addCopy(message string, e Entry, wantHash string, r io.Reader) (Entry, error) {
	bound := message != "" && s.MessageKey != nil
	salt, head := make([]byte, saltSize), make([]byte, saltSize)
	rand.Read(salt) // documented never to fail
	if !bound {
		head = salt
	}
	used, err := s.used() // includes the bytes of uploads in progress
	if err != nil {
		return e, err
	}
	f, err := keep.CreateTemp(s.dir, "new-*")
	if err != nil {
		return e, fmt.Errorf("atak: keep file: %w", err)
	}
	defer f.Discard()
	e.Hash, e.Size, err = s.write(f, head, salt, r, min(MaxPackage, max(0, maxSpool-used)))
	if err = errors.Join(err, f.Close()); err != nil {
		return e, err
	}
	switch {
	case e.Size > MaxPackage:
		return e, ErrTooLarge
	case used+e.Size > maxSpool:
		return e, ErrFull
	case wantHash != "" && !strings.EqualFold(wantHash, e.Hash):
		return e, bad("it does not have the SHA-256 that was stated")
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if used, err = s.used(); err != nil || used > maxSpool+MaxPackage/64 { // other files arrived meanwhile; the margin covers tags and meta files
		return e, errors.Join(err, ErrFull)
	}
	e.At = s.now().UTC()
	at, old, _ := s.find(e.Hash)
	if bound && old.linked {
		return e, nil // another message has these bytes
	}
	next := record{Entry: e}
	if bound {
		next.Salt = salt
		if next.keys, err = s.with(old.keys, message); err != nil {
			return e, err
		}
	}
	if bound || old.Hash == "" || old.Salt != nil { // a crash must not leave data and salt that do not match
		if err := unlink(at.path(e.Hash, ".meta")); err != nil {
			return e, fmt.Errorf("atak: keep file: %w", err)
		}
	}
	if err := f.Commit(s.path(e.Hash, ".data")); err != nil {
		return e, fmt.Errorf("atak: keep file: %w", err)
	}
	return e, s.writeMeta(next)
}

// write encrypts r to w, and stops one byte past limit.
func (s *Spool) write(w io.Writer, head, salt []byte, r io.Reader, limit int64) (hash string, size int64, err error) {
	if _, err := w.Write(head); err != nil {
		return "", 0, fmt.Errorf("atak: keep file: %w", err)
	}
	aead, sum := s.seal(salt, "data"), sha256.New()
	r = io.TeeReader(io.LimitReader(r, limit+1), sum)
	buf := make([]byte, chunkSize)
	for i := int64(0); ; i++ {
		n, err := io.ReadFull(r, buf)
		if n > 0 {
			if err := s.checkSpace(int64(n + sealSize)); err != nil {
				return "", 0, err
			}
			if _, werr := w.Write(aead.Seal(nil, chunkNonce(i), buf[:n], nil)); werr != nil {
				return "", 0, fmt.Errorf("atak: keep file: %w", werr)
			}
		}
		size += int64(n)
		switch {
		case errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF):
			return hex.EncodeToString(sum.Sum(nil)), size, nil
		case err != nil:
			return "", 0, err
		}
	}
}

func (s *Spool) writeMeta(r record) error {
	b, err := r.encode()
	if err != nil {
		return err
	}
	return WriteFile(s.path(r.Hash, ".meta"), s.Seal("meta", b))
}

// Find returns an entry by its hash.
func (s *Spool) Find(hash string) (Entry, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, r, err := s.find(hash)
	return r.Entry, err
}

// find returns a file's record, and the view of the spool that has its key. The caller holds mu.
func (s *Spool) find(hash string) (*Spool, record, error) {
	at := s.keyedFor(hash)
	r, err := at.readMeta(at.path(strings.ToLower(hash), ".meta"))
	return at, r, err
}

// readMeta reads a meta file. It deletes the entry if all its messages have been erased.
func (s *Spool) readMeta(path string) (record, error) {
	b, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return record{}, ErrNotFound
	}
	if err != nil {
		return record{}, fmt.Errorf("atak: read file: %w", err)
	}
	plain, _ := s.withKey(s.key).Unseal("meta", b) // nil if another key encrypted the file, as after a user was enrolled again
	r, err := s.decode(plain)
	if errors.Is(err, errEnded) {
		err = errors.Join(ErrNotFound, unlink(path))
	}
	return r, err
}

// list returns all entries, the newest first.
func (s *Spool) list() ([]Entry, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	names, err := filepath.Glob(filepath.Join(s.dir, "*.meta"))
	if err != nil {
		return nil, fmt.Errorf("atak: list files: %w", err)
	}
	var out []Entry
	for _, key := range append([][32]byte{s.key}, s.earlier...) {
		then := s.withKey(key)
		for _, n := range names {
			if r, err := then.readMeta(n); err == nil {
				out = append(out, r.Entry)
			}
		}
	}
	slices.SortFunc(out, func(a, b Entry) int { return b.At.Compare(a.At) })
	return out, nil
}

// change edits a file's Entry and stores it.
func (s *Spool) change(hash string, edit func(*Entry)) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	at, r, err := s.find(hash)
	if err != nil {
		return err
	}
	edit(&r.Entry)
	return at.writeMeta(r)
}

// remove deletes a file. A missing file is not an error.
func (s *Spool) remove(hash string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return unlink(s.keyedFor(hash).path(strings.ToLower(hash), ".meta"))
}

// Sweep deletes expired files. If atStart is true, it also deletes files that a crash left
// partly written.
func (s *Spool) Sweep(atStart bool) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	list, err := os.ReadDir(s.dir)
	if err != nil {
		return fmt.Errorf("atak: sweep files: %w", err)
	}
	var errs []error
	for _, d := range list {
		info, err := d.Info()
		if err != nil {
			continue // gone meanwhile
		}
		partial := strings.HasPrefix(d.Name(), "new-") || strings.HasSuffix(d.Name(), ".new")
		if !partial && strings.HasSuffix(d.Name(), ".data") {
			_, err := os.Stat(filepath.Join(s.dir, strings.TrimSuffix(d.Name(), ".data")+".meta"))
			partial = errors.Is(err, fs.ErrNotExist)
		}
		if partial && atStart || s.now().Sub(info.ModTime()) > spoolTime {
			if err := os.Remove(filepath.Join(s.dir, d.Name())); !errors.Is(err, fs.ErrNotExist) { // SweepAll may have been faster
				errs = append(errs, err)
			}
		}
	}
	return errors.Join(errs...)
}

// used returns the size in bytes of all files in the spool's directory.
func (s *Spool) used() (n int64, err error) {
	list, err := os.ReadDir(s.dir)
	if err != nil {
		return 0, fmt.Errorf("atak: keep file: %w", err)
	}
	for _, d := range list {
		if info, err := d.Info(); err == nil {
			n += info.Size()
		}
	}
	return n, nil
}

// A spoolFile gives random access to the plaintext of one file in a spool.
type spoolFile struct {
	f     *os.File
	aead  cipher.AEAD
	size  int64
	at    int64 // index of the chunk that the field "plain" holds, or -1
	plain []byte

	link *messageReader // the source of a linked file while f is nil
}

// open opens a file for reading; the caller closes it.
func (s *Spool) open(e Entry) (*spoolFile, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	at, r, err := s.find(e.Hash)
	if err != nil {
		return nil, err
	}
	if r.linked {
		return s.openLinked(r)
	}
	f, err := os.Open(at.path(e.Hash, ".data"))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, ErrNotFound
	}
	if err != nil {
		return nil, fmt.Errorf("atak: read file: %w", err)
	}
	salt, err := r.saltOf(f)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("atak: read file: %w", err), f.Close())
	}
	return &spoolFile{f: f, aead: at.seal(salt, "data"), size: e.Size, at: -1}, nil
}

func (f *spoolFile) Close() error {
	if f.f == nil {
		return f.link.Close()
	}
	return f.f.Close()
}

// ReadAt decrypts the chunks that it needs. It is not safe for concurrent use.
func (f *spoolFile) ReadAt(b []byte, off int64) (n int, err error) {
	for n < len(b) && off < f.size {
		if err := f.load(off / chunkSize); err != nil {
			return n, err
		}
		c := copy(b[n:], f.plain[off%chunkSize:])
		n, off = n+c, off+int64(c)
	}
	if n < len(b) {
		return n, io.EOF
	}
	return n, nil
}

func (f *spoolFile) load(i int64) error {
	if f.at == i {
		return nil
	}
	if f.f == nil {
		return f.loadLinked(i)
	}
	sealed := make([]byte, min(chunkSize, f.size-i*chunkSize)+sealSize)
	_, err := f.f.ReadAt(sealed, saltSize+i*(chunkSize+sealSize))
	if err == nil {
		f.plain, err = f.aead.Open(sealed[:0], chunkNonce(i), sealed, nil)
	}
	if err != nil {
		f.at = -1
		return fmt.Errorf("atak: read file: damaged: %w", err)
	}
	f.at = i
	return nil
}

// WriteFile replaces a small file atomically and durably.
func WriteFile(path string, data []byte) error {
	if err := keep.Replace(path, data); err != nil {
		return fmt.Errorf("atak: write %s: %w", filepath.Base(path), err)
	}
	return nil
}
