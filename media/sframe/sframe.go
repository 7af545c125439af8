package sframe

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha512"
	"encoding/binary"
	"errors"
	"fmt"
)

// Fixed by RFC 9605 for AES_256_GCM_SHA512_128 (sections 4.4.2 and 4.5).
const (
	Suite     = 0x0005
	keySize   = 32
	nonceSize = 12
	tagSize   = 16

	// MaxOverhead is the most bytes that encryption adds to a frame.
	MaxOverhead = MaxHeader + tagSize
)

// Limits of this implementation.
const (
	Window    = 128     // size of the replay window, in counters
	MaxJump   = 1 << 16 // largest accepted jump of a counter
	MaxFrames = 1 << 32 // frames encrypted with one key
	MaxKeys   = 16      // keys an Opener holds
	MaxFrame  = 1 << 20 // bytes of one frame
	minBase   = 16      // minimum bytes of a base key
)

// Errors that callers can test for.
var (
	// ErrUnknownKey means that the Opener has no key with the frame's KID.
	ErrUnknownKey = errors.New("sframe: unknown key")
	// ErrReplay means that the frame was opened before, or is older than the replay window.
	ErrReplay = errors.New("sframe: replayed frame")
	// ErrJump means that the counter jumps by more than MaxJump.
	ErrJump = errors.New("sframe: counter leaps")
	// ErrForged means that the frame was encrypted with another key, or was modified.
	ErrForged = errors.New("sframe: frame does not authenticate")
	// ErrSpent means that the key has encrypted MaxFrames frames.
	ErrSpent = errors.New("sframe: key is spent")
	// ErrKey means that a key cannot be used.
	ErrKey = errors.New("sframe: unusable key")
)

// derived holds the cipher and salt derived from a base key for one KID: RFC 9605, section 4.4.2.
type derived struct {
	aead cipher.AEAD
	salt [nonceSize]byte
}

func derive(base []byte, kid uint64) (derived, error) {
	var d derived
	if len(base) < minBase {
		return d, fmt.Errorf("sframe: derive: base key of %d bytes: %w", len(base), ErrKey)
	}
	secret, err := hkdf.Extract(sha512.New, base, nil)
	if err != nil {
		return d, fmt.Errorf("sframe: derive: %v: %w", err, ErrKey)
	}
	key, err := hkdf.Expand(sha512.New, secret, label("SFrame 1.0 Secret key ", kid), keySize)
	if err != nil {
		return d, fmt.Errorf("sframe: derive: %v: %w", err, ErrKey)
	}
	salt, err := hkdf.Expand(sha512.New, secret, label("SFrame 1.0 Secret salt ", kid), nonceSize)
	if err != nil {
		return d, fmt.Errorf("sframe: derive: %v: %w", err, ErrKey)
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return d, fmt.Errorf("sframe: derive: %v: %w", err, ErrKey)
	}
	d.salt = [nonceSize]byte(salt)
	d.aead, err = cipher.NewGCM(block)
	if err != nil {
		return d, fmt.Errorf("sframe: derive: %v: %w", err, ErrKey)
	}
	return d, nil
}

// label returns an HKDF info string: text followed by the KID and the suite.
func label(text string, kid uint64) string {
	b := binary.BigEndian.AppendUint64([]byte(text), kid)
	return string(binary.BigEndian.AppendUint16(b, Suite))
}

// nonce returns the salt XORed with the counter: RFC 9605, section 4.4.3.
func (d *derived) nonce(ctr uint64) []byte {
	n := d.salt
	tail := n[nonceSize-8:]
	binary.BigEndian.PutUint64(tail, binary.BigEndian.Uint64(tail)^ctr)
	return n[:]
}

// A Sealer encrypts the frames of one sender. It is not safe for concurrent use.
type Sealer struct {
	key  derived
	kid  uint64
	next uint64
}

// NewSealer returns a Sealer whose first frame has the counter 0. Use each base key with only one
// Sealer, because a repeated counter breaks the encryption.
func NewSealer(base []byte, kid uint64) (*Sealer, error) {
	d, err := derive(base, kid)
	return &Sealer{key: d, kid: kid}, err
}

