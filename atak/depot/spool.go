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
	"encoding/json"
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
)

// A Spool keeps one user's uploads until they were sent, and packages that
// came until the client has fetched them. Files lie sealed under the user's
// spool key, under names that tell nothing:
//
//	NAME.data  salt (16), then chunks of 64 KiB, each AES-256-GCM; nonce = number
//	NAME.meta  nonce (12), entry as JSON, AES-256-GCM; written last: without it
//	           there is no entry
//
// NAME is a keyed hash of the file's SHA-256. Both are synced before an upload
// is acknowledged, so it survives a power cut.
type Spool struct {
	dir     string
	key     [32]byte
	earlier [][32]byte // keys that files from before a new password lie under
	now     func() time.Time
	mu      sync.Mutex // one change at a time
}

// under returns the spool as it is seen with the key that a file lies under.
func (s *Spool) under(hash string) *Spool {
	hash = strings.ToLower(hash)
	for _, key := range append([][32]byte{s.key}, s.earlier...) {
		then := &Spool{dir: s.dir, key: key, now: s.now}
		if _, err := os.Lstat(then.path(hash, ".meta")); err == nil {
			return then
		}
	}
	return s
}

// An Entry is one file of a spool.
type Entry struct {
	Hash    string    `json:"hash"` // SHA-256, hexadecimal
	Name    string    `json:"name"`
	Type    string    `json:"type"` // media type
	Size    int64     `json:"size"`
	Creator string    `json:"creator"` // uid of the device that uploaded it
	Tool    string    `json:"tool"`
	Room    string    `json:"room,omitempty"` // the group that it was uploaded for; empty: everybody
	At      time.Time `json:"at"`
}

const (
	chunkSize = 64 << 10
	saltSize  = 16
	sealSize  = 16 // of GCM
	maxMeta   = 8 << 10
)

// OpenSpool opens a user's spool and drops what is too old or half written.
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

// seal makes the cipher for one purpose.
func (s *Spool) seal(salt []byte, purpose string) cipher.AEAD {
	key, err := hkdf.Key(sha256.New, s.key[:], salt, purpose, 32)
	if err != nil {
		panic(err) // 32 bytes are always to be had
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

// Seal seals a small text of a purpose under the spool's key: nonce (12), then AES-256-GCM.
func (s *Spool) Seal(purpose string, plain []byte) []byte {
	nonce := make([]byte, 12)
	rand.Read(nonce) // never fails, says its documentation
	return s.seal(nil, purpose).Seal(nonce, nonce, plain, nil)
}

// Unseal undoes Seal, and says whether that took an earlier key. It is nil if none opens it.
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

// add takes a file of at most MaxPackage bytes. want is the SHA-256 that the
// uploader states, empty when it states none. The file is durable when add
// returns nil.
func (s *Spool) add(e Entry, want string, r io.Reader) (Entry, error) {
	used, err := s.used() // uploads that run now count as far as they are
	if err != nil {
		return e, err
	}
	f, err := os.CreateTemp(s.dir, "new-*")
	if err != nil {
		return e, fmt.Errorf("atak: keep file: %w", err)
	}
	defer os.Remove(f.Name()) // gone already when all went well
	e.Hash, e.Size, err = s.write(f, r, min(MaxPackage, max(0, maxSpool-used)))
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		return e, err
	}
	switch {
	case e.Size > MaxPackage:
		return e, ErrTooLarge
	case used+e.Size > maxSpool:
		return e, ErrFull
	case want != "" && !strings.EqualFold(want, e.Hash):
		return e, fmt.Errorf("atak: keep file: it does not have the SHA-256 that was stated: %w", ErrBad)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if used, err = s.used(); err != nil || used > maxSpool+MaxPackage/64 { // others came meanwhile; seals and notes are small
		return e, errors.Join(err, ErrFull)
	}
	e.At = s.now().UTC()
	if err := os.Rename(f.Name(), s.path(e.Hash, ".data")); err != nil {
		return e, fmt.Errorf("atak: keep file: %w", err)
	}
	return e, s.writeMeta(e)
}

// write seals what r yields, and stops a byte past limit.
func (s *Spool) write(w io.Writer, r io.Reader, limit int64) (hash string, size int64, err error) {
	salt := make([]byte, saltSize)
	if _, err := rand.Read(salt); err != nil {
		return "", 0, fmt.Errorf("atak: keep file: %w", err)
	}
	if _, err := w.Write(salt); err != nil {
		return "", 0, fmt.Errorf("atak: keep file: %w", err)
	}
	aead, sum := s.seal(salt, "data"), sha256.New()
	r = io.TeeReader(io.LimitReader(r, limit+1), sum)
	buf := make([]byte, chunkSize)
	for i := int64(0); ; i++ {
		n, err := io.ReadFull(r, buf)
		if n > 0 {
			if _, werr := w.Write(aead.Seal(nil, chunkNonce(i), buf[:n], nil)); werr != nil {
				return "", 0, fmt.Errorf("atak: keep file: %w", werr)
			}
		}
		size += int64(n)
		switch {
		case errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF):
			return hex.EncodeToString(sum.Sum(nil)), size, nil
		case err != nil:
			return "", 0, fmt.Errorf("atak: keep file: read: %w", err)
		}
	}
}

func (s *Spool) writeMeta(e Entry) error {
	b, err := json.Marshal(e)
	if err != nil || len(b) > maxMeta {
		return errors.New("atak: keep file: its name is too long")
	}
	return WriteFile(s.path(e.Hash, ".meta"), s.Seal("meta", b))
}

// Find returns an entry by its hash.
func (s *Spool) Find(hash string) (Entry, error) {
	if len(hash) != 64 {
		return Entry{}, ErrNotFound
	}
	s = s.under(hash)
	return s.readMeta(s.path(strings.ToLower(hash), ".meta"))
}

func (s *Spool) readMeta(path string) (Entry, error) {
	b, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return Entry{}, ErrNotFound
	}
	if err != nil {
		return Entry{}, fmt.Errorf("atak: read file: %w", err)
	}
	var e Entry
	if len(b) < 12 {
		return e, ErrNotFound
	}
	plain, err := s.seal(nil, "meta").Open(nil, b[:12], b[12:], nil)
	if err != nil || json.Unmarshal(plain, &e) != nil {
		return Entry{}, ErrNotFound // of another key: a user who was enrolled anew
	}
	return e, nil
}

