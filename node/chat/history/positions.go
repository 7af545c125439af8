package history

import "outrider/node/chat/internal/chat"

// maxPositions limits the size of History.Positions, which grows with each live position while
// no client requests the map.
const maxPositions = 20000

// IsPosition reports whether r is a position that another user sent.
func (r *Record) IsPosition() bool { return r.Type == chat.TypeLocation && !r.Out && r.Arch == nil }

// UnlistedPositions returns the opaque conversation ID under which the store keeps the positions
// that the user's TAK clients have sent to the room of all users. No chat shows them.
func (h *History) UnlistedPositions() chat.ConversationID {
	return chat.ConversationID(h.Name(nameOwnFix))
}

// notePosition adds a new row to Positions. If the set is full it is dropped, and rebuilt on
// the next request.
func (h *History) notePosition(r *Record) {
	switch {
	case h.Positions == nil || !r.IsPosition():
	case len(h.Positions) >= maxPositions:
		h.Positions = nil
	default:
		h.Positions[r.Msg] = true
	}
}
