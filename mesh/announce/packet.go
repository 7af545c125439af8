package announce

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"encoding/binary"
	"time"

	"outrider/mesh/identity"
)

// The layout of an announcement, as described in the package comment. The constants atNode to
// atDate are offsets in the plaintext.
const (
	version    = 1
	nonceSize  = 12
	tagSize    = 16
	numberSize = 8
	maxEchoes  = 4
	textSize   = 80
	packetSize = nonceSize + textSize + tagSize

	atNode   = 1
	atMesh   = atNode + len(identity.NodeID{})
	atGossip = atMesh + 2
	atEchoes = atGossip + 2
	atDate   = atEchoes + maxEchoes*numberSize
)

var aad = []byte("outrider/v1/announcement\x00")

// A number identifies an announcement. It is the first bytes of the announcement's nonce.
type number [numberSize]byte

func numberOf(packet []byte) number { return number(packet[:numberSize]) }

// callTo returns what a node puts among its echoes to call another that it has lost.
func callTo(id identity.NodeID) number { return number(id[:numberSize]) }

// dateOf returns the low 32 bits of the Unix time in seconds.
func dateOf(t time.Time) uint32 { return uint32(t.Unix()) }

// An announcement is the plaintext of a packet.
type announcement struct {
	node         identity.NodeID
	mesh, gossip uint16            // ports
	echoes       [maxEchoes]number // numbers of announcements that the sender has received, and calls
	date         uint32            // the sender's clock if it asks for an answer, otherwise 0; see dateOf
}

func sealer(key []byte) (cipher.AEAD, error) {
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCM(block)
}

// seal encrypts an announcement. All packets look random and have the same length.
func seal(key []byte, t announcement) ([]byte, error) {
	aead, err := sealer(key)
	if err != nil {
		return nil, err
	}
	var plain [textSize]byte
	plain[0] = version
	copy(plain[atNode:], t.node[:])
	binary.BigEndian.PutUint16(plain[atMesh:], t.mesh)
	binary.BigEndian.PutUint16(plain[atGossip:], t.gossip)
	for i, n := range t.echoes {
		copy(plain[atEchoes+i*numberSize:], n[:])
	}
	binary.BigEndian.PutUint32(plain[atDate:], t.date)
	b := make([]byte, nonceSize, packetSize)
	if _, err := rand.Read(b); err != nil {
		return nil, err
	}
	return aead.Seal(b, b, plain[:], aad), nil
}

// open decrypts a packet with the first key that fits, and returns that key's index. It accepts
// later versions, which keep the fields that it reads.
func open(keys [][]byte, packet []byte) (t announcement, key int, ok bool) {
	if len(packet) != packetSize {
		return t, 0, false
	}
	for i, k := range keys {
		aead, err := sealer(k)
		if err != nil {
			return t, 0, false
		}
		plain, err := aead.Open(nil, packet[:nonceSize], packet[nonceSize:], aad)
		if err != nil {
			continue
		}
		if len(plain) != textSize || plain[0] < version {
			return t, 0, false
		}
		t.node = identity.NodeID(plain[atNode:atMesh])
		t.mesh, t.gossip = binary.BigEndian.Uint16(plain[atMesh:]), binary.BigEndian.Uint16(plain[atGossip:])
		for i := range t.echoes {
			t.echoes[i] = number(plain[atEchoes+i*numberSize:][:numberSize])
		}
		t.date = binary.BigEndian.Uint32(plain[atDate:])
		return t, i, t.mesh != 0
	}
	return t, 0, false
}
