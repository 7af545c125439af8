package bundle

import (
	"bytes"
	"math"
	"testing"
)

// The hop part is read and written as the CBOR library does it.
func FuzzHopAgreesWithLibrary(f *testing.F) {
	for _, v := range []uint64{0, 23, 24, 255, 256, 65535, 65536, math.MaxUint32, math.MaxUint64} {
		raw := must(encMode.Marshal([]uint64{v, v, v}))
		f.Add(raw)
		f.Add(raw[:len(raw)-1])
		f.Add(append(raw, 0))
	}
	f.Add([]byte{0x98, 3, 0x18, 1, 2, 3})
	f.Add([]byte{0x83, 1, 0x20, 0x1c})
	f.Fuzz(func(t *testing.T, raw []byte) {
		h, err := ParseHop(raw)
		if len(h.extra) > 0 {
			return
		}
		var fields []any
		var v []uint64
		valid := decMode.Unmarshal(raw, &fields) == nil && len(fields) == 3
		for _, field := range fields {
			n, ok := field.(uint64)
			v, valid = append(v, n), valid && ok
		}
		if valid != (err == nil) {
			t.Fatalf("%x is valid: %v, yet the error is %v", raw, valid, err)
		}
		if !valid {
			return
		}
		want := must(encMode.Marshal([]uint64{min(v[0], math.MaxUint32), min(v[1], math.MaxUint8), min(v[2], MaxBudget)}))
		if got := h.Append(nil); !bytes.Equal(got, want) {
			t.Fatalf("%x is written as %x, want %x", raw, got, want)
		}
	})
}
