package cameras

import (
	"encoding/json"
	"testing"
)

// No list that is read lets in who has no token. The rest is tested with its
// calls, in node/api/whip.
func FuzzList(f *testing.F) {
	good, _ := json.Marshal(map[string]hashes{"gate": {hash("a"), hash("b")}})
	f.Add(good)
	f.Add([]byte(`{"gate":{}}`))
	f.Fuzz(func(t *testing.T, raw []byte) {
		known, err := parse(raw)
		if err != nil {
			return
		}
		for name := range known {
			if (&Cameras{known: known}).Admit(name, "", Either) == nil {
				t.Errorf("%q needs no token", name)
			}
		}
	})
}
