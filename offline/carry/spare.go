package carry

import (
	"crypto/rand"
	"errors"
	"os"
	"path/filepath"
	"slices"
)

// Freeing space on a drive requires writing to its log that bundles were delivered, which is
// impossible when the drive is full. So a spare file reserves some space, and is deleted when
// such a write needs it.
const (
	spareName = "spare"
	spareSize = 256 << 10
)

// KeepSpare creates the spare file that reserves space for deletions, if there is room for it.
func (m *Medium) KeepSpare() {
	name := filepath.Join(m.dir, spareName)
	if st, err := os.Stat(name); err == nil && st.Size() == spareSize {
		return
	}
	noise := make([]byte, spareSize) // incompressible, so it really occupies the space
	rand.Read(noise)
	if writeSynced(name, noise) != nil {
		_ = os.Remove(name) // the next write reports the problem
	}
}

// commitUsingSpare is like commit. If the drive is full and the transactions add no bundle, it
// deletes the spare file and tries again.
func (m *Medium) commitUsingSpare(txns [][]Op) error {
	wasFull := m.full
	err := m.commit(txns)
	addsBundle := func(ops []Op) bool {
		return slices.ContainsFunc(ops, func(op Op) bool { return op.Kind == KindBundle })
	}
	if errors.Is(err, ErrFull) && !slices.ContainsFunc(txns, addsBundle) && os.Remove(filepath.Join(m.dir, spareName)) == nil {
		m.full = wasFull
		err = m.commit(txns)
	}
	return err
}
