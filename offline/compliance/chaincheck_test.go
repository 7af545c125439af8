package compliance

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// Each record is damaged in turn, so that the first and last of a file and of the archive are among them.
func TestReadersReportAChangedRecord(t *testing.T) {
	const records = 24
	var reported []uint64
	o := Options{Dir: t.TempDir(), MaxBytes: MinMaxBytes, OnDamage: func(f Finding) { reported = append(reported, f.Record) }}
	j, err := Open(o)
	must(t, err)
	notes(t, j, 1, records)
	signature, err := aNotary(t).Sign(j.Unsigned())
	must(t, err)
	must(t, j.Seal(signature))
	must(t, j.Close())
	files, err := rotatedFiles(o.Dir, DefaultPrefix)
	if err != nil || len(files) == 0 {
		t.Fatalf("rotated files = %v, %v; want some", files, err)
	}
	ignore := func([]byte, *Record) error { return nil }
	search := func(n uint64) error { return o.Scan(func(g *Glimpse) bool { return g.N == n }, ignore) }
	expect := func(reader string, err error, want ...uint64) {
		t.Helper()
		if got := slices.Compact(reported); err != nil || !slices.Equal(got, want) {
			t.Errorf("%s reports the records %v, %v; want %v", reader, got, err, want)
		}
		reported = nil
	}
	reindex := func() {
		must(t, os.RemoveAll(filepath.Join(o.Dir, indexFolder)))
		must(t, o.Index())
		must(t, o.Index())
	}
	var n uint64
	for _, path := range append(files, filepath.Join(o.Dir, DefaultPrefix+".log")) {
		whole, err := os.ReadFile(path)
		must(t, err)
		for line := range bytes.Lines(whole) {
			n++
			damage := func(from, to string) {
				must(t, os.WriteFile(path, bytes.Replace(whole, line, bytes.Replace(line, []byte(from), []byte(to), 1), 1), 0o600))
			}
			reindex()
			expect("a search of the sound archive", search(n))
			damage("mora", "mori")
			expect("a search with an older index", search(n), n)
			expect("Each", o.Each(ignore), n)
			reindex()
			expect("a search that no longer matches it", search(0), n)
			damage("{", "[")
			reindex()
			expect(fmt.Sprint("a search past the malformed line ", n), search(0), 0)
			must(t, os.WriteFile(path, whole, 0o600))
		}
	}
}

func TestManyNotesHideNoFault(t *testing.T) {
	var v verifier
	for range maxFindings {
		v.addFinding(NoteRemoved, linePos{}, 0, "an attachment was deleted")
	}
	v.addFinding(FindChanged, linePos{}, 0, "a record was changed")
	if v.rep.Sound() || len(v.rep.Findings) != maxFindings || v.rep.More != 1 {
		t.Errorf("sound = %v with %d + %d findings, want false with %d + 1", v.rep.Sound(), len(v.rep.Findings), v.rep.More, maxFindings)
	}
}
