package fileseal

import (
	"crypto/rand"
	"io"
	"math"
	"strings"
	"testing"

	"outrider/mesh/envelope/internal/format"
)

type leafSink struct{ n int }

func (s *leafSink) WriteLeaf(_ int, data []byte) error { s.n += len(data); return nil }

func BenchmarkEncryptFile(b *testing.B) {
	const size = 5 << 20
	raw := make([]byte, size)
	rand.Read(raw)
	b.SetBytes(size)
	b.ReportAllocs()
	var sealed Seal
	for b.Loop() {
		var err error
		if sealed, _, err = Encrypt(strings.NewReader(string(raw)), &leafSink{}, format.PadBucket); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(math.Round(10000*(float64(sealed.Blob.Length)/size-1))/100, "overhead-%")
}

func BenchmarkDecryptFile(b *testing.B) {
	const size = 5 << 20
	raw := make([]byte, size)
	rand.Read(raw)
	var l leafStore
	sealed, _, err := Encrypt(strings.NewReader(string(raw)), &l, format.PadBucket)
	if err != nil {
		b.Fatal(err)
	}
	b.SetBytes(size)
	b.ReportAllocs()
	for b.Loop() {
		if err := Decrypt(sealed, &l, io.Discard); err != nil {
			b.Fatal(err)
		}
	}
}
