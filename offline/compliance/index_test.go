package compliance

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"outrider/mesh/identity"
)

// note is the nth of some texts.
func note(n int) *Record {
	r := NewEvent(time.Unix(int64(n), 0), strings.Repeat("Wort ", n%7)+"Grüße", Event{Kind: "test"}, string(rune(n)))
	r.Sender = "mora"
	return r
}

func notes(t *testing.T, j *Journal, from, to int) {
	t.Helper()
	for n := from; n <= to; n++ {
		must(t, j.Append(note(n)))
	}
}

func scanned(o Options) (numbers []uint64, err error) {
	err = o.Scan(func(g *Glimpse) bool { return g.N%2 == 0 && bytes.Contains(g.Words, []byte("grusse")) }, func(_ []byte, r *Record) error {
		numbers = append(numbers, r.Outrider.N)
		return nil
	})
	return numbers, err
}

func evenUpTo(t *testing.T, o Options, from, to uint64, when string) {
	t.Helper()
	var want []uint64
	for n := from; n <= to; n += 2 {
		want = append(want, n)
	}
	if got, err := scanned(o); err != nil || !slices.Equal(got, want) {
		t.Fatalf("%s: %v, %v", when, got, err)
	}
}

func aNotary(t *testing.T) *Notary {
	t.Helper()
	n, err := NewNotary(identity.UserID{7}, identity.PrivateKeyFromSeed([32]byte{1}))
	must(t, err)
	return n
}

func TestScanFindsTheSameWhateverTheIndexHas(t *testing.T) {
	o := Options{Dir: t.TempDir(), MaxBytes: MinMaxBytes}
	j, err := Open(o)
	must(t, err)
	defer j.Close()
	notes(t, j, 1, 15)
	evenUpTo(t, o, 2, 15, "without an index")
	must(t, o.Index())
	evenUpTo(t, o, 2, 15, "with one")
	notes(t, j, 16, 40)
	evenUpTo(t, o, 2, 40, "with one that is behind, in files that were renamed")
	must(t, o.Index())
	evenUpTo(t, o, 2, 40, "with one that has caught up")

	files, err := filepath.Glob(filepath.Join(o.Dir, indexFolder, "*"))
	must(t, err)
	whole, err := os.ReadFile(files[0])
	must(t, err)
	must(t, os.WriteFile(files[0], whole[:len(whole)-3], 0o600))
	evenUpTo(t, o, 2, 40, "with one that is cut")
	must(t, os.WriteFile(files[0], bytes.ReplaceAll(whole, []byte("gr"), []byte("XX")), 0o600))
	if _, err := scanned(o); !errors.Is(err, ErrIndex) {
		t.Fatalf("with one that is damaged: %v", err)
	}
	evenUpTo(t, o, 2, 40, "asked again")

	must(t, o.Index())
	_, err = j.Prune(Pruning{Before: time.Unix(21, 0)}, aNotary(t).Sign)
	must(t, err)
	if _, err := os.Stat(filepath.Join(o.Dir, indexFolder)); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the index keeps the words of what was removed: %v", err)
	}
	evenUpTo(t, o, 22, 40, "pruned")
}

func FuzzIndex(f *testing.F) {
	o := Options{Dir: f.TempDir()}
	j, err := Open(o)
	if err == nil {
		err = errors.Join(j.Append(note(1), note(2)), j.Close(), o.Index())
	}
	files, _ := filepath.Glob(filepath.Join(o.Dir, indexFolder, "*"))
	if err != nil || len(files) != 1 {
		f.Fatal(err, files)
	}
	whole, err := os.ReadFile(files[0])
	if err != nil {
		f.Fatal(err)
	}
	f.Add(whole)
	f.Add(whole[indexHeaderSize:])
	f.Fuzz(func(t *testing.T, b []byte) {
		var g Glimpse
		if n := g.read(b); n > 0 && !bytes.Equal(g.append(nil), b[:n]) {
			t.Errorf("a glimpse has two forms: %x", b[:n])
		}
		must(t, os.WriteFile(files[0], b, 0o600))
		if _, err := scanned(o); err != nil && !errors.Is(err, ErrIndex) {
			t.Error(err)
		}
	})
}

func TestIDsOfALongRunAreForgottenButTheNewest(t *testing.T) {
	var s recentIDSet
	id := func(n int) string { return time.Duration(n).String() }
	for n := range 3*recentIDs + 1 {
		s.add(id(n))
	}
	if len(s.current)+len(s.previous) > 2*recentIDs || !s.has(id(2*recentIDs)) || s.has(id(0)) {
		t.Errorf("%d and %d ids", len(s.current), len(s.previous))
	}
}
