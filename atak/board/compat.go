package board

// Released names: see node/COMPATIBILITY.md.

// Desk is the former name of Session.
//
// Deprecated: use [Session].
type Desk = Session

// Locate returns the last position of the person's device with the given uid.
func (ps *People) Locate(of PersonID, device string) (Position, bool) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	if ps.tracks[of] == nil || device == "" {
		return Position{}, false
	}
	for _, t := range ps.tracks[of] {
		if t != nil && t.at.UID == device {
			return t.at, true
		}
	}
	return Position{}, false
}
