// Package backup writes and reads an encrypted backup of a directory as one file,
// whatever the directory holds. Write makes a backup that survives damage, and a Scanner
// reads all of one that can be authenticated. BACKUP.md has the formats.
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

// Errors of a backup.
var (
	// ErrNoBackup means that a file does not begin as a backup does.
	ErrNoBackup = errors.New("this is not an Outrider backup")
	// ErrLater means that a later version of the program wrote the file.
	ErrLater = errors.New("a later version wrote this backup: restore it with that version")
	// ErrPassword means that the password does not open the backup.
	ErrPassword = errors.New("the password does not open this backup")
	// ErrCut means that the end of the file is missing.
	ErrCut = errors.New("the backup is not complete: its end is missing")
	// ErrDamaged means that the file is not what was written.
	ErrDamaged = errors.New("the backup is damaged")
)

const (
	magic          = "outrider-backup"
	version        = 1 // of releases 2 and 3
	stripedVersion = 2

	chunkSize = 64 << 10 // plaintext of a sealed chunk
	lastChunk = 1 << 31  // set in the length of the last one
	maxLock   = 1 << 10
	maxHead   = 16 << 10
	maxName   = 4096
	maxNames  = 64 << 20 // bytes of all names together
	// MaxFiles is the most entries a backup can have.
	MaxFiles = 4 << 20
	// window is what zstd may ask a reader to remember.
	window = 1 << 20
)

// lockAAD says what the password protects.
var lockAAD = []byte("outrider/v1/backup")

// Info is what a backup says of itself to who has the password.
type Info struct {
	Network string    `json:"network,omitempty"` // name
	Node    string    `json:"node"`              // identifier
	Taken   time.Time `json:"taken"`
	Program string    `json:"program"`
	Files   int       `json:"files"`
	Bytes   int64     `json:"bytes"`
}

// An Entry is one file or folder. Folders come before what is in them.
type Entry struct {
	Name string // relative, with slashes
	Dir  bool
	Mode fs.FileMode // permissions
	Size int64
}

// The kinds of heads.
const (
	kindInfo   = 1
	kindDir    = 2
	kindFile   = 3
	kindEnd    = 4
	kindListed = 5 // names a file whose content is elsewhere in the backup
	kindGone   = 6 // a listed file was deleted before it could be read
)

// head stands before everything in the stream. Unknown keys are skipped.
type head struct {
	Kind    uint8  `cbor:"1,keyasint"`
	Name    string `cbor:"2,keyasint,omitempty"`
	Mode    uint32 `cbor:"3,keyasint,omitempty"`
	Size    int64  `cbor:"4,keyasint,omitempty"` // of the content that follows; of an info or the end: of all files
	Files   int    `cbor:"5,keyasint,omitempty"`
	Network string `cbor:"6,keyasint,omitempty"`
	Node    string `cbor:"7,keyasint,omitempty"`
	Taken   int64  `cbor:"8,keyasint,omitempty"` // ms since 1970
	Program string `cbor:"9,keyasint,omitempty"`

	// Only in format 2.
	Offset     int64 `cbor:"10,keyasint,omitempty"` // of the piece within its file
	Packed     int   `cbor:"11,keyasint,omitempty"` // bytes of the compressed piece that follows
	Essential  bool  `cbor:"12,keyasint,omitempty"` // the entry is written twice
	Essentials int   `cbor:"13,keyasint,omitempty"` // of an info: how many entries are
}

func (i Info) head() head {
	return head{Kind: kindInfo, Network: i.Network, Node: i.Node, Taken: i.Taken.UnixMilli(), Program: i.Program, Files: i.Files, Size: i.Bytes}
}

func (h head) info() Info {
	return Info{Network: h.Network, Node: h.Node, Taken: time.UnixMilli(h.Taken), Program: h.Program, Files: h.Files, Bytes: h.Size}
}

func (h head) entry() Entry {
	return Entry{Name: h.Name, Dir: h.Kind == kindDir, Mode: fs.FileMode(h.Mode).Perm(), Size: h.Size}
}

func (h head) encode() ([]byte, error) {
	b, err := identity.Marshal(h)
	if err == nil && len(b) > maxHead {
		err = fmt.Errorf("%d bytes", len(b))
	}
	if err != nil {
		return nil, fmt.Errorf("backup: entry %s: %w", h.Name, err)
	}
	return append(binary.BigEndian.AppendUint32(nil, uint32(len(b))), b...), nil
}

// checkName refuses names that would leave the folder.
func checkName(name string) error {
	if name == "" || len(name) > maxName || name == "." || path.Clean(name) != name || !fs.ValidPath(name) || strings.ContainsAny(name, "\x00\\") {
		return fmt.Errorf("backup: the name %.80q cannot be in a backup: %w", name, ErrDamaged)
	}
	return nil
}

// seal is the cipher of one backup. Its key is used for nothing else, so that
// the number of a chunk can be the nonce.
func seal(key []byte) (cipher.AEAD, error) {
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, fmt.Errorf("backup: %w", err)
	}
	return cipher.NewGCM(block)
}

func nonce(chunk uint64) []byte {
	return binary.BigEndian.AppendUint64(make([]byte, 4, 12), chunk)
}

// newKey returns the cipher of a new backup, and its key under the password.
func newKey(ctx context.Context, password []byte, cost kdf.Params) (aead cipher.AEAD, locked []byte, err error) {
	key := make([]byte, 32)
	rand.Read(key) // never fails: crypto/rand
	defer clear(key)
	locked, err = kdf.Lock(ctx, password, key, lockAAD, cost)
	if err != nil {
		return nil, nil, fmt.Errorf("backup: %w", err)
	}
	aead, err = seal(key)
	return aead, locked, err
}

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
