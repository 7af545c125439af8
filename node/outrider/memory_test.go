package main

import (
	"os"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// Neither the program nor the unit lets open keys get to a disk.
func TestKeysReachNoDisk(t *testing.T) {
	guardMemory()
	dumpable, err := unix.PrctlRetInt(unix.PR_GET_DUMPABLE, 0, 0, 0, 0)
	var core unix.Rlimit
	if err != nil || unix.Getrlimit(unix.RLIMIT_CORE, &core) != nil || dumpable != 0 || core != (unix.Rlimit{}) {
		t.Errorf("dumpable %d (%v), cores up to %+v", dumpable, err, core)
	}
	if err := unix.Prctl(unix.PR_SET_DUMPABLE, 1, 0, 0, 0); err != nil { // the other tests look into this process
		t.Error(err)
	}
	raw, err := os.ReadFile("../dist/outrider.service")
	if err != nil {
		t.Fatal(err)
	}
	for _, line := range []string{"MemorySwapMax=0", "LimitCORE=0"} {
		if !strings.Contains(string(raw), "\n"+line+"\n") {
			t.Errorf("the unit lacks %s", line)
		}
	}
}
