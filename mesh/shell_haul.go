package mesh

import (
	"outrider/mesh/cla"
	"outrider/mesh/internal/frame"
)

// hauler returns the link as a cla.Hauler if it currently has a separate lane for bulk data,
// and otherwise nil. It reports each change to the state machine.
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

// servesLeaves reports whether frames of this type belong to a file transfer, and so must stay
// in order with its leaves (chunks). Frames of other types may overtake leaves.
func servesLeaves(kind byte) bool {
	switch kind {
	case frame.TypeLeaf, frame.TypeProof, frame.TypeBlobEnd, frame.TypeBlobElse, frame.TypeBlobHave, frame.TypeBlobRule:
		return true
	}
	return false
}
