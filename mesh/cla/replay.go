package cla

// A ReplayWindow detects repeated packets of one sender by their sequence numbers, and tolerates
// reordering (RFC 4303, section 3.4.3). It accepts each number once, unless the number is more
// than 63 behind the highest. Numbers must not wrap around.
//
// The zero value has seen no number. A ReplayWindow is not safe for concurrent use.
type ReplayWindow struct {
	highest uint32
	seen    uint64 // bit i is set if highest-i was recorded
}

// ReplayWindowAfter returns a window that accepts only numbers above highest. It restores a
// window of which only Highest was saved.
func ReplayWindowAfter(highest uint32) ReplayWindow {
	return ReplayWindow{highest: highest, seen: ^uint64(0)}
}

// Highest returns the highest recorded number, or 0 if there is none.
func (w *ReplayWindow) Highest() uint32 { return w.highest }

// Fresh reports whether a packet with the number n may be accepted. It changes nothing.
func (w *ReplayWindow) Fresh(n uint32) bool {
	if n > w.highest {
		return true
	}
	behind := w.highest - n
	return behind < 64 && w.seen&(1<<behind) == 0
}

// Record marks n as seen. Call it only after the packet is authenticated: a forged number would
// move the window past the sender's real packets.
func (w *ReplayWindow) Record(n uint32) {
	if n > w.highest {
		w.seen <<= n - w.highest
		w.highest = n
	}
	w.seen |= 1 << (w.highest - n)
}
