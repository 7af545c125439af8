package p2p

import (
	"bufio"
	"crypto/hpke"
	"errors"
	"fmt"
	"io"

	"outrider/mesh/identity"
)

// Noise agrees on its keys by an elliptic curve alone: who records a link today
// could read it with a quantum computer one day. Network secrets outlast the link,
// as whoever has one reads who writes to whom. So they are sealed once more,
// under a hybrid key (X-Wing) that their taker makes for that and forgets. It takes
// 2.4 kB, and only when there is a secret to give.

// featureSealed in a hello says that a node takes network secrets sealed.
const featureSealed = 1 << 16

// What a giver says first.
const (
	giftOpen   = 0 // nothing secret: it follows
	giftSealed = 1 // send a key
)

const (
	// secretSize is what a network secret has at least: less holds none.
	secretSize = 32
	// maxSealed is the largest sealed gift: exchange, ciphertext and tag.
	maxSealed = maxSecret + 1120 + 16
)

// giftInfo binds a gift to giver and taker.
func giftInfo(from, to identity.NodeID) []byte {
	return append(append(identity.LabelSecretSeal.Prefix(), from[:]...), to[:]...)
}

// handSealed gives what the taker lacks. still is asked right before a secret goes
// out: the peer may have been revoked since.
func handSealed(w io.Writer, r *bufio.Reader, given, info []byte, still func() error) error {
	if len(given) < secretSize {
		_, err := w.Write(block(append([]byte{giftOpen}, given...)))
		return err
	}
	if _, err := w.Write(block([]byte{giftSealed})); err != nil {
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
	sealed, err := hpke.Seal(public, hpke.HKDFSHA256(), hpke.AES256GCM(), info, given)
	if err != nil {
		return fmt.Errorf("key for secrets: %v: %w", err, identity.ErrMalformed)
	}
	if err := still(); err != nil {
		return err
	}
	_, err = w.Write(block(sealed))
	return err
}

// errTaken ends a hand-over when another neighbour has been quicker. What is left to
// say goes with the next, which whoever has got a secret opens.
var errTaken = errors.New("another neighbour has given it")

// takeSealed is the other side of handSealed. wanted is asked before the key is made.
func takeSealed(w io.Writer, r *bufio.Reader, info []byte, wanted func() bool) ([]byte, error) {
	b, err := readBlock(r, maxSecret)
	if err != nil {
		return nil, err
	}
	if b[0] == giftOpen {
		return b[1:], nil
	}
	if !wanted() {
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
