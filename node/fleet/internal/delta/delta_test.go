package delta

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"
)

func noise(seed byte, n int) []byte {
	b := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{seed}).Read(b)
	return b
}

func section(b []byte) *io.SectionReader {
	return io.NewSectionReader(bytes.NewReader(b), 0, int64(len(b)))
}

// roundTrip returns the delta from base to target, after checking that it gives the target.
func roundTrip(tb testing.TB, base, target []byte) []byte {
	tb.Helper()
	var delta, got bytes.Buffer
	if err := Make(tb.Context(), &delta, section(base), section(target)); err != nil {
		tb.Fatal(err)
	}
	if err := Apply(&got, section(base), bytes.NewReader(delta.Bytes()), int64(len(target))); err != nil {
		tb.Fatal(err)
	}
	if !bytes.Equal(got.Bytes(), target) {
		tb.Fatalf("got other bytes (%d), want the target (%d)", got.Len(), len(target))
	}
	return delta.Bytes()
}

// moved adds a constant to one word in every stride bytes.
func moved(b []byte, stride int) []byte {
	b = bytes.Clone(b)
	for i := 0; i+wordSize <= len(b); i += stride {
		binary.LittleEndian.PutUint32(b[i:], word(b[i:])+0x1a0)
	}
	return b
}

func TestDeltasAreSmallAndExact(t *testing.T) {
	base := noise(1, blockSize+50_000)
	for name, c := range map[string]struct {
		target []byte
		most   int
	}{
		"empty":               {nil, 100},
		"unchanged":           {base, 100},
		"one whole block":     {base[:blockSize], 100},
		"start removed":       {base[777:], 100},
		"halves swapped":      {slices.Concat(base[500_001:], base[:500_001]), 200},
		"added at both ends":  {slices.Concat(noise(2, 1000), base, noise(3, 1000)), 2200},
		"added across blocks": {slices.Concat(base[:blockSize-500], noise(2, 1000), base[blockSize-500:]), 1200},
		"addresses moved":     {moved(base[3:], 51), 1000},
		"every entry moved":   {moved(base[24:], wordSize), 2000},
		"unrelated":           {noise(2, 10_000), 10_100},
	} {
		t.Run(name, func(t *testing.T) {
			if got := len(roundTrip(t, base, c.target)); got > c.most {
				t.Errorf("delta has %d bytes, want at most %d", got, c.most)
			}
		})
	}
}

// Nodes apply deltas that other releases made, so these bytes must keep their meaning.
const goldenBlock = "\x06" + "\x08\x04\x02" + "\x13\x03\x00" + "\x02--" + "\x02\x01\x03" + "\x02\x02\x01"

func applyPlain(blocks string, size int64) (string, error) {
	var got bytes.Buffer
	err := applyBlocks(&got, section([]byte("abcdefgh")), bufio.NewReader(section([]byte(blocks))), size)
	return got.String(), err
}

func TestFormat(t *testing.T) {
	if got, err := applyPlain(goldenBlock, 9); got != "eggh--abb" || err != nil {
		t.Errorf("got %q, %v; want eggh--abb", got, err)
	}
	for name, blocks := range map[string]string{
		"copy before the base": "\x03\x01\x04\x00\x00\x00\x00",
		"copy beyond the base": "\x03\x0a\x04\x00\x00\x00\x00",
		"too much output":      "\x03\x00\x05\x00\x00\x00\x00",
		"too little output":    "\x03\x00\x03\x00\x00\x00\x00",
		"missing literals":     "\x03\x00\x00\x04\x00\x00\x00",
		"correction outside":   "\x03\x00\x04\x00\x00\x01\x04\x01\x02",
		"trailing bytes":       "\x03\x00\x04\x00\x00\x00\x00\x00",
		"huge column":          "\xff\xff\xff\xff\x7f",
	} {
		if _, err := applyPlain(blocks, 4); !errors.Is(err, ErrMalformed) {
			t.Errorf("%s: got %v, want ErrMalformed", name, err)
		}
	}
}

func TestTruncatedDeltaIsRefused(t *testing.T) {
	base := noise(1, 1000)
	delta := roundTrip(t, base, moved(base, 100))
	for n := range delta {
		if err := Apply(io.Discard, section(base), section(delta[:n]), 1000); !errors.Is(err, ErrMalformed) {
			t.Errorf("%d of %d bytes: got %v, want ErrMalformed", n, len(delta), err)
		}
	}
}

func TestMakeEndsWithItsContext(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := Make(ctx, io.Discard, section(nil), section(noise(1, 10))); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want context.Canceled", err)
	}
}

// A repeated is an endless file.
type repeated []byte

func (r repeated) ReadAt(b []byte, at int64) (n int, _ error) {
	for n < len(b) {
		n += copy(b[n:], r[(int(at)+n)%len(r):])
	}
	return n, nil
}

// allocated returns the bytes that work allocates, which bound its peak memory.
func allocated(tb testing.TB, work func() error) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	if err := work(); err != nil {
		tb.Fatal(err)
	}
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}

func TestMemoryIsBounded(t *testing.T) {
	const size, applyMemory = 64 << 20, 16 << 20
	part := noise(1, blockSize)
	base, target := io.NewSectionReader(repeated(part), 0, size), io.NewSectionReader(repeated(moved(part, 1000)), 0, size)
	var delta bytes.Buffer
	if got := allocated(t, func() error { return Make(t.Context(), &delta, base, target) }); got > MakeMemory {
		t.Errorf("Make allocated %d bytes, want at most %d", got, MakeMemory)
	}
	if got := allocated(t, func() error { return Apply(io.Discard, base, &delta, size) }); got > applyMemory {
		t.Errorf("Apply allocated %d bytes, want at most %d", got, applyMemory)
	}
}

func FuzzApply(f *testing.F) {
	f.Add(goldenBlock, uint8(9))
	f.Add(string(roundTrip(f, nil, []byte("new"))), uint8(3))
	f.Fuzz(func(t *testing.T, data string, size uint8) {
		_ = Apply(io.Discard, section(nil), section([]byte(data)), int64(size))
		if got, err := applyPlain(data, int64(size)); err == nil && len(got) != int(size) {
			t.Errorf("got %d bytes, want %d", len(got), size)
		}
	})
}

func FuzzRoundTrip(f *testing.F) {
	f.Add(noise(1, 300), moved(noise(1, 400)[7:], 60))
	f.Fuzz(func(t *testing.T, base, target []byte) { roundTrip(t, base, target) })
}
