package content

import (
	"bytes"
	"testing"
)

func FuzzVerification(f *testing.F) {
	for _, seed := range [][]byte{nil, {0}, {1}, {1, 1}, {3}, {6}, bytes.Repeat([]byte{3}, 33)} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		if v := parseVerification(b); v != (Verification{}) && (v.Step.String() == "" || !bytes.Equal(v.bytes(), b)) {
			t.Errorf("%x is read as %+v", b, v)
		}
	})
}
