// Package backup writes and reads an encrypted single-file backup of a directory, whatever the
// directory holds. Start with Write, which adds redundancy so that the backup survives damage,
// and Scan, which recovers everything in a backup that can be authenticated. BACKUP.md
// specifies the formats.
package backup

import (
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"strings"
	"time"

	"outrider/mesh/identity"
	"outrider/mesh/identity/kdf"
)

// Errors from reading a backup.
var (
	// ErrNoBackup means that the file does not have a backup's header.
	ErrNoBackup = errors.New("this is not an Outrider backup")
	// ErrLater means that a later version of the program wrote the file.
	ErrLater = errors.New("a later version wrote this backup: restore it with that version")
	// ErrPassword means that the password does not open the backup.
	ErrPassword = errors.New("the password does not open this backup")
	// ErrCut means that the end of the file is missing.
	ErrCut = errors.New("the backup is not complete: its end is missing")
	// ErrDamaged means that the file is corrupt or was modified.
	ErrDamaged = errors.New("the backup is damaged")
)

const (
	magic          = "outrider-backup"
	version        = 1 // format 1: one encrypted stream, as releases 2 and 3 wrote
	stripedVersion = 2 // format 2: with parity, so that damage can be repaired

	chunkSize    = 64 << 10 // bytes of plaintext in an encrypted chunk
	lastChunk    = 1 << 31  // flag in the length field of the last chunk
	maxLockedKey = 1 << 10  // bytes of the password-encrypted key
	maxHead      = 16 << 10 // bytes of an encoded recordHeader
	maxName      = 4096     // bytes of an entry's name
	maxNames     = 64 << 20 // bytes of all names together
	// MaxFiles is the most entries a backup can have.
	MaxFiles = 4 << 20
	// zstdWindow is the compression window in bytes, which bounds a reader's memory.
	zstdWindow = 1 << 20
)

// lockAAD is the associated data with which the backup's key is encrypted under the password.
var lockAAD = []byte("outrider/v1/backup")

// Info is a backup's metadata. It is encrypted like the content.
type Info struct {
	Network string    `json:"network,omitempty"` // name
	Node    string    `json:"node"`              // node ID
	Taken   time.Time `json:"taken"`
	Program string    `json:"program"` // version of the program that wrote the backup
	Files   int       `json:"files"`
	Bytes   int64     `json:"bytes"`
}

// An Entry is one file or folder. A folder precedes its contents.
type Entry struct {
	Name string // relative, with slashes
	Dir  bool
	Mode fs.FileMode // permissions
	Size int64
}

// Values of recordHeader.Kind.
const (
	kindInfo   = 1
	kindDir    = 2
	kindFile   = 3
	kindEnd    = 4
	kindListed = 5 // names a file whose content is elsewhere in the backup
	kindGone   = 6 // a listed file was deleted before it could be read
)

// A recordHeader precedes each item of the plaintext stream: the Info, a folder, a file or the
// end marker. Unknown keys are ignored.
type recordHeader struct {
	Kind    uint8  `cbor:"1,keyasint"`
	Name    string `cbor:"2,keyasint,omitempty"`
	Mode    uint32 `cbor:"3,keyasint,omitempty"`
	Size    int64  `cbor:"4,keyasint,omitempty"` // bytes of content that follow; for kindInfo and kindEnd, of all files
	Files   int    `cbor:"5,keyasint,omitempty"`
	Network string `cbor:"6,keyasint,omitempty"`
	Node    string `cbor:"7,keyasint,omitempty"`
	Taken   int64  `cbor:"8,keyasint,omitempty"` // ms since 1970
	Program string `cbor:"9,keyasint,omitempty"`

	// The following fields exist only in format 2, which stores files in compressed pieces.
	Offset     int64 `cbor:"10,keyasint,omitempty"` // of the piece within its file
	Packed     int   `cbor:"11,keyasint,omitempty"` // bytes of the compressed piece that follows
	Essential  bool  `cbor:"12,keyasint,omitempty"` // the entry is important, and so is written twice
	Essentials int   `cbor:"13,keyasint,omitempty"` // for kindInfo: the number of essential entries
}

func (i Info) header() recordHeader {
	return recordHeader{Kind: kindInfo, Network: i.Network, Node: i.Node, Taken: i.Taken.UnixMilli(), Program: i.Program, Files: i.Files, Size: i.Bytes}
}

func (h recordHeader) info() Info {
	return Info{Network: h.Network, Node: h.Node, Taken: time.UnixMilli(h.Taken), Program: h.Program, Files: h.Files, Bytes: h.Size}
}

func (h recordHeader) entry() Entry {
	return Entry{Name: h.Name, Dir: h.Kind == kindDir, Mode: fs.FileMode(h.Mode).Perm(), Size: h.Size}
}

func (h recordHeader) encode() ([]byte, error) {
	b, err := identity.Marshal(h)
	if err == nil && len(b) > maxHead {
		err = fmt.Errorf("%d bytes", len(b))
	}
	if err != nil {
		return nil, fmt.Errorf("backup: entry %s: %w", h.Name, err)
	}
	return append(binary.BigEndian.AppendUint32(nil, uint32(len(b))), b...), nil
}

// checkName rejects names that are not clean relative paths inside the backed-up folder.
func checkName(name string) error {
	if name == "" || len(name) > maxName || name == "." || path.Clean(name) != name || !fs.ValidPath(name) || strings.ContainsAny(name, "\x00\\") {
		return fmt.Errorf("backup: the name %.80q cannot be in a backup: %w", name, ErrDamaged)
	}
	return nil
}

// newCipher returns the AES-GCM cipher of one backup. The key is used for nothing else, so a
// chunk's number can serve as the chunk's nonce.
func newCipher(key []byte) (cipher.AEAD, error) {
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, fmt.Errorf("backup: %w", err)
	}
	return cipher.NewGCM(block)
}

func nonce(chunk uint64) []byte {
	return binary.BigEndian.AppendUint64(make([]byte, 4, 12), chunk)
}

// newKey generates the key of a new backup. It returns the cipher, and the key encrypted under
// the password.
func newKey(ctx context.Context, password []byte, cost kdf.Params) (aead cipher.AEAD, locked []byte, err error) {
	key := make([]byte, 32)
	rand.Read(key) // never fails: crypto/rand
	defer clear(key)
	locked, err = kdf.Lock(ctx, password, key, lockAAD, cost)
	if err != nil {
		return nil, nil, fmt.Errorf("backup: %w", err)
	}
	aead, err = newCipher(key)
	return aead, locked, err
}

// openKey decrypts a backup's key, which newKey encrypted under the password.
func openKey(ctx context.Context, password, locked []byte) ([]byte, error) {
	key, err := kdf.Unlock(ctx, password, locked, lockAAD)
	switch {
	case errors.Is(err, kdf.ErrPassword):
		return nil, ErrPassword
	case err != nil:
		return nil, fmt.Errorf("backup: %w: %w", ErrDamaged, err)
	case len(key) != 32:
		return nil, fmt.Errorf("backup: key of %d bytes: %w", len(key), ErrDamaged)
	}
	return key, nil
}
