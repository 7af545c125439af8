package scenario

import (
	"os"
	"slices"
	"sync"
	"testing"

	"outrider/field-tests/tier"
)

// atClean is what Clean has to undo, in the order in which it was done.
var atClean struct {
	sync.Mutex
	undo []func()
}

func onClean(undo func()) {
	atClean.Lock()
	defer atClean.Unlock()
	atClean.undo = append(atClean.undo, undo)
}

// Clean removes the programs of Binary and Shipped and the nodes of Shared. Call it at
// the end of TestMain.
func Clean() {
	atClean.Lock()
	defer atClean.Unlock()
	for _, undo := range slices.Backward(atClean.undo) {
		undo()
	}
	atClean.undo = nil
}

// Shared is for nodes that several tests use or copy. The first test to call the result
// runs setUp, on a rig whose nodes and folder last until Clean. The rig itself reports to
// that test, so setUp must not keep it.
func Shared[T any](setUp func(testing.TB, *Rig) T) func(testing.TB) T {
	var (
		once  sync.Once
		first string
		made  *T
	)
	return func(tb testing.TB) T {
		tb.Helper()
		tier.Harness(tb)
		once.Do(func() {
			first = tb.Name()
			made = new(setUp(tb, newRig(tb, onClean)))
		})
		if made == nil {
			tb.Fatalf("the shared nodes could not be set up: see %s", first)
		}
		return *made
	}
}

// Copy returns a device with a copy of a stopped node's folder. It has ports of its own,
// so configure it before it starts.
func (r *Rig) Copy(name string, from *Box) *Box {
	r.tb.Helper()
	b := r.Blank(name, from.Bin, from.IP)
	r.Must(os.CopyFS(b.Dir, os.DirFS(from.Dir)))
	return b
}
