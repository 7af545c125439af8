package content

import (
	"math"

	"outrider/mesh/blob"
	"outrider/mesh/identity"
)

// Changes says that the leaves of a File have only what differs from an earlier one.
// FOLDERS.md has the format.
type Changes struct {
	Base  uint64    // when the same device sent the earlier one to the same conversation
	Size  uint64    // of the whole, bytes
	Whole blob.Root // of the whole as its sender keeps it, which a later sealing may bring
}

type wireChanges struct {
	_     struct{} `cbor:",toarray"`
	Base  uint64
	Size  uint64
	Whole []byte
}

func (w *wireChanges) parse() (*Changes, error) {
	if w == nil || len(w.Whole) != blob.HashSize || blob.Root(w.Whole) == (blob.Root{}) || w.Size > math.MaxInt64 {
		return nil, malformed("file: changes")
	}
	return &Changes{Base: w.Base, Size: w.Size, Whole: blob.Root(w.Whole)}, nil
}

// Whole is the body of TypeWhole: a reader cannot use the changes in a message, and
// asks for the whole file.
type Whole struct {
	Device identity.DeviceID // that sent the message
	Sent   uint64
}

type wireWhole struct {
	Device []byte `cbor:"1,keyasint"`
	Sent   uint64 `cbor:"2,keyasint"`
}

// Encode makes the body.
func (w Whole) Encode() ([]byte, error) { return identity.Marshal(wireWhole{w.Device[:], w.Sent}) }

// ParseWhole reads the body of TypeWhole.
func ParseWhole(body []byte) (Whole, error) {
	var w wireWhole
	if identity.UnmarshalOpen(body, &w) != nil || len(w.Device) != len(identity.DeviceID{}) {
		return Whole{}, malformed("request for a whole file")
	}
	return Whole{identity.DeviceID(w.Device), w.Sent}, nil
}
