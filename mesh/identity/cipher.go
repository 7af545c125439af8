package identity

import "crypto/cipher"

// A Cipher is Seal and Open for many pieces under one key: the key is prepared once,
// and buffers are used again. It may be used by several goroutines.
type Cipher struct{ aead cipher.AEAD }

// NewCipher prepares a key.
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

func (c Cipher) bound(aad []byte) cipher.AEAD {
	if len(aad) == 0 {
		panic("identity: sealing without additional data")
	}
	return c.aead
}
