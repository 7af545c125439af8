package audit

import (
	"bytes"
	"compress/flate"
	"crypto/rand"
	"encoding/json"
	"errors"
	"io"

	"outrider/mesh/identity"
	"outrider/node/internal/base/nodekey"
	"outrider/node/warden"
)

// Limits of the formats.
const (
	maxContent = 256 << 10 // bytes of a segment, unpacked
	maxStreams = 256
	maxAdmins  = 64
)

var errMalformed = errors.New("audit: malformed, or not for this node")

// signed is a segment or a message under a node's signature.
type signed struct {
	_         struct{} `cbor:",toarray"`
	Body      []byte
	Node      [32]byte
	Signature []byte
}

func sign(key identity.PrivateKey, d identity.Domain, v any) ([]byte, error) {
	body, err := identity.Marshal(v)
	if err != nil {
		return nil, err
	}
	sig := key.Sign(d, body)
	return identity.Marshal(signed{Body: body, Node: key.Public().NodeID(), Signature: sig[:]})
}

func verify(raw []byte, d identity.Domain, into any) (identity.NodeID, error) {
	var s signed
	if identity.Unmarshal(raw, &s) != nil || !identity.NodeID(s.Node).PublicKey().Verify(d, s.Body, s.Signature) {
		return identity.NodeID{}, errMalformed
	}
	return s.Node, identity.UnmarshalOpen(s.Body, into)
}

// A segment is a numbered part of one node's log. Its origin signs it, so others can
// pass it on and cannot change it.
type segment struct {
	Series uint64 `cbor:"1,keyasint"` // random
	Index  uint32 `cbor:"2,keyasint"`
	Packed []byte `cbor:"3,keyasint"` // content
}

type content struct {
	Entries  []entry  `json:"e,omitempty"`
	Policies [][]byte `json:"p,omitempty"`
}

type entry struct {
	warden.Entry
	End int64 `json:"n"` // in its origin's file
}

func (c content) pack() []byte {
	var out bytes.Buffer
	w, _ := flate.NewWriter(&out, flate.BestCompression) // the level is valid, and memory does not fail
	_ = json.NewEncoder(w).Encode(c)
	_ = w.Close()
	return out.Bytes()
}

func unpack(packed []byte) (c content, err error) {
	err = json.NewDecoder(io.LimitReader(flate.NewReader(bytes.NewReader(packed)), maxContent)).Decode(&c)
	return c, err
}

// A vector tells for each stream how many segments a node has without a gap.
type vector map[uint64]uint32

func (v vector) exceeds(other vector) bool {
	for stream, n := range v {
		if n > other[stream] {
			return true
		}
	}
	return false
}

type message struct {
	Have     vector   `cbor:"1,keyasint,omitempty"`
	Segments [][]byte `cbor:"2,keyasint,omitempty"`
	Ask      []byte   `cbor:"3,keyasint,omitempty"` // the node that is to send what Have lacks
}

type envelope struct {
	_      struct{} `cbor:",toarray"`
	Keys   [][]byte
	Sealed []byte
}

func tagOf(s identity.NetworkSecret) identity.Tag {
	sum := identity.MAC(s.TagKey(), identity.LabelAuditTag)
	return identity.Tag(sum[:8])
}

// info mixes in the network secret, so that breaking X25519 does not help an outsider.
func info(s identity.NetworkSecret) []byte {
	key := identity.Derive(s.ControlKey(), identity.LabelAuditSeal)
	return key[:]
}

func seal(from identity.PrivateKey, s identity.NetworkSecret, to []identity.NodeID, m message) ([]byte, error) {
	raw, err := sign(from, identity.DomainAuditMessage, m)
	if err != nil {
		return nil, err
	}
	var key [32]byte
	rand.Read(key[:])
	e := envelope{Sealed: identity.Seal(key, raw, identity.LabelAuditSeal.Prefix())}
	for _, node := range to {
		wrapped, err := nodekey.Encrypt(node, info(s), key[:])
		if err != nil {
			return nil, err
		}
		e.Keys = append(e.Keys, wrapped)
	}
	return identity.Marshal(e)
}

func open(own identity.PrivateKey, s identity.NetworkSecret, payload []byte) (from identity.NodeID, m message, err error) {
	var e envelope
	if identity.Unmarshal(payload, &e) != nil || len(e.Keys) > maxAdmins {
		return from, m, errMalformed
	}
	for _, wrapped := range e.Keys {
		key, err := nodekey.Decrypt(own, info(s), wrapped)
		if err != nil || len(key) != 32 {
			continue
		}
		raw, err := identity.Open([32]byte(key), e.Sealed, identity.LabelAuditSeal.Prefix())
		if err == nil {
			from, err = verify(raw, identity.DomainAuditMessage, &m)
		}
		return from, m, err
	}
	return from, m, errMalformed
}
