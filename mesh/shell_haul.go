package mesh

import "outrider/mesh/cla"

// Hauled reports whether a link's transport now retransmits by itself and lets other frames
// overtake queued leaves.
type Hauled struct {
	Link LinkID
	On   bool
}

func (Hauled) input() {}

// hauledPieces may be in flight on a transport that retransmits, where one lost packet delays
// the credit for later pieces.
const hauledPieces = 7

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
	case typeLeaf, typeProof, typeBlobEnd, typeBlobElse, typeBlobHave, typeBlobRule:
		return true
	}
	return false
}
