package content

import (
	"math"

	"outrider/mesh/blob"
	"outrider/mesh/identity"
)

// Changes marks a File as a delta: its blob holds only the differences from an earlier file.
// FOLDERS.md has the format.
type Changes struct {
	Base  uint64    // timestamp of the earlier file's message, from the same device in the same conversation
	Size  uint64    // bytes of the complete file
	Whole blob.Root // root of the sender's complete file, which a later message may deliver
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

// Whole is the body of TypeWhole: a request for the complete file, from a reader that cannot
// apply the delta in a message.
type Whole struct {
	Device identity.DeviceID // the sender of that message
	Sent   uint64            // that message's timestamp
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
