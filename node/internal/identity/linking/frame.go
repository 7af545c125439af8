package linking

import (
	"bytes"
	"compress/flate"
	"errors"
	"io"

	"outrider/mesh/identity"
)

// The kinds of request. A reply has the kind of its request plus one. See PROTOCOL.md.
const (
	kindHello  = 2
	kindRedeem = 4
	kindCall   = 6
)

// The operations of kindCall.
const (
	opRegister = iota + 1
	opTexts
	opTextsAndFiles
	opChunk
	opDone
)

// Why a request is refused.
const (
	refusedCode = iota + 1
	refusedPassword
	refusedBusy
)

const (
	minPiece  = 400
	maxPiece  = 8000    // of a result in one frame
	maxResult = 1 << 20 // also after decompression
)

// A message is the content of any frame.
type message struct {
	Seq     uint32 `cbor:"1,keyasint,omitempty"`
	Op      uint8  `cbor:"2,keyasint,omitempty"`
	Chunk   uint32 `cbor:"3,keyasint,omitempty"`
	Offset  uint32 `cbor:"4,keyasint,omitempty"`
	Size    uint32 `cbor:"5,keyasint,omitempty"` // of the piece that is asked for; in a reply, of the result
	Data    []byte `cbor:"6,keyasint,omitempty"`
	Key     []byte `cbor:"7,keyasint,omitempty"`
	Refused uint8  `cbor:"8,keyasint,omitempty"`
	Grant   *grant `cbor:"9,keyasint,omitempty"`
	OnlyAES bool   `cbor:"10,keyasint,omitempty"` // in a call: the new device is in FIPS mode
	Share   []byte `cbor:"11,keyasint,omitempty"` // of SPAKE2
	Proof   []byte `cbor:"12,keyasint,omitempty"` // that the sender knows the password; in a visit's hello, the node's signature
	User    []byte `cbor:"13,keyasint,omitempty"` // who visits; Key is then the seed of their device
}

// withPassword adds a password to m, padded so that its length stays hidden.
func withPassword(m message, password []byte) message {
	m.Data = make([]byte, (len(password)/64+1)*64)
	m.Size = uint32(copy(m.Data, password))
	return m
}

func seal(key [32]byte, kind byte, m message) []byte {
	plain, _ := identity.Marshal(m) // it has only numbers and bytes
	defer clear(plain)
	return identity.AppendSeal([]byte{kind}, key, plain, []byte{kind})
}

func open(key [32]byte, kind byte, frame []byte) (m message, ok bool) {
	if len(frame) == 0 || frame[0] != kind {
		return m, false
	}
	plain, err := identity.Open(key, frame[1:], frame[:1])
	ok = err == nil && identity.UnmarshalOpen(plain, &m) == nil
	return m, ok
}

// sessionKey derives the key of one attempt from its HPKE context.
func sessionKey(hpke interface {
	Export(string, int) ([]byte, error)
}) (key [32]byte, err error) {
	b, err := hpke.Export("session", len(key))
	copy(key[:], b)
	return key, err
}

func compress(plain []byte) []byte {
	var b bytes.Buffer
	w, _ := flate.NewWriter(&b, flate.DefaultCompression)
	_, _ = w.Write(plain) // to memory
	_ = w.Close()
	return b.Bytes()
}

var errMalformed = errors.New("linking: the other node's reply is malformed")

func decompress(packed []byte) ([]byte, error) {
	plain, err := io.ReadAll(io.LimitReader(flate.NewReader(bytes.NewReader(packed)), maxResult+1))
	if err != nil || len(plain) > maxResult {
		return nil, errMalformed
	}
	return plain, nil
}
