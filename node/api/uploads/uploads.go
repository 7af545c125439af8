// Package uploads stores resumable uploads until they are complete and sent. Package
// api routes its endpoints, and API.md describes them.
//
// An upload is one file of pieces, each encrypted by itself (in this machine's best
// identity.Suite, its number as additional data). The length of that file says how
// much is here, so nothing else is stored and nothing is synced: what a power cut
// has damaged does not open, is cut off, and comes again. Name and key of the file
// are derived from the user's key, the upload's name and its size.
package uploads

import (
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/internal/space"
)

// Limits. API.md lists them.
const (
	Piece    = 64 << 10       // bytes that are kept together
	MaxName  = 128            // bytes
	MaxUser  = 16             // uploads of one user
	Reserve  = space.Reserve  // bytes of the disk that uploads leave to mail, above the floor
	Lifetime = 24 * time.Hour // after the last piece
)

const (
	overhead = identity.SealOverhead
	sealed   = Piece + overhead
)

// A Folder holds the uploads of all users. It is made with the first one.
type Folder struct {
	dir  string
	disk space.Budget

	// mu is held for one piece or one look, never while a client is waited for: who
	// comes back after a break need not wait for the old connection to time out.
	mu   sync.Mutex
	sent map[string]sending // by path
}

// In returns the uploads in dir. floor is the bytes of the disk that nothing may use.
func In(dir string, floor int64) *Folder { return &Folder{dir: dir, disk: space.On(dir, floor)} }

// Sweep removes the uploads whose time or message is over.
func (f *Folder) Sweep(now time.Time) {
	list, _ := os.ReadDir(f.dir) // no folder, no uploads
	for _, e := range list {
		f.expire(filepath.Join(f.dir, e.Name()), now)
	}
	f.forgetRemoved()
}

// An Upload is one file of one user, of which nothing need be here yet.
type Upload struct {
	Size int64

	folder *Folder
	owner  string // how the files of this user begin
	path   string
	key    [32]byte
	suite  identity.Suite // of new pieces
}

func badRequest(text string) error {
	return &wire.Error{Status: http.StatusBadRequest, Code: "bad_request", Message: text}
}

func noRoom(text string) error {
	return &wire.Error{Status: http.StatusInsufficientStorage, Code: "no_room_for_upload", Message: text, Hint: "send the file in one request, or remove other uploads"}
}

func (u *Upload) wrongOffset(have int64) error {
	return &wire.Error{
		Status: http.StatusConflict, Code: "wrong_offset", Message: fmt.Sprintf("the node has %d of %d bytes", have, u.Size), Hint: "go on from there",
		Have: new(uint64(have)), Total: new(uint64(u.Size)),
	}
}

// Upload returns the upload that a request names. key is the user's.
func (f *Folder) Upload(key [32]byte, name, size string) (*Upload, error) {
	n, err := strconv.ParseUint(size, 10, 60)
	if err != nil || n == 0 {
		return nil, badRequest("size must be the number of the file's bytes, at least 1")
	}
	if name == "" || len(name) > MaxName {
		return nil, badRequest(fmt.Sprintf("an upload has a name of 1 to %d bytes", MaxName))
	}
	derive := func(what string, more ...[]byte) []byte {
		k := identity.Derive(key, identity.LabelKeystoreVault, append([][]byte{[]byte(what)}, more...)...)
		return k[:]
	}
	which := append(binary.BigEndian.AppendUint64(nil, n), name...)
	owner := hex.EncodeToString(derive("upload user")[:8])
	path := filepath.Join(f.dir, owner+hex.EncodeToString(derive("upload name", which)[:16]))
	if info, err := os.Stat(path); err == nil && info.ModTime().Equal(sentTime) {
		f.expire(path, time.Now())
	}
	return &Upload{Size: int64(n), folder: f, owner: owner, key: [32]byte(derive("upload seal", which)), suite: identity.LocalSuites().Best(), path: path}, nil
}

// Have returns how many bytes are here.
func (u *Upload) Have() int64 {
	info, err := os.Stat(u.path)
	if err != nil {
		return 0
	}
	if info.Size() >= u.Size+(u.Size+Piece-1)/Piece*overhead {
		return u.Size
	}
	return info.Size() / sealed * Piece
}

