package changes

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"io"
	"math/rand/v2"
	"slices"
	"testing"
)

func noise(seed byte, n int) []byte {
	b := make([]byte, n)
	rand.NewChaCha8([32]byte{seed}).Read(b)
	return b
}

func versionOf(b []byte) version {
	return version{uint64(len(b)), func(w io.Writer) error {
		for part := range slices.Chunk(b, 5000) {
			if _, err := w.Write(part); err != nil {
				return err
			}
		}
		return nil
	}}
}

func patched(delta, before []byte, size int) ([]byte, error) {
	var out bytes.Buffer
	err := patch(&out, bytes.NewReader(delta), io.NewSectionReader(bytes.NewReader(before), 0, int64(len(before))), uint64(size))
	return out.Bytes(), err
}

func TestDeltaIsAboutWhatChanged(t *testing.T) {
	a, zeros := noise(1, 2<<20), make([]byte, 2<<20)
	for name, c := range map[string]struct {
		before, now []byte
		most        int
	}{
		"same":        {a, a, 400},
		"overwritten": {a, slices.Concat(a[:1e6], noise(2, 100), a[1e6+100:]), 8 << 10},
		"inserted":    {a, slices.Concat([]byte("x"), a[:1e6], noise(2, 5000), a[1e6:]), 20 << 10},
		"cut out":     {a, slices.Concat(a[:1e5], a[1e6:]), 8 << 10},
		"moved":       {a, slices.Concat(a[1e6:], a[:1e6]), 16 << 10},
		"twice":       {a, slices.Concat(a, a), len(a) + 16<<10},
		"zeros":       {zeros, slices.Concat(zeros[:1e6], []byte("x"), zeros[1e6:]), 20 << 10},
	} {
		var delta bytes.Buffer
		if err := diff(&delta, versionOf(c.before), versionOf(c.now)); err != nil || delta.Len() > c.most {
			t.Errorf("%s: %d bytes, at most %d: %v", name, delta.Len(), c.most, err)
		}
		if got, err := patched(delta.Bytes(), c.before, len(c.now)); err != nil || !bytes.Equal(got, c.now) {
			t.Errorf("%s: it is another file: %v", name, err)
		}
	}
	if err := diff(io.Discard, versionOf(a), versionOf(noise(2, len(a)))); !errors.Is(err, errTooMuch) {
		t.Errorf("another file: %v", err)
	}
}

func steps(result []byte, numbers ...uint64) (b []byte) {
	for _, n := range append(numbers, 0) {
		b = binary.AppendUvarint(b, n)
	}
	sum := sha256.Sum256(result)
	return append(b, sum[:]...)
}

func TestDeltaThatIsRefused(t *testing.T) {
	a := noise(1, 1000)
	const all = 1000<<1 | 1
	if _, err := patched(steps(a, all, 0), a, 1000); err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		delta []byte
		size  int
	}{
		"a bomb of copies":    {steps(slices.Concat(a, a), all, 0, all, 0), 2000},
		"more than announced": {steps(a, all, 0), 999},
		"less than announced": {steps(a, all, 0), 1001},
		"beyond the end":      {steps(a, all, 1), 1000},
		"far beyond":          {steps(a, all, 1<<63), 1000},
		"a tiny copy":         {steps(a[:1], 1<<1|1, 0), 1},
		"another version":     {steps(noise(2, 1000), all, 0), 1000},
		"more behind it":      {append(steps(a, all, 0), 0), 1000},
		"cut":                 {steps(a, all, 0)[:2], 1000},
	} {
		if got, err := patched(c.delta, a, c.size); !errors.Is(err, errDelta) || len(got) > min(c.size, len(a)) {
			t.Errorf("%s: %d bytes, %v", name, len(got), err)
		}
	}
}

func FuzzDelta(f *testing.F) {
	before := noise(1, 20_000)
	f.Add(steps(before, 20_000<<1|1, 0), uint16(20_000))
	f.Add([]byte{6, 1, 2, 3, 0}, uint16(3))
	f.Fuzz(func(t *testing.T, b []byte, n uint16) {
		if got, _ := patched(b, before, int(n)); len(got) > min(int(n), len(before)+len(b)) {
			t.Fatalf("%d bytes come of %d", len(got), len(b))
		}
		at := int(n) % len(before)
		now := slices.Concat(before[at:], b, before[:at])
		var delta bytes.Buffer
		if err := diff(&delta, versionOf(before), versionOf(now)); errors.Is(err, errTooMuch) {
			return
		}
		if got, err := patched(delta.Bytes(), before, len(now)); err != nil || !bytes.Equal(got, now) {
			t.Fatalf("it is another file: %v", err)
		}
	})
}
