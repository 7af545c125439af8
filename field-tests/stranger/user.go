package stranger

import (
	"bytes"
	"crypto/ed25519"
	"crypto/hpke"
	"crypto/rand"
	"errors"
	"time"

	"github.com/fxamacker/cbor/v2"
)

// This file creates a user with one device, and encrypts and decrypts control objects: the
// signed certificates and public keys that the mesh gives to every node (IDENTITY.md, sections
// 3 to 6).

// Kinds of control objects.
const (
	objectUser   = 3
	objectDevice = 4
	objectPrekey = 8
)

type object struct {
	_       struct{} `cbor:",toarray"`
	Kind    uint64
	Body    []byte
	Parents [][]byte
}

// networkKey derives the named key from the current generation of the network secret.
func (m *member) networkKey(name string) []byte {
	return derive(m.secret, nil, name, u32(uint32(m.gen)))
}

func (m *member) objectAAD() []byte {
	return join(label("control-object"), m.network, u32(uint32(m.gen)))
}

func (m *member) sealObject(o object) bundle {
	nonce := make([]byte, 12)
	rand.Read(nonce)
	return bundle{
		hop: encode([]uint64{0, 0, 0}),
		header: encode(header{
			Version: 1, Tag: mac(m.networkKey("tag-key"), "control-tag")[:8], Precedence: 1, Lifetime: 43_200, Commitment: make([]byte, 8), Kind: 3,
		}),
		payload: join(u32(uint32(m.gen)), gcm(m.networkKey("control-key")).Seal(nonce, nonce, encode(o), m.objectAAD())),
	}
}

func (m *member) openObject(payload []byte) (o object, err error) {
	sealed, ours := bytes.CutPrefix(payload, u32(uint32(m.gen)))
	if !ours {
		return o, errors.New("stranger: an object of another generation")
	}
	plain, err := unseal(m.networkKey("control-key"), sealed, m.objectAAD())
	if err != nil {
		return o, err
	}
	return o, cbor.Unmarshal(plain, &o)
}

// newUser certifies a new user with the join link's key. It returns the user's device, and the
// control objects that announce them, to be published in order.
func (m *member) newUser(now time.Time) (*device, []bundle, error) {
	seeds := make([]byte, 3*32)
	rand.Read(seeds)
	userKey, deviceKey := ed25519.NewKeyFromSeed(seeds[:32]), ed25519.NewKeyFromSeed(seeds[32:64])
	userPublic, devicePublic := userKey[32:], deviceKey[32:]
	d := newDevice(m.network, m.networkKey("tag-key"), m.delegate.Subject, seeds[32:64])
	d.prekeys[1] = seeds[64:]
	kem, err := hpke.MLKEM768X25519().NewPrivateKey(d.prekeys[1])
	if err != nil {
		return nil, nil, err
	}

	c := m.delegate
	c.Class = 2
	c.Key = userPublic
	c.Issuer = keyID(m.delegate.Key)
	c.Roles &= 64 | 128
	user := encode(c)
	user = append(user, sign(m.ticket, "certificate", m.network, user)...)
	c.Class = 3
	c.Key = devicePublic
	c.Issuer = keyID(userPublic)
	c.Roles = 0
	device := encode(c)
	device = join(device, sign(userKey, "certificate", m.network, device), sign(deviceKey, "possession", m.network, device))

	minute := now.Unix() / 60
	prekey := encode([]any{d.id, 1, minute, minute + 7*24*60, 0x647a, kem.PublicKey().Bytes()})
	prekey = append(prekey, sign(deviceKey, "prekey", m.network, prekey)...)
	understood, of := make([]byte, 16), hash("kinds-of", prekey)
	for _, n := range []int{typeText, typeNews} {
		understood[n/8] |= 1 << (n % 8)
	}
	note := encode(certificate{Class: 7, Subject: understood, Key: of[:], Issuer: keyID(devicePublic), NotAfter: 1})
	note = append(note, sign(deviceKey, "understands", m.network, note)...)

	return d, []bundle{
		m.sealObject(object{Kind: objectUser, Body: user, Parents: [][]byte{m.delegateRaw}}),
		m.sealObject(object{Kind: objectDevice, Body: device, Parents: [][]byte{user, m.delegateRaw}}),
		m.sealObject(object{Kind: objectPrekey, Body: prekey, Parents: [][]byte{note}}),
	}, nil
}

// signerOf returns the device key in a control object, if the signatures and classes of its
// certificate chain are valid up to the admin who issued our join link. It does not check
// dates, revocations or renewals.
func (m *member) signerOf(o object) (Signer, bool) {
	if o.Kind != objectDevice || len(o.Body) < 128 || len(o.Parents) < 1 || len(o.Parents) > 2 {
		return Signer{}, false
	}
	leaf, possession := o.Body[:len(o.Body)-64], o.Body[len(o.Body)-64:]
	chain := append([][]byte{leaf}, o.Parents...)
	issuer := m.admin
	for i := len(chain) - 1; i >= 0; i-- {
		var c certificate
		body, signature, err := split(chain[i])
		if err != nil || cbor.Unmarshal(body, &c) != nil || c.Class != []uint64{3, 2, 5}[i] || len(c.Subject) != 16 || len(c.Key) != 32 ||
			issuer.Class != 1 && !bytes.Equal(c.Subject, issuer.Subject) || !verify(issuer.Key, "certificate", signature, m.network, body) {
			return Signer{}, false
		}
		issuer = c
	}
	return Signer{Key: [32]byte(issuer.Key), User: ID(issuer.Subject)}, verify(issuer.Key, "possession", possession, m.network, leaf[:len(leaf)-64])
}
