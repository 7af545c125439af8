package content

import (
	"fmt"
	"slices"
	"unicode/utf8"

	"outrider/mesh/blob"
	"outrider/mesh/envelope/fileseal"
	"outrider/mesh/envelope/internal/format"
	"outrider/mesh/identity"
)

// A File is the body of TypeFile: the name, key and address of an encrypted attachment, whose
// contents travel separately as a blob.
type File struct {
	Name string // as the sender wrote it; see SafeName
	Type string // media type, as claimed by the sender
	Seal fileseal.Seal

	Changes *Changes `json:",omitempty"` // set if the blob is a delta, not the file itself
	Preview string   `json:",omitempty"` // a JPEG of at most MaxPreview bytes; not validated

	// Original is the root of the blob's ChaCha20-Poly1305 version, if the file was converted to AES.
	Original blob.Root `json:",omitzero"`

	Screenshot bool `json:",omitempty"` // as claimed by the sender

	// PurgeSalt is random and not zero if other messages may have the same blob and key. It gives
	// this message's blob bundle a purge key that their readers cannot derive.
	PurgeSalt [16]byte `json:",omitzero"`
	// Filed says that the file belongs to a list, from which clients download on demand.
	Filed bool `json:",omitempty"`

	// Reduced marks a small copy of a picture. The picture itself is the next file of its sender.
	Reduced bool `json:",omitempty"`
	// OnRequest says that the sender keeps the file off radios until a reader reports WaitRequested.
	OnRequest bool `json:",omitempty"`
}

const (
	maxMediaType = 127 // bytes

	// Bits of wireFile.Packed. A reader rejects a file with a bit that it does not know.
	packZstd    = 1  // the file is compressed as one zstd frame
	packChanges = 8  // the blob is a delta
	packChaCha  = 16 // the blob is encrypted with ChaCha20-Poly1305
)

// These content kinds are not message types and have no body. They are capability flags that
// tell a sender which files a device accepts.
const (
	KindChaCha    format.Type = 50 // identity.Suites.ChaCha
	KindFastAES   format.Type = 51 // identity.Suites.FastAES
	KindManySaved format.Type = 52 // accepts more saved items from one author than release 2 does
	KindPurgeSalt format.Type = 53 // supports File.PurgeSalt
	KindOnRequest format.Type = 54 // can request a file that has File.OnRequest
)

// withFileKinds returns the set of kinds, plus the file capabilities of this machine.
func withFileKinds(kinds ...uint64) identity.Kinds {
	local := identity.LocalSuites()
	if local.ChaCha {
		kinds = append(kinds, uint64(KindChaCha))
	}
	if local.FastAES {
		kinds = append(kinds, uint64(KindFastAES))
	}
	return identity.KindsOf(append(kinds, uint64(KindManySaved), uint64(KindPurgeSalt), uint64(KindOnRequest))...)
}

// SafeName returns a name under which the file can safely be stored.
func (f File) SafeName() string { return SafeName(f.Name) }

// Shared reports whether other messages may have the same blob and key.
func (f File) Shared() bool { return f.PurgeSalt != [16]byte{} }

// Size returns the size of the complete file in bytes, even if only a delta is sent.
func (f File) Size() uint64 {
	if f.Changes != nil {
		return f.Changes.Size
	}
	return f.Seal.Size
}

type wireFile struct {
	Name   string `cbor:"1,keyasint"`
	Type   string `cbor:"2,keyasint,omitempty"`
	Size   uint64 `cbor:"3,keyasint"`
	Root   []byte `cbor:"4,keyasint"`
	Length uint64 `cbor:"5,keyasint"`
	Key    []byte `cbor:"6,keyasint"`
	Stream uint64 `cbor:"7,keyasint,omitempty"` // absent: Size
	Packed uint64 `cbor:"8,keyasint,omitempty"` // 1: zstd

	Changes  *wireChanges `cbor:"9,keyasint,omitempty"`
	Original []byte       `cbor:"10,keyasint,omitempty"`
	Preview  []byte       `cbor:"20,keyasint,omitempty"`

	Screenshot bool   `cbor:"21,keyasint,omitempty"`
	PurgeSalt  []byte `cbor:"11,keyasint,omitempty"`
	Filed      bool   `cbor:"22,keyasint,omitempty"`
	Reduced    bool   `cbor:"23,keyasint,omitempty"`
	OnRequest  bool   `cbor:"24,keyasint,omitempty"`
}

