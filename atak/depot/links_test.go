package depot

import (
	"bytes"
	"crypto/rand"
	"errors"
	"io"
	"testing"
)

func TestALinkedFileIsReadFromItsMessagesAndEndsWithThem(t *testing.T) {
	data := make([]byte, 3*chunkSize+5)
	rand.Read(data)
	keys := map[string][32]byte{"a": {2}, "b": {3}}
	s := spoolWith(t, keys)
	s.OpenMessage = func(string) (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(data)), nil }
	var e Entry
	for message := range keys {
		e = must(s.addCopy(message, Entry{}, "", bytes.NewReader(data)))
		s.link(e.Hash, message)
	}
	delete(keys, "a")
	f := must(s.open(e))
	defer f.Close()
	for _, from := range []int64{chunkSize + 7, 0} { // forward, then back
		if got := must(io.ReadAll(io.NewSectionReader(f, from, e.Size-from))); !bytes.Equal(got, data[from:]) {
			t.Errorf("from %d: got %d other bytes, want the file's", from, len(got))
		}
	}
	if got := must(s.used()); got > maxMeta {
		t.Errorf("the spool has %d bytes, want only the entry", got)
	}

	data = data[:chunkSize]
	short := must(s.open(e))
	defer short.Close()
	if _, err := io.ReadAll(io.NewSectionReader(short, 0, e.Size)); err == nil {
		t.Error("reading a truncated message: got no error, want one")
	}
	delete(keys, "b")
	if _, err := s.Find(e.Hash); !errors.Is(err, ErrNotFound) {
		t.Errorf("after its last message: got %v, want ErrNotFound", err)
	}
}
