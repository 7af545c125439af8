package commit

import (
	"outrider/mesh/identity"
	"outrider/node/chat/internal/chat"
)

// changes maps the IDs of secrets to their new values, and to nil for those that are shredded.
// Each is encoded as the ID, a byte with the value's length or shredMark, and the value.
type changes map[[16]byte][]byte

const (
	maxSecret    = 96 // bytes, as secret.Vault states
	shredMark    = 0xff
	changeHeader = 16 + 1
)

func (c changes) set(id [16]byte, value []byte) {
	clear(c[id])
	c[id] = value
}

func (c changes) wipe() {
	for _, value := range c {
		clear(value)
	}
	clear(c)
}

func (c changes) applyTo(v chat.Vault) (err error) {
	for id, value := range c {
		if value == nil {
			err = v.Shred(id)
		} else {
			err = v.Put(id, value)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// split returns parts of at most n changes, which share their values with c.
func (c changes) split(n int) (parts []changes) {
	for id, value := range c {
		if len(parts) == 0 || len(parts[len(parts)-1]) == n {
			parts = append(parts, changes{})
		}
		parts[len(parts)-1][id] = value
	}
	return parts
}

// seal encrypts the changes as the log entry of the given name, with a random nonce.
func (c changes) seal(key [32]byte, name string) []byte {
	plain := make([]byte, 0, len(c)*(changeHeader+maxSecret))
	for id, value := range c {
		length := byte(len(value))
		if value == nil {
			length = shredMark
		}
		plain = append(plain, id[:]...)
		plain = append(append(plain, length), value...)
	}
	defer clear(plain)
	return identity.Seal(key, plain, []byte(name))
}

// parseChanges returns nil if b is malformed.
func parseChanges(b []byte) changes {
	c := changes{}
	for len(b) >= changeHeader {
		id, length := [16]byte(b), int(b[16])
		b = b[changeHeader:]
		switch {
		case length == shredMark:
			c[id] = nil
		case length > min(maxSecret, len(b)):
			return nil
		default:
			c[id] = append([]byte{}, b[:length]...)
			b = b[length:]
		}
	}
	if len(b) > 0 {
		return nil
	}
	return c
}
