// Package agree implements the key agreement between the two ends of a call. Nodes that relay its
// messages do not learn the keys. Start with [NewKey], [Commit] and [Key.Agree].
//
// Each end generates a P-256 key for one call. The caller sends a commitment to its public key, the
// callee answers with its own key, and only then does the caller reveal the key it committed to:
//
//	caller -> callee   invite   SHA-256(label || call || caller's key), 32 random bytes
//	caller <- callee   answer   callee's key, 32 random bytes
//	caller -> callee   reveal   caller's key
//
// From the shared secret and the random bytes, both ends derive the call secret. From that they
// derive a base key for each sender (see media/sframe) and a six-digit code that the two users read
// to each other. A man in the middle must choose its keys before it knows theirs, so the codes
// match only once in a million calls. Without the commitment it could try keys until the codes
// match. For the same reason, each end keeps the other's commitment and random bytes as they were
// when it answered or revealed its key, and ignores later ones.
//
// The random bytes travel only in encrypted messages. An attacker who records a call, and can one
// day compute the shared secret from the public keys, therefore still lacks an input. An end that
// runs an earlier release sends no random bytes, and then both ends omit them.
//
// Only the ends of a call import this package: the web app implements the same protocol in
// node/web/static/call/keys.mjs, and testdata/vectors.json is for both.
package agree

import (
	"crypto/ecdh"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"crypto/sha512"
	"crypto/subtle"
	"encoding/binary"
	"errors"
	"fmt"
)

// Sizes fixed by the protocol, in bytes.
const (
	CallSize   = 16
	KeySize    = 65 // an uncompressed point of P-256: SEC 1, section 2.3.3
	RandomSize = 32
	CommitSize = sha256.Size // a commitment to a public key
	secretSize = 32
	baseSize   = 32
)

// Domain separation labels. Each ends in a zero byte, so none is a prefix of another.
const (
	labelCommit = "outrider/v1/call-commit\x00"
	labelSecret = "outrider/v1/call-secret\x00"
	labelSender = "outrider/v1/call-sender\x00"
	labelCode   = "outrider/v1/call-code\x00"
)

// The sender numbers in a one-to-one call, for Secrets.Base.
const (
	Caller = 0
	Callee = 1
)

// codes is the number of possible verification codes.
const codes = 1_000_000

// Errors that callers can test for.
var (
	// ErrKey means that the bytes are not a valid public key.
	ErrKey = errors.New("agree: not a public key")
	// ErrCommitment means that the revealed key does not match the caller's commitment, which
	// indicates a man in the middle.
	ErrCommitment = errors.New("agree: the key is not the one that was announced")
)

// A Call is the ID of a call.
type Call [CallSize]byte

// A Key is one end's ephemeral key pair for one call.
type Key struct{ private *ecdh.PrivateKey }

// NewKey generates a key pair.
func NewKey() (Key, error) {
	k, err := ecdh.P256().GenerateKey(rand.Reader)
	if err != nil {
		return Key{}, fmt.Errorf("agree: make a key: %w", err)
	}
	return Key{k}, nil
}

// Public returns the public key, to be sent to the other end.
func (k Key) Public() []byte { return k.private.PublicKey().Bytes() }

// Commit returns the commitment to the caller's public key, which the caller sends first.
func Commit(call Call, callerKey []byte) [CommitSize]byte {
	return sha256.Sum256(append(append([]byte(labelCommit), call[:]...), callerKey...))
}

// CheckCommit returns ErrCommitment unless the revealed key matches the commitment.
func CheckCommit(call Call, commit [CommitSize]byte, callerKey []byte) error {
	want := Commit(call, callerKey)
	if subtle.ConstantTimeCompare(want[:], commit[:]) != 1 {
		return ErrCommitment
	}
	return nil
}

// Secrets are the result of the agreement, the same at both ends.
type Secrets struct {
	base [2][baseSize]byte
	code string
}

// Random holds the random bytes of both ends, the caller's first. Use the zero value if either end
// sent none.
type Random [2 * RandomSize]byte

// Agree derives the call's secrets. Pass both public keys as they were sent; one of them is k's.
func (k Key) Agree(call Call, callerKey, calleeKey []byte, random Random) (Secrets, error) {
	peer := callerKey
	if string(k.Public()) == string(callerKey) {
		peer = calleeKey
	}
	pub, err := ecdh.P256().NewPublicKey(peer)
	if err != nil || len(peer) != KeySize {
		return Secrets{}, ErrKey
	}
	shared, err := k.private.ECDH(pub)
	if err != nil {
		return Secrets{}, ErrKey
	}
	info := labelSecret + string(callerKey) + string(calleeKey)
	// HMAC pads its key with zeros, so a zero Random gives the same result as the call ID alone.
	salt := append(call[:], random[:]...)
	secret, err := hkdf.Key(sha512.New, shared, salt, info, secretSize)
	if err != nil {
		return Secrets{}, fmt.Errorf("agree: derive: %w", err)
	}
	return expand(secret)
}

// expand derives the base keys and the verification code from the call secret.
func expand(secret []byte) (s Secrets, err error) {
	for sender := range s.base {
		b, err := hkdf.Key(sha512.New, secret, nil, labelSender+string([]byte{byte(sender)}), baseSize)
		if err != nil {
			return s, fmt.Errorf("agree: derive: %w", err)
		}
		s.base[sender] = [baseSize]byte(b)
	}
	b, err := hkdf.Key(sha512.New, secret, nil, labelCode, 8)
	if err != nil {
		return s, fmt.Errorf("agree: derive: %w", err)
	}
	s.code = fmt.Sprintf("%06d", binary.BigEndian.Uint64(b)%codes)
	return s, nil
}

// Base returns a sender's base key for media/sframe. The sender number is also the key's KID.
func (s Secrets) Base(sender int) []byte { return s.base[sender][:] }

// Code returns the six-digit verification code that the two users compare by voice.
func (s Secrets) Code() string { return s.code }
