package backup

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"math"
	"runtime"
	"slices"
	"testing"
	"time"

	"outrider/mesh/identity/kdf"
)

var cost = kdf.Floor()

var sample = []struct {
	Entry
	content string
}{
	{Entry{Name: "users", Dir: true, Mode: 0o700}, ""},
	{Entry{Name: "users/a", Mode: 0o600, Size: 5}, "hello"},
	{Entry{Name: "users/empty", Mode: 0o640}, ""},
	{Entry{Name: "Straße 1.txt", Mode: 0o600, Size: 3}, "abc"},
}

func made(t *testing.T) []byte {
	t.Helper()
	var out bytes.Buffer
	w, err := Create(t.Context(), &out, []byte("a good password"), cost, Info{Network: "eagle", Node: "n", Taken: time.UnixMilli(1234), Program: "1", Files: 4, Bytes: 8})
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range sample {
		if err := w.Add(s.Entry, bytes.NewReader([]byte(s.content))); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

// all reads a backup to its end.
func all(raw []byte, password string) (info Info, got []Entry, contents []string, err error) {
	r, err := Open(context.Background(), bytes.NewReader(raw), []byte(password))
	if err != nil {
		return info, nil, nil, err
	}
	defer r.Close()
	for {
		e, err := r.Next()
		if errors.Is(err, io.EOF) {
			return r.Info(), got, contents, nil
		}
		if err != nil {
			return info, got, contents, err
		}
		b, err := io.ReadAll(r)
		if err != nil {
			return info, got, contents, err
		}
		got, contents = append(got, e), append(contents, string(b))
	}
}

func TestReadsWhatItWrote(t *testing.T) {
	info, got, contents, err := all(made(t), "a good password")
	if err != nil {
		t.Fatal(err)
	}
	if info.Network != "eagle" || info.Node != "n" || !info.Taken.Equal(time.UnixMilli(1234)) || info.Files != 4 || info.Bytes != 8 {
		t.Errorf("info %+v", info)
	}
	for i, s := range sample {
		if got[i] != s.Entry || contents[i] != s.content {
			t.Errorf("entry %d: %+v %q", i, got[i], contents[i])
		}
	}
}

func TestSaysWhatIsWrong(t *testing.T) {
	raw := made(t)
	changed := func(at int) []byte { b := bytes.Clone(raw); b[at] ^= 1; return b }
	for name, c := range map[string]struct {
		raw      []byte
		password string
		want     error
	}{
		"another password":  {raw, "a good passwore", ErrPassword},
		"another file":      {[]byte("hello"), "a good password", ErrNoBackup},
		"empty":             {nil, "a good password", ErrNoBackup},
		"a later version":   {changed(len(magic)), "a good password", ErrLater},
		"cut in the middle": {raw[:len(raw)-20], "a good password", ErrCut},
		"cut in the lock":   {raw[:40], "a good password", ErrCut},
		"last byte changed": {changed(len(raw) - 1), "a good password", ErrDamaged},
	} {
		if _, _, _, err := all(c.raw, c.password); !errors.Is(err, c.want) {
			t.Errorf("%s: %v, want %v", name, err, c.want)
		}
	}
}

// Chunks cannot be left out, put elsewhere or taken for the last one.
func TestChunksHaveTheirPlace(t *testing.T) {
	var out bytes.Buffer
	w, err := Create(t.Context(), &out, []byte("a good password"), cost, Info{})
	if err != nil {
		t.Fatal(err)
	}
	content := make([]byte, 3*chunkSize)
	rand.Read(content)
	if err := errors.Join(w.Add(Entry{Name: "a", Size: int64(len(content))}, bytes.NewReader(content)), w.Close()); err != nil {
		t.Fatal(err)
	}
	raw := out.Bytes()
	start := len(magic) + 3 + int(raw[len(magic)+1])<<8 + int(raw[len(magic)+2])
	size := 4 + chunkSize + 16
	first, second, rest := raw[start:start+size], raw[start+size:start+2*size], raw[start+2*size:]
	if _, _, _, err := all(raw, "a good password"); err != nil {
		t.Fatal(err)
	}
	for name, chunks := range map[string][][]byte{"left out": {first, rest}, "exchanged": {second, first, rest}, "cut off": {first, second}} {
		if _, _, _, err := all(slices.Concat(append([][]byte{raw[:start]}, chunks...)...), "a good password"); err == nil {
			t.Errorf("%s: nobody noticed", name)
		}
	}
}

func TestNamesStayInTheFolder(t *testing.T) {
	for _, name := range []string{"", ".", "..", "../a", "/a", "a/../b", "a//b", "a/", "a\\b", "a\x00b"} {
		if checkName(name) == nil {
			t.Errorf("%q is taken", name)
		}
	}
}

// zeros is a large file that costs nothing.
type zeros struct{}

func (zeros) Read(p []byte) (int, error) { clear(p); return len(p), nil }

// A board with little memory makes and reads backups of any size.
func TestMemoryIsFlat(t *testing.T) {
	const size = 256 << 20
	in, out := io.Pipe()
	done := make(chan error, 1)
	go func() {
		w, err := Create(context.Background(), out, []byte("a good password"), cost, Info{})
		if err == nil {
			err = errors.Join(w.Add(Entry{Name: "a", Size: size}, zeros{}), w.Close())
		}
		done <- errors.Join(err, out.Close())
	}()
	r, err := Open(t.Context(), in, []byte("a good password"))
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	if _, err := r.Next(); err != nil {
		t.Fatal(err)
	}
	most, n := uint64(0), int64(0)
	for buf := make([]byte, 1<<20); ; {
		m, err := r.Read(buf)
		if n += int64(m); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			t.Fatal(err)
		}
		if n%(64<<20) < 1<<16 {
			var s runtime.MemStats
			runtime.GC()
			runtime.ReadMemStats(&s)
			most = max(most, s.HeapAlloc)
		}
	}
	if _, err := r.Next(); !errors.Is(err, io.EOF) || n != size || most > 32<<20 {
		t.Errorf("%d of %d bytes, %d of heap, %v", n, size, most, err)
	}
	if err := <-done; err != nil {
		t.Fatal(err)
	}
}

func plain(t testing.TB, heads ...any) []byte {
	var out []byte
	for _, h := range heads {
		if s, ok := h.(string); ok {
			out = append(out, s...)
			continue
		}
		b, err := h.(recordHeader).encode()
		if err != nil {
			t.Fatal(err)
		}
		out = append(out, b...)
	}
	return out
}

// FuzzStream reads what stands inside the seal: a backup made by somebody else
// with the password must not harm who reads it.
func FuzzStream(f *testing.F) {
	info := recordHeader{Kind: kindInfo, Node: "n", Files: 1, Size: 3}
	f.Add(plain(f, info, recordHeader{Kind: kindDir, Name: "d"}, recordHeader{Kind: kindFile, Name: "d/a", Size: 3}, "abc", recordHeader{Kind: kindEnd, Files: 2, Size: 3}))
	f.Add(plain(f, info, recordHeader{Kind: kindFile, Name: "../a", Size: 3}, "abc"))
	f.Add(plain(f, info, recordHeader{Kind: kindFile, Name: "a", Size: math.MaxInt64}, "abc"))
	f.Fuzz(func(t *testing.T, raw []byte) {
		r, err := newPlainReader(bytes.NewReader(raw))
		if err != nil {
			return
		}
		total := int64(0)
		for {
			e, err := r.Next()
			if err != nil {
				break
			}
			if checkName(e.Name) != nil {
				t.Fatalf("name %q", e.Name)
			}
			n, _ := io.Copy(io.Discard, r)
			if total += n; total > int64(len(raw)) {
				t.Fatal(fmt.Sprint(total, " bytes out of ", len(raw)))
			}
		}
	})
}

// FuzzFile reads files that are no backups, or damaged ones, without the work of
// a password.
func FuzzFile(f *testing.F) {
	key := make([]byte, 32)
	aead, err := newCipher(key)
	if err != nil {
		f.Fatal(err)
	}
	var out bytes.Buffer
	s := &chunkEncrypter{w: &out, aead: aead}
	if _, err := s.Write([]byte("abc")); err != nil {
		f.Fatal(err)
	}
	if err := s.close(); err != nil {
		f.Fatal(err)
	}
	f.Add(out.Bytes())
	f.Add([]byte{0x80, 0, 0, 0})
	f.Fuzz(func(t *testing.T, raw []byte) {
		n, err := io.Copy(io.Discard, &chunkDecrypter{r: bytes.NewReader(raw), aead: aead})
		if err == nil && n > int64(len(raw)) {
			t.Fatalf("%d bytes out of %d", n, len(raw))
		}
	})
}

// Programs written for earlier releases may compare Readers. This line compiles only while they can.
var _ map[Reader]bool
