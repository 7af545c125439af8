package delivery

import (
	"crypto/rand"
	"errors"
	"io"
	"slices"
	"testing"
	"testing/synctest"

	"outrider/mesh/envelope"
	"outrider/mesh/envelope/fileseal"
)

type leafMap map[int][]byte

func (m leafMap) WriteLeaf(i int, b []byte) error                { m[i] = slices.Clone(b); return nil }
func (m leafMap) ReadLeaf(i int) ([]byte, error)                 { return m[i], nil }
func (m leafMap) AppendProven(dst []byte, i int) ([]byte, error) { return append(dst, m[i]...), nil }

// A damaged leaf shows whether the check has read it.
func TestCheckSkipsOnlyWhatAFollowerHasRead(t *testing.T) {
	leaves := leafMap{}
	seal, _, err := fileseal.Encrypt(io.LimitReader(rand.Reader, earlyFrom+1<<20), leaves, envelope.PadBucket)
	if err != nil {
		t.Fatal(err)
	}
	leaves[10][100]++
	for passed, want := range map[uint64]error{0: envelope.ErrForged, 170_000: envelope.ErrForged, 200_000: nil, seal.Size - 1: nil} {
		synctest.Test(t, func(t *testing.T) {
			all, f := new(followers), &follower{seal: seal}
			defer all.add(f)()
			f.passed.Store(passed)
			if err := all.verify(t.Context(), f.id, seal, leaves, 0); !errors.Is(err, want) {
				t.Errorf("the follower stops at %d: %v, want %v", passed, err, want)
			}
		})
	}
}