// Seal appends the encrypted frame to dst. The metadata is authenticated, but is not included in
// the output.
func (s *Sealer) Seal(dst, frame, metadata []byte) ([]byte, error) {
	if s.next >= MaxFrames {
		return dst, ErrSpent
	}
	if len(frame) > MaxFrame {
		return dst, fmt.Errorf("sframe: seal %d bytes, at most %d: %w", len(frame), MaxFrame, ErrMalformed)
	}
	h := Header{s.kid, s.next}
	s.next++
	at := len(dst)
	dst = h.Append(dst)
	aad := append(dst[at:len(dst):len(dst)], metadata...)
	return s.key.aead.Seal(dst, s.key.nonce(h.CTR), frame, aad), nil
}

// An Opener decrypts the frames of several senders. It is not safe for concurrent use.
type Opener struct {
	keys map[uint64]*incoming
}

// incoming holds one sender's key and replay window.
type incoming struct {
	key    derived
	begun  bool
	newest uint64
	seen   [Window / 64]uint64 // bit i: newest-i was opened
}

// NewOpener returns an opener without keys.
func NewOpener() *Opener { return &Opener{keys: make(map[uint64]*incoming)} }

// Add stores a sender's base key, replacing any key with the same KID.
func (o *Opener) Add(kid uint64, base []byte) error {
	if _, again := o.keys[kid]; !again && len(o.keys) >= MaxKeys {
		return fmt.Errorf("sframe: %d keys are held: %w", len(o.keys), ErrKey)
	}
	d, err := derive(base, kid)
	if err != nil {
		return err
	}
	o.keys[kid] = &incoming{key: d}
	return nil
}

// Remove forgets a key.
func (o *Opener) Remove(kid uint64) { delete(o.keys, kid) }

// Open authenticates and decrypts a frame, and appends the plaintext to dst.
func (o *Opener) Open(dst, sealed, metadata []byte) ([]byte, error) {
	h, n, err := ParseHeader(sealed)
	if err != nil {
		return dst, err
	}
	if len(sealed)-n < tagSize || len(sealed) > MaxFrame+MaxOverhead {
		return dst, ErrMalformed
	}
	in := o.keys[h.KID]
	if in == nil {
		return dst, ErrUnknownKey
	}
	if err := in.check(h.CTR); err != nil {
		return dst, err
	}
	aad := append(sealed[:n:n], metadata...)
	out, err := in.key.aead.Open(dst, in.key.nonce(h.CTR), sealed[n:], aad)
	if err != nil {
		return dst, ErrForged
	}
	in.note(h.CTR)
	return out, nil
}

// check tests a counter against the replay window and MaxJump. It runs before decryption.
func (in *incoming) check(ctr uint64) error {
	switch {
	case !in.begun:
		return nil // a receiver that joins late may start at any counter
	case ctr > in.newest:
		if ctr-in.newest > MaxJump {
			return ErrJump
		}
		return nil
	case in.newest-ctr >= Window:
		return ErrReplay
	}
	if back := in.newest - ctr; in.seen[back/64]>>(back%64)&1 != 0 {
		return ErrReplay
	}
	return nil
}

// note records the counter of an authentic frame in the replay window.
func (in *incoming) note(ctr uint64) {
	if !in.begun || ctr > in.newest {
		in.shift(ctr - in.newest)
		in.begun, in.newest = true, ctr
	}
	back := in.newest - ctr
	in.seen[back/64] |= 1 << (back % 64)
}

// shift advances the replay window by n counters.
func (in *incoming) shift(n uint64) {
	for ; n >= 64; n -= 64 {
		copy(in.seen[1:], in.seen[:len(in.seen)-1])
		in.seen[0] = 0
		if in.seen == ([Window / 64]uint64{}) {
			return
		}
	}
	if n == 0 {
		return
	}
	for i := len(in.seen) - 1; i >= 0; i-- {
		in.seen[i] <<= n
		if i > 0 {
			in.seen[i] |= in.seen[i-1] >> (64 - n)
		}
	}
}