// Append takes the bytes of r as those from the offset at on. Every piece that has
// come whole stays, whatever happens to the rest.
func (u *Upload) Append(at string, r io.Reader) error {
	have, err := strconv.ParseInt(at, 10, 64)
	if err != nil {
		return badRequest("at must be the number of bytes that the node has")
	}
	if n := u.Have(); n != have {
		return u.wrongOffset(n)
	}
	buf := make([]byte, Piece)
	for have < u.Size {
		piece := buf[:min(Piece, u.Size-have)]
		if _, err := io.ReadFull(r, piece); errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
			return nil
		} else if err != nil {
			return err
		}
		if err := u.write(have, piece); errors.Is(err, syscall.ENOSPC) {
			return noRoom("the disk is full")
		} else if err != nil {
			return err
		}
		have += int64(len(piece))
	}
	if n, _ := io.ReadFull(r, buf[:1]); n > 0 {
		return errors.Join(badRequest("the body goes on beyond size; the upload is removed"), u.Remove())
	}
	return nil
}

func (u *Upload) write(at int64, piece []byte) error {
	out := u.suite.Cipher(u.key).AppendSeal(nil, piece, number(at))

	u.folder.mu.Lock()
	defer u.folder.mu.Unlock()
	if n := u.Have(); n != at { // another connection was faster, or has removed it
		return u.wrongOffset(n)
	}
	if err := u.admit(at); err != nil {
		return err
	}
	file, err := os.OpenFile(u.path, os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	_, err = file.WriteAt(out, at/Piece*sealed)
	return errors.Join(err, file.Close())
}

func number(at int64) []byte { return binary.BigEndian.AppendUint64(nil, uint64(at/Piece)) }

// admit sees to it that the rest of the upload, and the message that it becomes, fit.
func (u *Upload) admit(at int64) error {
	f := u.folder
	if at == 0 {
		if err := os.Mkdir(f.dir, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
			return err
		}
		list, err := os.ReadDir(f.dir)
		if err != nil {
			return err
		}
		own := 0
		for _, e := range list {
			if strings.HasPrefix(e.Name(), u.owner) {
				own++
			}
		}
		if own >= MaxUser {
			return noRoom(fmt.Sprintf("you have %d uploads already", MaxUser))
		}
	}
	err := f.disk.Ask(2*u.Size - at)
	if errors.Is(err, syscall.ENOSPC) {
		err = noRoom("the disk has no space for this file twice")
	}
	return err
}

// Remove removes what is here.
func (u *Upload) Remove() error {
	u.folder.mu.Lock()
	defer u.folder.mu.Unlock()
	if err := os.Remove(u.path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// Open returns the whole file. Reading fails at a damaged piece, and the upload then
// ends before it.
func (u *Upload) Open() (io.ReadCloser, error) {
	if n := u.Have(); n < u.Size {
		return nil, u.wrongOffset(n)
	}
	file, err := os.Open(u.path)
	if err != nil {
		return nil, err
	}
	return &reader{u: u, file: file, buf: make([]byte, sealed), plain: make([]byte, 0, Piece)}, nil
}

type reader struct {
	u     *Upload
	file  *os.File
	at    int64 // of the next piece
	buf   []byte
	plain []byte
	rest  []byte // of the last one
}

func (r *reader) Read(p []byte) (int, error) {
	if len(r.rest) == 0 {
		if r.at == r.u.Size {
			return 0, io.EOF
		}
		if err := r.next(); err != nil {
			return 0, err
		}
	}
	n := copy(p, r.rest)
	r.rest = r.rest[n:]
	return n, nil
}

func (r *reader) next() error {
	in, place := r.buf[:min(Piece, r.u.Size-r.at)+overhead], r.at/Piece*sealed
	_, err := r.file.ReadAt(in, place)
	if err == nil {
		r.rest, err = r.open(in)
	}
	if err != nil {
		r.u.folder.mu.Lock()
		defer r.u.folder.mu.Unlock()
		if r.u.Have() > r.at {
			if err := os.Truncate(r.u.path, place); err != nil {
				return err
			}
		}
		return r.u.wrongOffset(r.u.Have())
	}
	r.at += int64(len(r.rest))
	return nil
}

// open tries every suite, because an upload may outlast an update or a change of machine.
func (r *reader) open(piece []byte) (plain []byte, err error) {
	for _, s := range []identity.Suite{r.u.suite, identity.AESGCM, identity.ChaCha20Poly1305} {
		if plain, err = s.Cipher(r.u.key).AppendOpen(r.plain, piece, number(r.at)); err == nil {
			break
		}
	}
	return plain, err
}

func (r *reader) Close() error { return r.file.Close() }
