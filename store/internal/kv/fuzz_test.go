package kv

import (
	"testing"

	"github.com/dgraph-io/badger/v4/y"
)

// FuzzSave: whatever a disk makes of badger's files, looking through them ends,
// and what comes out is sound when it is looked through again.
func FuzzSave(f *testing.F) {
	f.Add([]byte("Bdgr\x00\x00\x00\x08\x00\x00\x00\x00\x00\x00\x00\x00"))
	f.Add(appendFin(make([]byte, logHeader), 7))
	f.Add([]byte("\x00\x00\x00\x00abcdefgh\x00\x00\x00\x00\x00\x00\x00\x00\x00\x01\x10\x01\x00\x00\x00\x02"))
	f.Fuzz(func(t *testing.T, raw []byte) {
		log, _ := salvageLog(append([]byte{}, raw...))
		if _, s := salvageLog(log); s.lost || s.repaired > 0 {
			t.Errorf("a saved log is damaged: %+v", s)
		}
		walkLog(log, func(key []byte, _ y.ValueStruct) { y.ParseKey(key) })
		table, _ := salvageTable(append([]byte{}, raw...))
		if len(table) > 0 {
			if _, s := salvageTable(table); !s.intact() {
				t.Errorf("a saved table is damaged: %+v", s)
			}
		}
		m, found := parseManifest(append([]byte{}, raw...))
		if _, again := parseManifest(m.encode()); found == manifestIntact && again != manifestIntact {
			t.Error("a manifest written again cannot be read")
		}
	})
}
