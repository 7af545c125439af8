package kv

import (
	"bytes"
	"fmt"
	"runtime/pprof"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// compactors counts the running compactors of the test's own databases.
func compactors(t *testing.T) (n int) {
	var stacks strings.Builder
	if err := pprof.Lookup("goroutine").WriteTo(&stacks, 2); err != nil {
		t.Fatal(err)
	}
	for stack := range strings.SplitSeq(stacks.String(), "\n\n") {
		if strings.Contains(stack, "synctest bubble") && strings.Contains(stack, ".runCompactor(") {
			n++
		}
	}
	return n
}

func TestCompactorsRunOnlyWhileTheyHaveWork(t *testing.T) {
	for _, resumed := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			d, err := Open(t.TempDir(), Options{NoSync: true, ReadOnly: resumed})
			if err != nil {
				t.Fatal(err)
			}
			defer d.Close()
			if err := d.Resume(); err != nil {
				t.Fatal(err)
			}
			wantCompactors := func(when string, want int) {
				t.Helper()
				synctest.Wait()
				if got := compactors(t); got != want {
					t.Fatalf("resumed %v: compactors %s = %d, want %d", resumed, when, got, want)
				}
			}
			time.Sleep(time.Minute)
			wantCompactors("of an idle index", 0)

			value := bytes.Repeat([]byte{7}, 64<<10)
			for i := range 10 * memTable / len(value) { // writes would stall without compactors
				var b Batch
				b.Set(fmt.Append(nil, "key", i%20), value)
				if err := d.Write(&b); err != nil {
					t.Fatal(err)
				}
			}
			wantCompactors("after writes", 2)

			time.Sleep(time.Minute)
			wantCompactors("a minute later", 0)
			if got := d.db.Levels()[0].NumTables; got > 1 {
				t.Errorf("tables in level 0 = %d, want at most 1", got)
			}
		})
	}
}
