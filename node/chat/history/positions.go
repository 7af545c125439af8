package history

import "outrider/node/chat/internal/chat"

// maxPositions bounds what is noted while nobody looks at a map: each step of a live
// position is a row of its own.
const maxPositions = 20000

// IsPosition tells whether a row is a position that another has sent.
func (r *Record) IsPosition() bool { return r.Type == chat.TypeLocation && !r.Out && r.Arch == nil }

// notePosition keeps Positions true for a new row.
func (h *History) notePosition(r *Record) {
	switch {
	case h.Positions == nil || !r.IsPosition():
	case len(h.Positions) >= maxPositions:
		h.Positions = nil
	default:
		h.Positions[r.Msg] = true
	}
}
