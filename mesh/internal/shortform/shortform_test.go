package shortform

import (
	"bytes"
	"slices"
	"testing"
	"time"

	"outrider/mesh/bundle"
)

func roundTrip(t testing.TB, b bundle.Bundle) {
	t.Helper()
	back, err := ParseBody(Body(b))
	if err == nil {
		back.Hop, err = ParseHop(Hop(b.Hop))
	}
	if err != nil || !bytes.Equal(back.Append(nil), b.Append(nil)) {
		t.Fatalf("%x became %x, %v", b.Append(nil), back.Append(nil), err)
	}
}

// Every bundle comes back the same, also one of a later version, and no input crashes the parsers.
func FuzzShortForm(f *testing.F) {
	for _, c := range []struct {
		bundle.Header
		size int
	}{
		{bundle.Header{Kind: bundle.KindMessage, Lifetime: 72 * time.Hour}, 19},
		{bundle.Header{Kind: bundle.KindBlob, Lifetime: 61 * time.Minute, Precedence: bundle.Flash, Flags: 7}, 18},
		{bundle.Header{Kind: bundle.KindControl, Lifetime: bundle.MaxLifetime}, 20},
		{bundle.Header{Kind: bundle.KindMessage, Lifetime: time.Hour, Serial: bundle.Serial{Number: 128, Key: [16]byte{3}}}, 35},
		{bundle.Header{Kind: 5, Lifetime: time.Minute}, 31},
		{bundle.Header{Kind: bundle.KindEpoch, Lifetime: time.Minute, Flags: 8}, 33},
	} {
		c.Version, c.Tag, c.Commitment = bundle.Version, [8]byte{1}, [8]byte{2}
		b, err := bundle.New(c.Header, []byte("payload"), 0)
		if got := len(Body(b)) - len(b.Payload); err != nil || got != c.size {
			f.Errorf("%+v takes %d bytes, want %d: %v", c.Header, got, c.size, err)
		}
		f.Add(b.Append(nil))
		f.Add(Body(b))
		raw := b.Header.Raw() // with one more hop field and one more header key
		later, err := bundle.Parse(slices.Concat([]byte{5, 0x84, 1, 2, 3, 4, byte(len(raw) + 2), raw[0] + 1}, raw[1:], []byte{9, 1, 0}))
		if err != nil {
			f.Fatal(err)
		}
		f.Add(later.Append(nil))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		if b, err := bundle.Parse(data); err == nil {
			roundTrip(t, b)
		}
		if b, err := ParseBody(data); err == nil {
			b.Hop, _ = ParseHop(b.Payload) // zero if it is none
			roundTrip(t, b)
		}
	})
}
