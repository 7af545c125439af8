package fileseal

import (
	"bytes"
	"errors"
	"testing"

	"outrider/mesh/envelope/internal/format"
	"outrider/mesh/identity"
)

// proven stands for a store that vouches for its leaves.
type proven struct{ *leafStore }

func (p proven) AppendProven(dst []byte, i int) ([]byte, error) {
	leaf, err := p.ReadLeaf(i)
	return append(dst, leaf...), err
}

func TestProvenLeavesOpenAtEveryEdge(t *testing.T) {
	const run = runLeaves * leafPlain
	for _, n := range []int{0, 1, leafPlain, run - 1, run, run + 1, 2 * run, packProbe, packProbe + readSize + leafPlain} {
		for _, raw := range [][]byte{noise(n), words(n)} {
			for _, pad := range []format.Padding{format.PadOff, format.PadBucket} {
				s, l, _ := encrypt(t, raw, pad)
				var out bytes.Buffer
				if err := errors.Join(Verify(s, proven{l}, 0), Decrypt(s, proven{l}, &out)); err != nil || !bytes.Equal(out.Bytes(), raw) {
					t.Fatalf("%d bytes, packed %v: got %d, %v", n, s.Packed, out.Len(), err)
				}
			}
		}
	}
}

// A sender can name any leaves in its root: proven is not yet sealed.
func TestVerifyFindsEachBadLeaf(t *testing.T) {
	s, l, _ := encrypt(t, noise((2*runLeaves+3)*leafPlain), format.PadBucket)
	for i, leaf := range l.leaves {
		leaf[len(leaf)/2]++
		if err := Verify(s, proven{l}, 0); !errors.Is(err, format.ErrForged) {
			t.Errorf("leaf %d changed: %v", i, err)
		}
		end := uint64(i+1) * leafPlain
		if err := Verify(s, proven{l}, end-1); !errors.Is(err, format.ErrForged) {
			t.Errorf("leaf %d changed, and not read to its end: %v", i, err)
		}
		if err := Verify(s, proven{l}, end); (err == nil) != (end <= s.Size) {
			t.Errorf("leaf %d changed, and read: %v", i, err)
		}
		leaf[len(leaf)/2]--
	}
	l.leaves = l.leaves[:runLeaves+1]
	if err := Verify(s, proven{l}, 0); err == nil || errors.Is(err, format.ErrForged) {
		t.Errorf("a leaf that cannot be read is not the sender's fault: %v", err)
	}
}

func TestVerifyWantsZerosBehindTheFile(t *testing.T) {
	const size = runLeaves*leafPlain + 100
	for _, at := range []int{size, size + leafPlain, 3*runLeaves*leafPlain - 1} {
		stream := make([]byte, 3*runLeaves*leafPlain)
		copy(stream, noise(size))
		stream[at] = 1
		s, l := sealStream(t, stream)
		s.Packed, s.Size, s.Stream = false, size, size
		if err := Verify(s, proven{l}, 0); !errors.Is(err, format.ErrMalformed) {
			t.Errorf("a 1 at %d: %v", at, err)
		}
	}
}

func TestRootlessSealHasItsLength(t *testing.T) {
	var l leafStore
	s, err := EncryptRootless(bytes.NewReader(noise(2*leafPlain+1)), &l, format.PadOff)
	if want := uint64(2*leafPlain + 1 + 3*identity.SealOverhead); err != nil || s.Blob.Length != want || !s.Blob.Root.IsZero() {
		t.Fatalf("blob %v, want %d bytes and no root: %v", s.Blob, want, err)
	}
}
