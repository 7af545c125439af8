package deeplink

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"

	"outrider/mesh/identity"
	"outrider/mesh/lazyregexp"
)

const (
	kindChange = 4
	// changeMagic begins the frame of a config link. The frame's length follows in 3 bytes.
	changeMagic = magic + "\x84"
	// changePrefix is changeMagic in base32.
	changePrefix = "J5JDDBA"
	// hintSize is how many bytes of the salt identify the network.
	hintSize = 4
)

// Errors of config links, in addition to those of all links.
var (
	ErrTruncated = fmt.Errorf("the end of the link is missing: %w", ErrDamaged)
	ErrForeign   = errors.New("this link belongs to another network")
)

// A Change is the content of a config link: signed objects that any node can put into the mesh.
type Change struct {
	Command []byte // a fleet command, which holds the admin's certificate
	Expires int64  // Unix time
	Name    string // of the group, node or user that it concerns
	Objects []Object
}

// An Object is a control object before encryption.
type Object struct {
	_     struct{} `cbor:",toarray"`
	Kind  uint8
	Body  []byte
	Chain [][]byte
}

type changeWire struct {
	_    struct{} `cbor:",toarray"`
	Kind uint8
	Change
}

// changeKey derives a config link's key from the network's id and not from its secret. Config
// links are for nodes that have been out of contact, and each revocation replaces the secret.
func changeKey(network identity.NetworkID, salt [16]byte) [32]byte {
	return identity.NetworkSecret{Secret: network}.LinkKey(salt)
}

// withHint puts a hash of the network's id into the start of salt, so that a reader can
// distinguish another network's link from an altered one.
func withHint(network identity.NetworkID, salt [16]byte) [16]byte {
	clear(salt[:hintSize])
	hint := changeKey(network, salt)
	copy(salt[:hintSize], hint[:])
	return salt
}

// SealChange returns the frame of a config link.
func SealChange(c Change, issuer identity.PrivateKey, network identity.NetworkID) ([]byte, error) {
	content, err := identity.Marshal(changeWire{Kind: kindChange, Change: c})
	if err != nil {
		return nil, fmt.Errorf("deeplink: new config link: %w", err)
	}
	n := len(content) + overhead
	if n > MaxFrame {
		return nil, fmt.Errorf("deeplink: new config link: %d bytes: %w", n, ErrTooLarge)
	}
	var salt [16]byte
	rand.Read(salt[:])
	salt = withHint(network, salt)
	params := [4]byte{changeMagic[len(magic)], byte(n >> 16), byte(n >> 8), byte(n)}
	return assemble(params, salt, changeKey(network, salt), content, issuer), nil
}

// IsChange reports whether a frame claims to be a config link.
func IsChange(frame []byte) bool { return bytes.HasPrefix(frame, []byte(changeMagic)) }

// OpenChange reads a config link from a text. authenticate verifies the command and returns
// the key of its admin, who must also have signed the link. The caller checks the expiry.
func OpenChange(text string, network identity.NetworkID, authenticate func(command []byte) (identity.PublicKey, error)) (Change, error) {
	frame, err := DecodeLink(text)
	switch {
	case err != nil && truncated(text), IsChange(frame) && truncated(Link(frame)): // the short checksum can match by chance
		return Change{}, ErrTruncated
	case err != nil:
		return Change{}, err
	case !IsUpdate(frame):
		return Change{}, ErrIsJoin
	case !IsChange(frame):
		return Change{}, ErrIsUpdate
	}
	salt := [16]byte(frame[len(magic)+4:])
	if salt != withHint(network, salt) {
		return Change{}, ErrForeign
	}
	f, err := openWith(changeKey(network, salt), frame, ErrIssuer)
	if err != nil {
		return Change{}, err
	}
	var w changeWire
	if identity.Unmarshal(f.content, &w) != nil || w.Kind != kindChange {
		return Change{}, ErrVersion
	}
	key, err := authenticate(w.Command)
	if err == nil {
		_, err = f.Verify(key)
	}
	if err != nil {
		return Change{}, err
	}
	return w.Change, nil
}

var changeText = lazyregexp.New(changePrefix + `[A-Z2-7]*`)

// truncated reports whether a config link is shorter than its header says.
func truncated(text string) bool {
	const headChars = 16
	payload := changeText().FindString(strings.ToUpper(squeeze(text).text))
	if len(payload) < headChars {
		return payload != ""
	}
	head, _ := upper32.DecodeString(payload[:headChars]) // the pattern matches only base32
	n := head[len(changeMagic):]
	return len(payload) < upper32.EncodedLen(int(n[0])<<16|int(n[1])<<8|int(n[2]))
}
