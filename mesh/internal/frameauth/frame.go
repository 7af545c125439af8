package frameauth

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"slices"

	"outrider/mesh/identity"
)

const (
	magic    = 0xb1
	headSize = 1 + 8 + 4
	macSize  = 4 // it only saves checking strangers' signatures

	// Overhead is what Seal adds to a payload.
	Overhead = headSize + 1 + identity.SignatureSize + macSize
)

type kind uint8

const (
	kindData     kind = iota
	kindWho           // asks sessions for their hello; not signed
	kindHello         // a certificate chain
	kindNewer         // the sender has another network secret
	kindRequest       // asks for it
	kindGrant         // hands it over
	kindUnsigned      // on a packet radio: data without a signature
	kindChain         // on a packet radio: the certificate chain, which its hello leaves out
)

// A sessionID names one run of a node. It commits to the node's key, so that no other node
// can claim it.
type sessionID [8]byte

// claimSize is the length of a node id and a nonce.
const claimSize = 32 + 8

func sessionOf(claim []byte) sessionID {
	sum := sha256.Sum256(append(identity.DomainBroadcast.Prefix(), claim...))
	return sessionID(sum[:])
}

// name is never 0.
func (id sessionID) name() uint32 { return max(binary.BigEndian.Uint32(id[:]), 1) }

// A mark names a generation of the network secret.
type mark [8]byte

// A groupKey protects frames from those who lack one generation of the network secret.
type groupKey struct {
	block cipher.Block
	mac   []byte
	mark  mark
	secretBudget
}

func newGroupKey(gossipKey []byte, label string) (*groupKey, error) {
	b, err := hkdf.Expand(sha256.New, gossipKey, string(identity.DomainBroadcast.Prefix())+label, 32+32+len(mark{}))
	if err != nil {
		return nil, err
	}
	block, err := aes.NewCipher(b[:32])
	return &groupKey{block: block, mac: b[32:64], mark: mark(b[64:])}, err
}

func (k *groupKey) tag(b []byte) []byte { return k.sum(b)[:macSize] }

func (k *groupKey) sum(b []byte) []byte {
	h := hmac.New(sha256.New, k.mac)
	h.Write(b)
	return h.Sum(nil)
}

// crypt encrypts or decrypts all after the head. Session and counter are the nonce.
func (k *groupKey) crypt(b []byte) {
	var iv [aes.BlockSize]byte
	copy(iv[:], b[1:headSize])
	cipher.NewCTR(k.block, iv[:]).XORKeyStream(b[headSize:], b[headSize:])
}

// A frame is a decrypted frame whose signature is still to be checked.
type frame struct {
	key             *groupKey
	session         sessionID
	counter         uint32
	kind            kind
	body, signature []byte
	mac             [packetMAC]byte // identifies the frame: its MAC, on an IP channel with the byte before it
}

func (f frame) plain() []byte {
	return slices.Concat([]byte{magic}, f.session[:], binary.BigEndian.AppendUint32(nil, f.counter), []byte{byte(f.kind)}, f.body)
}

func (f frame) signed() []byte { return slices.Concat(f.key.mark[:], f.plain()) }

func (f frame) seal(by identity.PrivateKey) []byte {
	b := f.plain()
	if f.kind != kindWho {
		signature := by.Sign(identity.DomainBroadcast, f.signed())
		b = append(b, signature[:]...)
	}
	f.key.crypt(b)
	return append(b, f.key.tag(b)...)
}

func looksLikeFrame(raw []byte) bool { return len(raw) > headSize+macSize && raw[0] == magic }

func decrypt(keys []*groupKey, raw []byte) (f frame, ok bool) {
	if !looksLikeFrame(raw) {
		return f, false
	}
	b, tag := raw[:len(raw)-macSize], raw[len(raw)-macSize:]
	i := slices.IndexFunc(keys, func(k *groupKey) bool { return hmac.Equal(k.tag(b), tag) })
	if i < 0 {
		return f, false
	}
	b = slices.Clone(b)
	keys[i].crypt(b)
	f = frame{key: keys[i], session: sessionID(b[1:]), counter: binary.BigEndian.Uint32(b[9:]), kind: kind(b[headSize]), body: b[headSize+1:]}
	f.mac = [packetMAC]byte(raw[len(raw)-packetMAC:])
	if f.kind == kindWho {
		return f, true
	}
	return f.cutSignature()
}

func (f frame) cutSignature() (frame, bool) {
	end := len(f.body) - identity.SignatureSize
	if end < 0 {
		return f, false
	}
	f.body, f.signature = f.body[:end], f.body[end:]
	return f, true
}

// Messages other than data travel in fragments: 2 bytes of the message's hash, index,
// count, bytes. Fragments of repetitions combine.
const (
	fragmentHead = 4
	maxMessage   = 16 << 10
)

func fragments(message []byte, size int) (out [][]byte) {
	sum, parts := sha256.Sum256(message), slices.Collect(slices.Chunk(message, size-fragmentHead))
	for i, part := range parts {
		out = append(out, append([]byte{sum[0], sum[1], byte(i), byte(len(parts))}, part...))
	}
	return out
}

type assembly struct {
	id    [2]byte
	parts [][]byte
	size  int
}

// add returns the message once it is complete.
func (a *assembly) add(fragment []byte) []byte {
	if len(fragment) <= fragmentHead || fragment[2] >= fragment[3] {
		return nil
	}
	index := fragment[2]
	count := int(fragment[3])
	part := fragment[fragmentHead:]
	if count == 1 {
		return part
	}
	if a.id != [2]byte(fragment) || len(a.parts) != count {
		*a = assembly{id: [2]byte(fragment), parts: make([][]byte, count)}
	}
	if a.parts[index] == nil && a.size+len(part) <= maxMessage {
		a.parts[index], a.size = part, a.size+len(part)
	}
	if slices.ContainsFunc(a.parts, func(p []byte) bool { return p == nil }) {
		return nil
	}
	message := slices.Concat(a.parts...)
	*a = assembly{}
	return message
}
