package depot

import (
	"bytes"
	"errors"
	"io"
	"os"
	"strings"
	"testing"
	"time"
)

const secret = "the code is 4711"

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func spoolWith(t testing.TB, keys map[string][32]byte) *Spool {
	s := must(OpenSpool(t.TempDir(), time.Now, [32]byte{1}))
	s.MessageKey = func(id string) ([32]byte, error) {
		if key, ok := keys[id]; ok {
			return key, nil
		}
		return [32]byte{}, ErrNotFound
	}
	return s
}

func TestACopyNeedsTheKeyOfALiveMessage(t *testing.T) {
	for _, first := range []string{"a", ""} { // received; uploaded
		keys := map[string][32]byte{"a": {2}, "b": {3}}
		s := spoolWith(t, keys)
		e := must(s.addCopy(first, Entry{Name: "code.txt"}, "", strings.NewReader(secret)))
		if first == "" {
			must(0, errors.Join(s.sent(e.Hash, "a"), s.sent(e.Hash, "b")))
		} else {
			must(s.addCopy("b", e, "", strings.NewReader(secret)))
		}

		// What the disk and the user's password give without the messages.
		data := must(os.ReadFile(s.path(e.Hash, ".data")))
		if _, err := s.seal(data[:saltSize], "data").Open(nil, chunkNonce(0), data[saltSize:], nil); err == nil {
			t.Error("the spool's key alone decrypts the file")
		}
		if plain, _ := s.Unseal("meta", must(os.ReadFile(s.path(e.Hash, ".meta")))); bytes.Contains(plain, []byte(e.Name)) || bytes.Contains(plain, []byte(`"salt"`)) {
			t.Errorf("the spool's key alone reveals %s", plain)
		}

		locked := s.withKey(s.key)
		locked.MessageKey = func(string) ([32]byte, error) { return [32]byte{}, errors.New("locked") }
		must(0, locked.Prune())
		delete(keys, "b")
		f := must(s.open(e))
		if got := must(io.ReadAll(io.NewSectionReader(f, 0, e.Size))); string(got) != secret {
			t.Errorf("with one message left: %q", got)
		}
		f.Close()

		delete(keys, "a")
		if must(0, s.Prune()); must(s.used()) != 0 {
			t.Error("files stay after their last message")
		}
	}
}

func TestAnUploadStopsWhenTheBudgetRunsOut(t *testing.T) {
	s := spoolWith(t, nil)
	s.Room = func(n int64) error {
		if must(s.used())+n > 3*chunkSize {
			return errors.New("reserved")
		}
		return nil
	}
	body := bytes.NewReader(make([]byte, 10*chunkSize))
	if _, err := s.add(Entry{}, "", body); !errors.Is(err, ErrFull) || body.Len() == 0 || must(s.used()) != 0 {
		t.Errorf("%v, with %d bytes unread and %d kept", err, body.Len(), must(s.used()))
	}
}

func FuzzMeta(f *testing.F) {
	s := spoolWith(f, map[string][32]byte{"a": {2}})
	f.Add(must(record{Entry: Entry{Name: "upload"}}.encode()))
	f.Add(must(record{Salt: make([]byte, saltSize), keys: must(s.with(nil, "a"))}.encode()))
	f.Fuzz(func(t *testing.T, plain []byte) {
		if r, err := s.decode(plain); err == nil && (r.Salt == nil) != (r.keys == nil) {
			t.Errorf("a salt and a message belong together: %+v", r)
		}
	})
}
