package content

import (
	"bytes"
	"testing"
)

func FuzzSaved(f *testing.F) {
	seed, err := Saved{Item: Item{Space: "saved/entry", Key: "k", Body: []byte("{}")}, Lasting: Lasting{Repeats: 7, Age: 9}, File: []byte{1}}.Encode()
	if s, perr := ParseSaved(seed); err != nil || perr != nil || s.Repeats != 7 || s.Age != 9 || len(s.File) != 1 {
		f.Fatalf("read back %+v, %v, %v", s, err, perr)
	}
	f.Add(seed)
	f.Fuzz(func(t *testing.T, body []byte) {
		s, err := ParseSaved(body)
		if err != nil {
			return
		}
		once, err := s.Encode()
		again, perr := ParseSaved(once)
		if err != nil || perr != nil || !IsSavedSpace(s.Space) || again.Lasting != s.Lasting || !bytes.Equal(again.Body, s.Body) || !bytes.Equal(again.File, s.File) {
			t.Fatalf("%+v became %+v, %v, %v", s, again, err, perr)
		}
	})
}