// Encode makes the body.
func (f File) Encode() ([]byte, error) {
	if len(f.Name) > maxFileName || len(f.Type) > maxMediaType || !utf8.ValidString(f.Name) || !utf8.ValidString(f.Type) {
		return nil, fmt.Errorf("envelope: encode file: name of %d bytes, type of %d: %w", len(f.Name), len(f.Type), format.ErrTooLarge)
	}
	if err := f.Seal.Check(); err != nil {
		return nil, err
	}
	w := wireFile{
		Name: f.Name, Type: f.Type, Size: f.Seal.Size, Root: slices.Clone(f.Seal.Blob.Root[:]), Length: f.Seal.Blob.Length,
		Key: slices.Clone(f.Seal.Key[:]), Preview: []byte(f.Preview), Screenshot: f.Screenshot, Filed: f.Filed,
		Reduced: f.Reduced, OnRequest: f.OnRequest,
	}
	if f.Shared() {
		w.PurgeSalt = f.PurgeSalt[:]
	}
	if f.Seal.Packed {
		w.Stream, w.Packed = f.Seal.Stream, packZstd
	}
	if c := f.Changes; c != nil {
		w.Packed, w.Changes = w.Packed|packChanges, &wireChanges{Base: c.Base, Size: c.Size, Whole: c.Whole[:]}
	}
	if f.Seal.Suite == identity.ChaCha20Poly1305 {
		w.Packed |= packChaCha
	}
	if !f.Original.IsZero() {
		w.Original = f.Original[:]
	}
	return identity.Marshal(w)
}

// ParseFile reads the body of TypeFile.
func ParseFile(body []byte) (File, error) {
	var w wireFile
	if identity.UnmarshalOpen(body, &w) != nil || len(w.Name) > maxFileName || len(w.Type) > maxMediaType ||
		len(w.Root) != blob.HashSize || len(w.Key) != 32 || len(w.Original) != 0 && len(w.Original) != blob.HashSize ||
		len(w.PurgeSalt) != 0 && len(w.PurgeSalt) != len(File{}.PurgeSalt) {
		return File{}, malformed("file")
	}
	if w.Packed&^(packZstd|packChanges|packChaCha) != 0 {
		return File{}, fmt.Errorf("envelope: file packed by method %d: %w", w.Packed, format.ErrUnsupported)
	}
	f := File{Name: w.Name, Type: w.Type, Preview: previewOf(w.Preview), Screenshot: w.Screenshot, Filed: w.Filed, Seal: fileseal.Seal{
		Blob: blob.Descriptor{Root: blob.Root(w.Root), Length: w.Length},
		Key:  fileseal.Key(w.Key), Size: w.Size, Stream: w.Stream, Packed: w.Packed&packZstd != 0,
	}}
	f.Reduced, f.OnRequest = w.Reduced, w.OnRequest
	copy(f.Original[:], w.Original)
	copy(f.PurgeSalt[:], w.PurgeSalt)
	if w.Packed&packChaCha != 0 {
		f.Seal.Suite = identity.ChaCha20Poly1305
	}
	if w.Packed&packChanges != 0 {
		var err error
		if f.Changes, err = w.Changes.parse(); err != nil {
			return File{}, err
		}
	}
	if !f.Seal.Packed {
		if w.Stream != 0 {
			return File{}, malformed("file: stream without packing")
		}
		f.Seal.Stream = w.Size
	}
	return f, f.Seal.Check()
}