// list returns all entries, the newest first.
func (s *Spool) list() ([]Entry, error) {
	names, err := filepath.Glob(filepath.Join(s.dir, "*.meta"))
	if err != nil {
		return nil, fmt.Errorf("atak: list files: %w", err)
	}
	var out []Entry
	for _, key := range append([][32]byte{s.key}, s.earlier...) {
		then := &Spool{key: key}
		for _, n := range names {
			if e, err := then.readMeta(n); err == nil {
				out = append(out, e)
			}
		}
	}
	slices.SortFunc(out, func(a, b Entry) int { return b.At.Compare(a.At) })
	return out, nil
}

// change rewrites what is noted about a file.
func (s *Spool) change(hash string, edit func(*Entry)) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	e, err := s.Find(hash)
	if err != nil {
		return err
	}
	edit(&e)
	return s.under(hash).writeMeta(e)
}

// remove forgets a file; one that is not there is no error.
func (s *Spool) remove(hash string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	var errs []error
	at := s.under(hash)
	for _, kind := range []string{".meta", ".data"} {
		if err := os.Remove(at.path(strings.ToLower(hash), kind)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

// Sweep removes what is too old, and at the start what a crash left half
// written.
func (s *Spool) Sweep(start bool) error {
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
		half := strings.HasPrefix(d.Name(), "new-") || strings.HasSuffix(d.Name(), ".new")
		if !half && strings.HasSuffix(d.Name(), ".data") {
			_, err := os.Stat(filepath.Join(s.dir, strings.TrimSuffix(d.Name(), ".data")+".meta"))
			half = errors.Is(err, fs.ErrNotExist)
		}
		if half && start || s.now().Sub(info.ModTime()) > spoolTime {
			errs = append(errs, os.Remove(filepath.Join(s.dir, d.Name())))
		}
	}
	return errors.Join(errs...)
}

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

// A spoolFile reads one file of a spool at any place.
type spoolFile struct {
	f     *os.File
	aead  cipher.AEAD
	size  int64
	at    int64 // number of the chunk in plain, -1 none
	plain []byte
}

// open opens a file for reading; the caller closes it.
func (s *Spool) open(e Entry) (*spoolFile, error) {
	s = s.under(e.Hash)
	f, err := os.Open(s.path(e.Hash, ".data"))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, ErrNotFound
	}
	if err != nil {
		return nil, fmt.Errorf("atak: read file: %w", err)
	}
	salt := make([]byte, saltSize)
	if _, err := io.ReadFull(f, salt); err != nil {
		return nil, errors.Join(fmt.Errorf("atak: read file: %w", err), f.Close())
	}
	return &spoolFile{f: f, aead: s.seal(salt, "data"), size: e.Size, at: -1}, nil
}

func (f *spoolFile) Close() error { return f.f.Close() }

// ReadAt reads sealed chunks; it is for one goroutine.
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

// WriteFile replaces a small file, all or nothing, and syncs it.
func WriteFile(path string, data []byte) error {
	err := func() error {
		f, err := os.OpenFile(path+".new", os.O_CREATE|os.O_WRONLY|os.O_TRUNC, 0o600)
		if err != nil {
			return err
		}
		_, err = f.Write(data)
		if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
			return errors.Join(err, os.Remove(path+".new"))
		}
		if err := os.Rename(path+".new", path); err != nil {
			return err
		}
		d, err := os.Open(filepath.Dir(path))
		if err != nil {
			return err
		}
		return errors.Join(d.Sync(), d.Close())
	}()
	if err != nil {
		return fmt.Errorf("atak: write %s: %w", filepath.Base(path), err)
	}
	return nil
}
