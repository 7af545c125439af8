package machine

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"golang.org/x/sys/unix"
)

// Unlocking such a mapping would expose its data to swap.
func TestMappingsWithPrivateDataAreLeftAlone(t *testing.T) {
	check := func(err error) {
		if t.Helper(); err != nil {
			t.Fatal(err)
		}
	}
	f, err := os.Create(filepath.Join(t.TempDir(), "mapped file"))
	check(err)
	defer f.Close()
	check(f.Truncate(1))
	data, err := unix.Mmap(int(f.Fd()), 0, 1, unix.PROT_READ, unix.MAP_PRIVATE)
	check(err)
	defer unix.Munmap(data)
	listed := func() bool {
		return slices.ContainsFunc(fileMappings(), func(m mapping) bool { return filepath.Base(m.path) == "mapped file" })
	}
	clean := listed()
	check(unix.Mprotect(data, unix.PROT_READ|unix.PROT_WRITE))
	writable := listed()
	data[0] = 1
	check(unix.Mprotect(data, unix.PROT_READ))
	if !clean || writable || listed() {
		t.Errorf("listed when clean: %v, when writable: %v, once written: %v", clean, writable, listed())
	}
}
