package p2p

import (
	"bufio"
	"crypto/hpke"
	"errors"
	"fmt"
	"io"

	"outrider/mesh/identity"
)

// This file adds post-quantum encryption to the exchange of network secrets. The Noise
// handshake of a link agrees its keys by an elliptic curve alone, so a link that is recorded
// today could be decrypted by a future quantum computer. A network secret outlasts the link,
// and reveals who writes to whom. The secret is therefore encrypted again, to an ephemeral
// hybrid key (X-Wing) that the receiver generates. That costs 2.4 kB, and only when there is a
// secret to send.

// featureSealed is a bit in the hello, the message in which a peer lists its features. It means
// that the node supports this encryption.
const featureSealed = 1 << 16

// The first byte from the sender of secrets.
const (
	payloadPlain  = 0 // the data holds no secret, and follows directly
	payloadSealed = 1 // asks the receiver for a public key
)

const (
	// secretSize is the minimum size of a network secret. Shorter data cannot contain one.
	secretSize = 32
	// maxSealed is the largest encrypted payload: ciphertext, key encapsulation and tag.
	maxSealed = maxSecret + 1120 + 16
)

// sealInfo returns the HPKE info that binds the payload to its sender and receiver.
func sealInfo(from, to identity.NodeID) []byte {
	return append(append(identity.LabelSecretSeal.Prefix(), from[:]...), to[:]...)
}

// handSealed sends payload, encrypted if it is long enough to contain a secret. It calls
// stillAllowed just before it writes a secret, because the peer may have been revoked
// meanwhile.
func handSealed(w io.Writer, r *bufio.Reader, payload, info []byte, stillAllowed func() error) error {
	if len(payload) < secretSize {
		_, err := w.Write(block(append([]byte{payloadPlain}, payload...)))
		return err
	}
	if _, err := w.Write(block([]byte{payloadSealed})); err != nil {
		return err
	}
	raw, err := readBlock(r, maxSecret)
	if err != nil {
		return err
	}
	public, err := hpke.MLKEM768X25519().NewPublicKey(raw)
	if err != nil {
		return fmt.Errorf("key for secrets: %v: %w", err, identity.ErrMalformed)
	}
	sealed, err := hpke.Seal(public, hpke.HKDFSHA256(), hpke.AES256GCM(), info, payload)
	if err != nil {
		return fmt.Errorf("key for secrets: %v: %w", err, identity.ErrMalformed)
	}
	if err := stillAllowed(); err != nil {
		return err
	}
	_, err = w.Write(block(sealed))
	return err
}

// errTaken ends an exchange when another neighbour has already delivered the secret. Anything
// that remains is sent in the next exchange, which a node starts whenever it receives a secret.
var errTaken = errors.New("another neighbour has given it")

// takeSealed is the receiving side of handSealed. Before it generates the key, it calls
// stillWanted, and gives up if the result is false.
func takeSealed(w io.Writer, r *bufio.Reader, info []byte, stillWanted func() bool) ([]byte, error) {
	b, err := readBlock(r, maxSecret)
	if err != nil {
		return nil, err
	}
	if b[0] == payloadPlain {
		return b[1:], nil
	}
	if !stillWanted() {
		return nil, errTaken
	}
	key, err := hpke.MLKEM768X25519().GenerateKey()
	if err != nil {
		return nil, fmt.Errorf("key for secrets: %w", err)
	}
	if _, err := w.Write(block(key.PublicKey().Bytes())); err != nil {
		return nil, err
	}
	sealed, err := readBlock(r, maxSealed)
	if err != nil {
		return nil, err
	}
	given, err := hpke.Open(key, hpke.HKDFSHA256(), hpke.AES256GCM(), info, sealed)
	if err != nil {
		return nil, fmt.Errorf("cannot decrypt the secrets: %w", identity.ErrMalformed)
	}
	return given, nil
}
