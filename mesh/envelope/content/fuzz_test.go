package content

import (
	"errors"
	"maps"
	"reflect"
	"slices"
	"testing"

	"outrider/mesh/envelope/internal/format"
)

// FuzzContent: every body reads to a value that is written and read back the
// same, or is malformed.
func FuzzContent(f *testing.F) {
	kinds := slices.Sorted(maps.Keys(decoders))
	for _, c := range contents(f) {
		body, err := c.value.Encode()
		if err != nil {
			f.Fatal(err)
		}
		for k := range kinds {
			f.Add(uint8(k), body)
		}
	}
	f.Fuzz(func(t *testing.T, kind uint8, raw []byte) {
		decode := decoders[kinds[int(kind)%len(kinds)]]
		v, err := decode(raw)
		if err != nil {
			if !errors.Is(err, format.ErrMalformed) && !errors.Is(err, format.ErrUnsupported) {
				t.Fatal(err)
			}
			return
		}
		again, err := v.(interface{ Encode() ([]byte, error) }).Encode()
		if err != nil {
			t.Fatalf("read but not written: %v", err)
		}
		if w, err := decode(again); err != nil || !reflect.DeepEqual(v, w) {
			t.Fatalf("%+v became %+v: %v", v, w, err)
		}
	})
}
