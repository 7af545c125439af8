package carry

import (
	"crypto/rand"
	"errors"
	"os"
	"path/filepath"
	"slices"
)

// A stick gets lighter by writing down what has arrived, which a full one could not. So a
// file holds some room back, and goes when it is needed for that.
const (
	spareName = "spare"
	spareSize = 256 << 10
)

// KeepSpare holds that room back, if there is so much.
func (m *Medium) KeepSpare() {
	name := filepath.Join(m.dir, spareName)
	if st, err := os.Stat(name); err == nil && st.Size() == spareSize {
		return
	}
	noise := make([]byte, spareSize) // which no file system packs
	rand.Read(noise)
	if writeSynced(name, noise) != nil {
		_ = os.Remove(name) // the next write says what is wrong
	}
}

// commitSparing is commit, which may take the spare room for what brings nothing new.
func (m *Medium) commitSparing(txns [][]Op) error {
	wasFull := m.full
	err := m.commit(txns)
	brings := func(ops []Op) bool {
		return slices.ContainsFunc(ops, func(op Op) bool { return op.Kind == KindBundle })
	}
	if errors.Is(err, ErrFull) && !slices.ContainsFunc(txns, brings) && os.Remove(filepath.Join(m.dir, spareName)) == nil {
		m.full = wasFull
		err = m.commit(txns)
	}
	return err
}
