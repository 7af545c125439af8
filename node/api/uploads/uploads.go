// Package uploads stores resumable uploads until they are complete and sent. Start with [In]
// and [Folder.Upload]. Package api has the endpoints, and API.md describes them.
//
// An upload is one file of pieces. Each piece is encrypted separately, with this machine's
// preferred identity.Suite and its index as additional data. The file's length says how much
// has arrived, so nothing else is stored and nothing is synced: a piece that a power cut has
// damaged fails to decrypt, the file is truncated there, and the client sends the rest again.
// The file's name and key are derived from the user's key and the upload's name and size.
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
	"outrider/node/internal/base/space"
)

// Limits. API.md lists them.
const (
	Piece    = 64 << 10       // plaintext bytes that are encrypted and stored as a unit
	MaxName  = 128            // bytes of an upload's name
	MaxUser  = 16             // uploads of one user
	Reserve  = space.Reserve  // bytes that uploads leave free for messages, on top of the disk's minimum of free space
	Lifetime = 24 * time.Hour // how long an upload is kept after its last piece
)

const (
	overhead        = identity.SealOverhead
	sealedPieceSize = Piece + overhead
)

// A Folder holds the uploads of all users. Its directory is created with the first upload.
type Folder struct {
	dir  string
	disk space.Budget

	// mu is held while one piece is written or one file is checked, never while waiting for a
	// client. A client that reconnects therefore need not wait for its old connection to time
	// out.
	mu   sync.Mutex
	sent map[string]sending // uploads that have been sent as messages, by path
}

// In returns the Folder for dir. At least minFree bytes must stay free on its disk.
func In(dir string, minFree int64) *Folder { return &Folder{dir: dir, disk: space.On(dir, minFree)} }

// Sweep removes the uploads that have expired, and the sent ones whose message is gone.
func (f *Folder) Sweep(now time.Time) {
	list, _ := os.ReadDir(f.dir) // no folder, no uploads
	for _, e := range list {
		f.expire(filepath.Join(f.dir, e.Name()), now)
	}
	f.forgetRemoved()
}

// An Upload is a handle for one resumable upload of one user. Its file may not exist yet.
type Upload struct {
	Size int64 // of the complete file, in bytes

	folder *Folder
	owner  string // file name prefix of all uploads of this user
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

// Upload returns the upload with this name and size (a decimal number of bytes), as a request
// gives them. key is the user's key.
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

// Have returns how many plaintext bytes are stored.
func (u *Upload) Have() int64 {
	info, err := os.Stat(u.path)
	if err != nil {
		return 0
	}
	if info.Size() >= u.Size+(u.Size+Piece-1)/Piece*overhead {
		return u.Size
	}
	return info.Size() / sealedPieceSize * Piece
}

// Append stores the bytes of r at the given offset, a decimal number that must equal
// [Upload.Have]. Every piece that arrives completely is kept, even if r then fails or ends
// early.
func (u *Upload) Append(offset string, r io.Reader) error {
	have, err := strconv.ParseInt(offset, 10, 64)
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

func (u *Upload) write(offset int64, piece []byte) error {
	out := u.suite.Cipher(u.key).AppendSeal(nil, piece, pieceIndex(offset))

	u.folder.mu.Lock()
	defer u.folder.mu.Unlock()
	if n := u.Have(); n != offset { // another connection has written this piece, or removed the upload
		return u.wrongOffset(n)
	}
	if err := u.checkRoom(offset); err != nil {
		return err
	}
	file, err := os.OpenFile(u.path, os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	_, err = file.WriteAt(out, offset/Piece*sealedPieceSize)
	return errors.Join(err, file.Close())
}

// pieceIndex returns the additional data for the piece at a plaintext offset.
func pieceIndex(offset int64) []byte { return binary.BigEndian.AppendUint64(nil, uint64(offset/Piece)) }

// checkRoom checks that the disk has space for the rest of the upload and for the message that
// it will become. For the first piece it also creates the directory and applies MaxUser.
func (u *Upload) checkRoom(offset int64) error {
	f := u.folder
	if offset == 0 {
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
	err := f.disk.Ask(2*u.Size - offset)
	if errors.Is(err, syscall.ENOSPC) {
		err = noRoom("the disk has no space for this file twice")
	}
	return err
}

// Remove deletes the stored part of the upload, if any.
func (u *Upload) Remove() error {
	u.folder.mu.Lock()
	defer u.folder.mu.Unlock()
	if err := os.Remove(u.path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// Open returns a reader for the plaintext of a complete upload. At a damaged piece, reading
// fails and the upload is truncated before that piece, so that the client can resume there.
func (u *Upload) Open() (io.ReadCloser, error) {
	if n := u.Have(); n < u.Size {
		return nil, u.wrongOffset(n)
	}
	file, err := os.Open(u.path)
	if err != nil {
		return nil, err
	}
	return &reader{u: u, file: file, buf: make([]byte, sealedPieceSize), plain: make([]byte, 0, Piece)}, nil
}

// A reader decrypts an upload piece by piece.
type reader struct {
	u     *Upload
	file  *os.File
	at    int64  // plaintext offset of the next piece
	buf   []byte // buffer for an encrypted piece
	plain []byte // buffer for its plaintext
	rest  []byte // unread part of the current piece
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
	in, place := r.buf[:min(Piece, r.u.Size-r.at)+overhead], r.at/Piece*sealedPieceSize
	_, err := r.file.ReadAt(in, place)
	if err == nil {
		r.rest, err = r.decrypt(in)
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

// decrypt tries every cipher suite, because an upload may outlast an update or a move to
// another machine.
func (r *reader) decrypt(piece []byte) (plain []byte, err error) {
	for _, s := range []identity.Suite{r.u.suite, identity.AESGCM, identity.ChaCha20Poly1305} {
		if plain, err = s.Cipher(r.u.key).AppendOpen(r.plain, piece, pieceIndex(r.at)); err == nil {
			break
		}
	}
	return plain, err
}

func (r *reader) Close() error { return r.file.Close() }
