package index

import (
	"testing"
	"unsafe"
)

// The index's memory budget assumes 64 bytes per bundle.
func TestEntryIsSixtyFourBytes(t *testing.T) {
	if n := unsafe.Sizeof(Entry{}); n != 64 {
		t.Fatalf("an entry takes %d bytes", n)
	}
}
