package attack

import (
	"crypto/ed25519"
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"io"
	"net"

	"github.com/flynn/noise"
)

// A noiseConn is the sending side of a libp2p Noise XX connection. It is written by hand so
// that a test can stop at any point of the protocol.
type noiseConn struct {
	net.Conn
	enc *noise.CipherState
}

// multistreamMessage encodes protocol names for libp2p's multistream-select negotiation.
func multistreamMessage(protos ...string) (b []byte) {
	for _, p := range protos {
		b = append(binary.AppendUvarint(b, uint64(len(p)+1)), p...)
		b = append(b, '\n')
	}
	return b
}

var noiseOpening = multistreamMessage("/multistream/1.0.0", "/noise")

// noiseHandshake runs the initiator's side of the handshake with the identity key.
func noiseHandshake(c net.Conn, key ed25519.PrivateKey) (*noiseConn, error) {
	if _, err := c.Write(noiseOpening); err != nil {
		return nil, err
	}
	if _, err := io.ReadFull(c, make([]byte, len(noiseOpening))); err != nil {
		return nil, err
	}
	suite := noise.NewCipherSuite(noise.DH25519, noise.CipherChaChaPoly, noise.HashSHA256)
	static, err := suite.GenerateKeypair(rand.Reader)
	if err != nil {
		return nil, err
	}
	h, err := noise.NewHandshakeState(noise.Config{
		CipherSuite: suite, Pattern: noise.HandshakeXX, Initiator: true, StaticKeypair: static, Random: rand.Reader,
	})
	if err != nil {
		return nil, err
	}
	first, _, _, err := h.WriteMessage(nil, nil)
	if err != nil {
		return nil, err
	}
	if err := writeFramed(c, first); err != nil {
		return nil, err
	}
	answer, err := readFramed(c)
	if err != nil {
		return nil, err
	}
	if _, _, _, err := h.ReadMessage(nil, answer); err != nil {
		return nil, fmt.Errorf("attack: noise: %v", err)
	}
	last, enc, _, err := h.WriteMessage(nil, handshakePayload(key, static.Public))
	if err != nil {
		return nil, err
	}
	return &noiseConn{c, enc}, writeFramed(c, last)
}

// handshakePayload encodes libp2p's NoiseHandshakePayload: the identity key and its signature
// over the static key.
func handshakePayload(key ed25519.PrivateKey, static []byte) []byte {
	pub := append([]byte{0x08, 1, 0x12, 32}, key.Public().(ed25519.PublicKey)...) // protobuf: type Ed25519, data
	sig := ed25519.Sign(key, append([]byte("noise-libp2p-static-key:"), static...))
	b := append([]byte{0x0a, byte(len(pub))}, pub...)
	return append(append(b, 0x12, byte(len(sig))), sig...)
}

func writeFramed(w io.Writer, b []byte) error {
	_, err := w.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(b))), b...))
	return err
}

func readFramed(r io.Reader) ([]byte, error) {
	var n [2]byte
	if _, err := io.ReadFull(r, n[:]); err != nil {
		return nil, err
	}
	b := make([]byte, binary.BigEndian.Uint16(n[:]))
	_, err := io.ReadFull(r, b)
	return b, err
}

// send encrypts and writes one message.
func (s *noiseConn) send(b []byte) error {
	sealed, err := s.enc.Encrypt(nil, nil, b)
	if err != nil {
		return err
	}
	return writeFramed(s.Conn, sealed)
}

// yamuxFrame encodes a frame of the yamux multiplexer. length may exceed the length of body.
func yamuxFrame(kind byte, flags uint16, stream, length uint32, body []byte) []byte {
	b := []byte{0, kind}
	b = binary.BigEndian.AppendUint16(b, flags)
	b = binary.BigEndian.AppendUint32(b, stream)
	b = binary.BigEndian.AppendUint32(b, length)
	return append(b, body...)
}

// Kinds and flags of yamux frames.
const (
	yamuxData = 0
	yamuxSYN  = 1
)
