package index

import (
	"testing"
	"unsafe"
)

// Decisions 14: at most 64 bytes for a known bundle.
func TestEntryIsSixtyFourBytes(t *testing.T) {
	if n := unsafe.Sizeof(Entry{}); n != 64 {
		t.Fatalf("an entry takes %d bytes", n)
	}
}
