package chat

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"strings"

	"outrider/mesh/identity"
	"outrider/mesh/identity/kdf"
)

// Keys are a hosted user's secrets, as the keystore holds them.
type Keys struct {
	User   identity.PrivateKey // signs certificates of the user's devices
	Device identity.PrivateKey
	Chain  identity.Chain // device, user, ..., admin
	KEK    [32]byte       // opens the vault
}

// Visiting reports whether the user only visits this node. User is then the key of the zero seed.
func (k Keys) Visiting() bool { return !k.User.IsZero() && k.User.Seed() == [32]byte{} }

// ErrVisiting refuses a visitor what needs the user's own key.
var ErrVisiting error = &Plain{Text: "you are only visiting this node: do that at your own", Is: ErrState}

// keystoreWire is the CBOR form that a password seals.
type keystoreWire struct {
	Version uint64   `cbor:"1,keyasint"`
	User    [32]byte `cbor:"2,keyasint"`
	Device  [32]byte `cbor:"3,keyasint"`
	Chain   []byte   `cbor:"4,keyasint"`
	KEK     [32]byte `cbor:"5,keyasint"`
}

const keystoreVersion = 1

func keystoreAAD(user identity.UserID) []byte {
	return append(identity.LabelKeystore.Prefix(), user[:]...)
}

// SealKeys seals keys under a password, for Accounts.SaveKeystore. A zero KEK
// is replaced by a random one.
func SealKeys(ctx context.Context, user identity.UserID, password []byte, k Keys, p kdf.Params) ([]byte, error) {
	if len(password) == 0 {
		return nil, fmt.Errorf("chat: seal keystore: empty password: %w", ErrInvalid)
	}
	if k.KEK == ([32]byte{}) {
		rand.Read(k.KEK[:]) // never fails: crypto/rand
	}
	b, err := k.marshal()
	if err != nil {
		return nil, fmt.Errorf("chat: seal keystore: %w", err)
	}
	defer clear(b)
	sealed, err := kdf.Lock(ctx, password, b, keystoreAAD(user), p)
	if err != nil {
		return nil, fmt.Errorf("chat: seal keystore: %w", KdfError(err))
	}
	return sealed, nil
}

// OpenKeys undoes SealKeys. The error wraps ErrPassword or ErrBusy where that
// is the cause.
func OpenKeys(ctx context.Context, user identity.UserID, password, sealed []byte) (Keys, error) {
	b, err := kdf.Unlock(ctx, password, sealed, keystoreAAD(user))
	if err != nil {
		return Keys{}, KdfError(err)
	}
	defer clear(b)
	return parseKeystore(b)
}

func parseKeystore(b []byte) (Keys, error) {
	var w keystoreWire
	if err := identity.Unmarshal(b, &w); err != nil {
		return Keys{}, fmt.Errorf("chat: read keystore: %w", err)
	}
	if w.Version != keystoreVersion {
		return Keys{}, fmt.Errorf("chat: read keystore: version %d is unknown to this program", w.Version)
	}
	chain, err := identity.ParseChain(w.Chain)
	if err != nil {
		return Keys{}, fmt.Errorf("chat: read keystore: %w", err)
	}
	return Keys{
		User: identity.PrivateKeyFromSeed(w.User), Device: identity.PrivateKeyFromSeed(w.Device), Chain: chain, KEK: w.KEK,
	}, nil
}

// KdfError turns kdf's errors into ours.
func KdfError(err error) error {
	switch {
	case errors.Is(err, kdf.ErrPassword):
		return ErrPassword
	case errors.Is(err, kdf.ErrBusy):
		return ErrBusy
	case errors.Is(err, kdf.ErrDamaged):
		return fmt.Errorf("the user's keystore is damaged: restore the directory users from a backup: %w", err)
	}
	return err
}

// Fingerprint is a person's key as six groups of five digits, to be compared
// by voice: 99 bits of a hash over user and key.
func Fingerprint(user identity.UserID, key identity.PublicKey) string {
	h := identity.Hash(identity.LabelFingerprint, user[:], key[:])
	groups := make([]string, 6)
	for i := range groups {
		v := uint64(h[5*i])<<32 | uint64(binary.BigEndian.Uint32(h[5*i+1:]))
		groups[i] = fmt.Sprintf("%05d", v%100_000)
	}
	return strings.Join(groups, " ")
}
