package mesh

import (
	"outrider/mesh/cla"
	"outrider/mesh/internal/frame"
)

// hauler returns the link if it hauls now, and keeps the machine informed.
func (s *Shell) hauler(l *shellLink) cla.Hauler {
	h, ok := l.cla.(cla.Hauler)
	if on := ok && h.Hauling(); on != l.hauled {
		l.hauled = on
		s.post(Hauled{l.id, on})
	}
	if !l.hauled {
		return nil
	}
	return h
}

// servesLeaves says whether a frame must keep its place among leaves. No other does.
func servesLeaves(kind byte) bool {
	switch kind {
	case frame.TypeLeaf, frame.TypeProof, frame.TypeBlobEnd, frame.TypeBlobElse, frame.TypeBlobHave, frame.TypeBlobRule:
		return true
	}
	return false
}
