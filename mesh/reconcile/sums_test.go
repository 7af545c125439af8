package reconcile

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// times is multiplication by the book, bit by bit.
func times(a, b uint64) (r uint64) {
	for ; b != 0; b >>= 1 {
		if b&1 != 0 {
			r ^= a
		}
		top := a >> 63
		a <<= 1
		if top != 0 {
			a ^= 0x1b
		}
	}
	return r
}

func TestFieldArithmetic(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		a, b := rapid.Uint64().Draw(t, "a"), rapid.Uint64().Draw(t, "b")
		if mul(a, b) != times(a, b) {
			t.Fatalf("%x * %x = %x, want %x", a, b, mul(a, b), times(a, b))
		}
		if square(a) != times(a, a) {
			t.Fatalf("%x squared is %x, want %x", a, square(a), times(a, a))
		}
		if a != 0 && mul(a, inverse(a)) != 1 {
			t.Fatalf("1/%x is wrong", a)
		}
	})
}

// Two sets are told apart by their sums alone, in whatever order they were
// filled, if they differ in fewer items than there are sums.
func TestSumsTellTheDifference(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		r := rand.New(rand.NewPCG(rapid.Uint64().Draw(t, "seed"), 0))
		n := rapid.IntRange(1, MaxSums).Draw(t, "sums")
		d := rapid.IntRange(0, MaxSums+4).Draw(t, "differences")
		a, b := NewSketch(1), NewSketch(1)
		both := fill(a, r, 30)
		slices.Reverse(both)
		for _, x := range both {
			b.Add(x)
		}
		mine := d / 3
		want := append(fill(a, r, mine), fill(b, r, d-mine)...)
		slices.Sort(want)
		diff, other := a.Sums(), b.Sums()
		diff.Add(&other)
		got, ok := Solve(diff[:n])
		slices.Sort(got)
		if ok != (d < n) || ok && !slices.Equal(got, want) {
			t.Fatalf("%d differences by %d sums: %x, %v; want %x", d, n, got, ok, want)
		}
	})
}

func FuzzSolve(f *testing.F) {
	var s Sums
	for x := range uint64(5) {
		s.Toggle(1 << (9 * x))
	}
	seed := make([]byte, 0, 64)
	for _, x := range s[:8] {
		seed = binary.BigEndian.AppendUint64(seed, x)
	}
	f.Add(seed)
	f.Add(make([]byte, 8*MaxSums))
	f.Fuzz(func(t *testing.T, data []byte) {
		var got Sums
		n := min(len(data)/8, MaxSums)
		for i := range n {
			for _, b := range data[8*i : 8*i+8] {
				got[i] = got[i]<<8 | uint64(b)
			}
		}
		items, ok := Solve(got[:n])
		if !ok {
			return
		}
		var check Sums
		for _, x := range items {
			check.Toggle(x)
		}
		if n > 0 && len(items) >= n || !slices.Equal(check[:n], got[:n]) {
			t.Fatalf("%x do not have these sums", items)
		}
	})
}

func BenchmarkSolve(b *testing.B) {
	for _, d := range []int{1, 5, 15, 31} {
		b.Run(fmt.Sprintf("d=%d", d), func(b *testing.B) {
			r := rand.New(rand.NewPCG(1, uint64(d)))
			s := NewSketch(1)
			fill(s, r, d)
			sums := s.Sums()
			for b.Loop() {
				if _, ok := Solve(sums[:d+1]); !ok {
					b.Fatal("not solved")
				}
			}
		})
	}
}

// The symbols of a set do not depend on whether it has ever been large.
func TestSmallSetHasTheSameSymbols(t *testing.T) {
	small, large := NewSketch(64), NewSketch(64)
	large.expand()
	for i := range uint64(2 * smallSet) {
		for _, s := range []*Sketch{small, large} {
			if s.Add(i + 1); i%3 == 2 {
				s.Remove(i)
			}
		}
		if since := []Change{{i + 1, 1}}; !slices.Equal(small.Range(3, 64, since), large.Range(3, 64, since)) {
			t.Fatalf("the symbols differ after %d items", i+1)
		}
	}
}
