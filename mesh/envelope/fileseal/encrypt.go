// Package fileseal encrypts files. The ciphertext is split into chunks (leaves) that
// relays carry as a blob and can verify but not decrypt. The file's key travels in a
// message.
package fileseal

import (
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/bits"

	"github.com/klauspost/compress/zstd"

	"outrider/mesh/blob"
	"outrider/mesh/envelope/internal/format"
	"outrider/mesh/identity"
)

// A Key opens one file. Whoever has it and the leaves reads the file.
type Key [32]byte

// Format implements fmt.Formatter, so that no verb prints the key.
func (Key) Format(s fmt.State, _ rune) { fmt.Fprint(s, "redacted") }

// LogValue implements slog.LogValuer.
func (Key) LogValue() slog.Value { return slog.StringValue("redacted") }

// A Seal is how a file was sealed: what a reader needs besides the leaves.
//
// The sealed stream is the file, packed or not, followed by zeros. It is cut
// into pieces of leafPlain bytes, each of which becomes one leaf of ciphertext.
type Seal struct {
	Blob   blob.Descriptor // of the ciphertext
	Key    Key
	Size   uint64         // of the file, bytes
	Stream uint64         // of the stream without its zeros, bytes
	Packed bool           // the stream is one zstd frame
	Suite  identity.Suite `json:",omitempty"`
}

// leafPlain is the plaintext of a full leaf, bytes.
const leafPlain = blob.LeafSize - identity.SealOverhead

// A LeafWriter takes the leaves of a file in order. The data is good until it returns.
type LeafWriter interface {
	WriteLeaf(i int, data []byte) error
}

// Encrypt seals what r yields into leaves. The leaves are complete only
// when it returns nil; the hashes prove them to relays. Memory is bounded
// whatever the length, but for 32 B per leaf.
func Encrypt(r io.Reader, w LeafWriter, p format.Padding) (Seal, blob.Hashes, error) {
	t := &treeWriter{out: w}
	s, err := EncryptRootless(r, t, p)
	if err != nil {
		return s, blob.Hashes{}, err
	}
	var hashes blob.Hashes
	s.Blob.Root, hashes = t.tree.Finish()
	return s, hashes, nil
}

// A treeWriter hashes leaves on their way.
type treeWriter struct {
	out  LeafWriter
	tree blob.Builder
}

func (t *treeWriter) WriteLeaf(i int, data []byte) error {
	if err := t.tree.AddLeaf(data); err != nil {
		return err
	}
	return t.out.WriteLeaf(i, data)
}

// EncryptRootless is Encrypt for a writer that hashes the leaves itself, as a store
// does. The caller puts the root it finds into the seal.
func EncryptRootless(r io.Reader, w LeafWriter, p format.Padding) (Seal, error) {
	return EncryptWith(identity.AESGCM, r, w, p)
}

// EncryptWith is EncryptRootless with a preferred suite. A file below 1 MiB gets AES all
// the same: that costs little, and every reader accepts it.
func EncryptWith(suite identity.Suite, r io.Reader, w LeafWriter, p format.Padding) (Seal, error) {
	s := Seal{Suite: suite}
	rand.Read(s.Key[:])
	probe, err := io.ReadAll(io.LimitReader(r, packProbe))
	switch {
	case err != nil:
		return s, fmt.Errorf("envelope: encrypt file: read: %w", err)
	case len(probe) < packProbe:
		r, s.Suite = nil, identity.AESGCM // all of it is in the probe
	}
	s.Packed = packs(probe)
	lw := &leafCutter{out: w, cipher: s.cipher()}
	if s.Size, err = s.copy(lw, probe, r); err != nil {
		return s, err
	}
	s.Stream = lw.length
	zeros := paddedLength(p, s.Stream, s.Size) - s.Stream
	if err := lw.zeros(zeros); err != nil {
		return s, err
	}
	if err := lw.close(); err != nil {
		return s, err
	}
	s.Blob.Length = lw.length + uint64(lw.next)*identity.SealOverhead
	return s, nil
}

// packProbe is how much of a file decides whether it is packed, bytes. A file
// no longer than that is decided by its own packed size.
const packProbe = 1 << 20

// readSize is how much of a longer file is asked for at once, bytes.
const readSize = 256 << 10

const (
	maxRatio = 100 // bytes of a file for each byte of its stream, at most
	// window is how far back a packed file refers, and maxWindow how far back
	// one may that comes from others; it bounds the memory of a decoder. Bytes.
	window    = 1 << 20
	maxWindow = 8 << 20
)

func encoder(w io.Writer) *zstd.Encoder {
	e, err := zstd.NewWriter(w, zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(window), zstd.WithLowerEncoderMem(true))
	if err != nil {
		panic("envelope: " + err.Error()) // the options are constants
	}
	return e
}

// packs reports whether packing makes the beginning of a file more than 5 %
// smaller.
func packs(probe []byte) bool {
	var c counter
	e := encoder(&c)
	e.Write(probe) // a counter does not fail
	e.Close()
	return uint64(c)*20 < uint64(len(probe))*19
}

type counter uint64

func (c *counter) Write(b []byte) (int, error) { *c += counter(len(b)); return len(b), nil }

// copy writes the stream: the probe and what is left of r.
func (s *Seal) copy(w io.Writer, probe []byte, r io.Reader) (size uint64, err error) {
	dst := w
	var e *zstd.Encoder
	if s.Packed {
		e = encoder(w)
		dst = e
	}
	_, err = dst.Write(probe)
	n := int64(0)
	if err == nil && r != nil {
		n, err = io.CopyBuffer(dst, r, probe[:readSize])
	}
	if e != nil {
		err = errors.Join(err, e.Close())
	}
	if err != nil {
		return 0, fmt.Errorf("envelope: encrypt file: %w", err)
	}
	return uint64(len(probe)) + uint64(n), nil
}

// paddedLength hides a file's length: the lowest bits of the length are
// rounded up so that about log log n of them remain (Padmé, from "Reducing
// Metadata Leakage from Encrypted Files and Communication with PURBs"), at
// most 12 %, under 3 % from 5 MB on. It is never so short that the file would
// be more than maxRatio times the stream, nor empty.
func paddedLength(p format.Padding, stream, size uint64) uint64 {
	n := max(stream, (size+maxRatio-1)/maxRatio, 1)
	switch {
	case p == format.PadOff:
		return n
	case p == format.Pad64 || n <= 512:
		return (n + 63) / 64 * 64
	}
	exponent := bits.Len64(n) - 1
	drop := exponent - bits.Len(uint(exponent))
	mask := uint64(1)<<drop - 1
	return (n + mask) &^ mask
}

func (k Key) leaves() [32]byte { return identity.Derive(k, identity.LabelFileKey) }

func (s Seal) cipher() identity.Cipher { return s.Suite.Cipher(s.Key.leaves()) }

// leafAAD makes each leaf fit one place only, and the last one nowhere but at
// the end.
func leafAAD(i int, last bool) []byte {
	b := binary.BigEndian.AppendUint64(identity.LabelFileLeaf.Prefix(), uint64(i))
	if last {
		return append(b, 1)
	}
	return append(b, 0)
}
