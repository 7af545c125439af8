package apitoken

import (
	"errors"
	"os"
	"testing"
)

// No file that was written without the secret makes a token valid.
func FuzzTokenFile(f *testing.F) {
	for _, seed := range []string{"", "{}", "0123456789abcdef{}", `0123456789abcdef{"scope":"read","keys":"AAAA"}`} {
		f.Add([]byte(seed))
	}
	s := &Store{dir: f.TempDir()}
	f.Fuzz(func(t *testing.T, raw []byte) {
		const token = Prefix + "secret"
		if err := os.WriteFile(s.path(idOf(token)), raw, 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := s.Verify(token); !errors.Is(err, ErrInvalid) {
			t.Errorf("got %v", err)
		}
	})
}
