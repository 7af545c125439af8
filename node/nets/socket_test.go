package nets

import (
	"errors"
	"testing"

	"outrider/media/ptt"
)

func FuzzOrder(f *testing.F) {
	f.Add([]byte(`{"type":"press","spurt":"0123456789abcdef","precedence":3}`))
	f.Add([]byte(`{"type":"boxes","boxes":[{"to":"0123456789abcdef","box":"AA=="}]}`))
	f.Add([]byte(`{"type":"heard","spurt":"0123456789abcdef00"}`))
	f.Fuzz(func(t *testing.T, b []byte) {
		if o, err := parseOrder(b); (o.Type == "") != errors.Is(err, ptt.ErrInvalid) {
			t.Errorf("%q gives the type %q and %v", b, o.Type, err)
		}
	})
}
