package identity

import "crypto/cipher"

// A Cipher performs Seal and Open (authenticated encryption) many times under one key. It
// expands the key once, and lets the caller reuse buffers. It is safe for concurrent use.
type Cipher struct{ aead cipher.AEAD }

// NewCipher returns a Cipher for key.
func NewCipher(key [32]byte) Cipher { return Cipher{gcm(key, []byte(labelRoot))} }

// AppendSeal appends to dst what Seal returns.
func (c Cipher) AppendSeal(dst, plaintext, aad []byte) []byte {
	return c.bound(aad).Seal(dst, nil, plaintext, aad)
}

// AppendOpen appends to dst what Open returns. On error dst is returned as it was.
func (c Cipher) AppendOpen(dst, sealed, aad []byte) ([]byte, error) {
	out, err := c.bound(aad).Open(dst, nil, sealed, aad)
	if err != nil {
		return dst, ErrSealed
	}
	return out, nil
}

// bound returns the AEAD. It panics if aad is empty, because every ciphertext must be bound to
// a context.
func (c Cipher) bound(aad []byte) cipher.AEAD {
	if len(aad) == 0 {
		panic("identity: sealing without additional data")
	}
	return c.aead
}
