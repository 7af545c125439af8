package nettime

import (
	"errors"
	"slices"
	"time"

	"outrider/mesh/identity"
)

const (
	maxEchoes  = 64   // in one note
	maxPayload = 2048 // leaves room for the fields of later releases
	// maxUnixMS is in the year 2109. It keeps differences within a time.Duration.
	maxUnixMS = 1 << 42
)

var errMalformed = errors.New("nettime: malformed note")

// A noteID is the start of the ID of a note's bundle. Nobody can know it before the note is made.
type noteID [8]byte

// A note states the time at its signer.
type note struct {
	UnixMS uint64  `cbor:"1,keyasint"`
	Source source  `cbor:"2,keyasint"`
	Origin *origin `cbor:"3,keyasint,omitempty"` // the node with that source, if the signer relays it
	AgeMin uint32  `cbor:"4,keyasint,omitempty"` // minutes since the source was read
	Asks   bool    `cbor:"5,keyasint,omitempty"` // the note is a question
	Echoes []echo  `cbor:"6,keyasint,omitempty"`
}

// An echo proves that a note was signed after an earlier one was made.
type echo struct {
	_    struct{} `cbor:",toarray"`
	ID   noteID
	AgeS uint16 // of the earlier note when this one was signed
}

func (n note) echoes(id noteID) bool {
	return slices.ContainsFunc(n.Echoes, func(e echo) bool { return e.ID == id })
}

// noteOf returns the note that states a reading at the elapsed time now.
func noteOf(r reading, now time.Duration) note {
	n := note{UnixMS: uint64(min(max(0, r.zero.Add(now).UnixMilli()), maxUnixMS)), Source: r.source, AgeMin: uint32((now - r.taken) / time.Minute)}
	if !r.local {
		n.Origin = &r.origin
		n.AgeMin++ // a copy is always older than its original
	}
	return n
}

// reading returns what a note states, if it was signed at the given elapsed time.
func (n note) reading(signer identity.NodeID, signed time.Duration) reading {
	r := reading{
		source: n.Source, origin: originOf(signer), signer: signer,
		zero:  time.UnixMilli(int64(n.UnixMS)).Add(-signed),
		taken: signed - min(time.Duration(n.AgeMin), maxLead/time.Minute)*time.Minute,
	}
	if n.Origin != nil {
		r.origin, r.relayed = *n.Origin, true
	}
	return r
}

func parseNote(body []byte) (n note, err error) {
	if identity.UnmarshalOpen(body, &n) != nil || len(n.Echoes) > maxEchoes || n.UnixMS > maxUnixMS {
		return note{}, errMalformed
	}
	if int(n.Source) >= len(sources) { // of a later release
		n.Source = sourceNone
	}
	return n, nil
}

// A scope says how far a note travels.
type scope uint8

const (
	scopeUnit scope = iota // through the mesh
	scopeCore              // also through the core
	scopes
)

// An address is a scope, and the network secret that encrypts its notes.
type address struct {
	scope  scope
	secret identity.NetworkSecret
}

func (a address) tag() identity.Tag {
	sum := identity.MAC(a.secret.TagKey(), identity.LabelTimeTag, []byte{byte(a.scope)})
	return identity.Tag(sum[:])
}

func (a address) key() [32]byte {
	return identity.Derive(a.secret.ControlKey(), identity.LabelTimeSeal)
}

func (a address) seal(key identity.PrivateKey, n note) ([]byte, error) {
	body, err := identity.Marshal(n)
	if err != nil {
		return nil, err
	}
	tag, signer := a.tag(), key.Public()
	signature := key.Sign(identity.DomainTime, slices.Concat(tag[:], body))
	return identity.Seal(a.key(), slices.Concat(signer[:], signature[:], body), tag[:]), nil
}

// open decrypts a note and checks its signature. The caller checks that the signer is a member.
func (a address) open(payload []byte) (signer identity.NodeID, n note, err error) {
	const head = len(signer) + identity.SignatureSize
	if len(payload) > maxPayload {
		return signer, n, errMalformed
	}
	tag := a.tag()
	plain, err := identity.Open(a.key(), payload, tag[:])
	if err != nil || len(plain) < head {
		return signer, n, errMalformed
	}
	signer = identity.NodeID(plain)
	if !signer.PublicKey().Verify(identity.DomainTime, slices.Concat(tag[:], plain[head:]), plain[len(signer):head]) {
		return signer, n, identity.ErrSignature
	}
	n, err = parseNote(plain[head:])
	return signer, n, err
}
