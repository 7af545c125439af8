package content

import (
	"errors"
	"reflect"
	"testing"

	"outrider/mesh/blob"
	"outrider/mesh/envelope/internal/format"
	"outrider/mesh/identity"
)

func sampleChanges() File {
	f := sampleFile()
	f.Changes = &Changes{Base: 1_700_000_000_000, Size: 1 << 30, Whole: blob.Root{7}}
	return f
}

func TestChangesAreNoFileToTheFirstRelease(t *testing.T) {
	body, err := sampleChanges().Encode()
	if err != nil {
		t.Fatal(err)
	}
	if f, err := ParseFile(body); err != nil || !reflect.DeepEqual(f, sampleChanges()) || f.Size() != 1<<30 {
		t.Errorf("%+v, %v", f, err)
	}
	var w wireFile
	if err := identity.UnmarshalOpen(body, &w); err != nil || w.Packed <= packZstd {
		t.Errorf("packing %d, which that release would open: %v", w.Packed, err)
	}
	for _, bad := range []*wireChanges{nil, {Whole: make([]byte, 32)}, {Whole: []byte{1}}} {
		w.Changes = bad
		body, _ := identity.Marshal(w)
		if _, err := ParseFile(body); !errors.Is(err, format.ErrMalformed) {
			t.Errorf("%+v: %v", bad, err)
		}
	}
}

func FuzzChanges(f *testing.F) {
	for _, v := range []interface{ Encode() ([]byte, error) }{sampleChanges(), Whole{identity.DeviceID{1}, 2}} {
		body, _ := v.Encode()
		f.Add(body)
	}
	f.Fuzz(func(t *testing.T, raw []byte) {
		if w, err := ParseWhole(raw); err == nil {
			body, _ := w.Encode()
			if again, err := ParseWhole(body); err != nil || again != w {
				t.Fatalf("%+v, %v", again, err)
			}
		}
		if file, err := ParseFile(raw); err == nil {
			body, _ := file.Encode()
			if again, err := ParseFile(body); err != nil || !reflect.DeepEqual(again, file) {
				t.Fatalf("%+v, %v", again, err)
			}
		}
	})
}
