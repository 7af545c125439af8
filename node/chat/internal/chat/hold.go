package chat

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"fmt"

	"outrider/mesh/identity"
)

// Wrapped keys let a program, such as a bridge, act for a user without the password. They are
// encrypted under a random 32-byte secret that the node does not store, so unlocking the user
// takes both the secret and the node. Unlike a password the secret cannot be guessed, so no key
// stretching is needed.

const wrapInfo = "outrider/v1/service-wrap"

// WrapKeys encrypts a user's keys under a random secret.
func WrapKeys(user identity.UserID, secret [32]byte, k Keys) ([]byte, error) {
	b, err := identity.Marshal(keystoreWire{
		Version: keystoreVersion, User: k.User.Seed(), Device: k.Device.Seed(), Chain: k.Chain.Marshal(), KEK: k.KEK,
	})
	if err != nil {
		return nil, fmt.Errorf("chat: wrap keys: %w", err)
	}
	defer clear(b)
	nonce := make([]byte, 12)
	if _, err := rand.Read(nonce); err != nil {
		return nil, fmt.Errorf("chat: wrap keys: %w", err)
	}
	aead, err := wrapCipher(secret)
	if err != nil {
		return nil, fmt.Errorf("chat: wrap keys: %w", err)
	}
	return aead.Seal(nonce, nonce, b, keystoreAAD(user)), nil
}

// UnwrapKeys decrypts the result of WrapKeys. The error wraps ErrPassword if the secret is wrong.
func UnwrapKeys(user identity.UserID, secret [32]byte, sealed []byte) (Keys, error) {
	aead, err := wrapCipher(secret)
	if err != nil {
		return Keys{}, fmt.Errorf("chat: unwrap keys: %w", err)
	}
	if len(sealed) < aead.NonceSize() {
		return Keys{}, ErrPassword
	}
	b, err := aead.Open(nil, sealed[:aead.NonceSize()], sealed[aead.NonceSize():], keystoreAAD(user))
	if err != nil {
		return Keys{}, ErrPassword
	}
	defer clear(b)
	return parseKeystore(b)
}

func wrapCipher(secret [32]byte) (cipher.AEAD, error) {
	key, err := hkdf.Key(sha256.New, secret[:], nil, wrapInfo, 32)
	if err != nil {
		return nil, err
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCM(block)
}
