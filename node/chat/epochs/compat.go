package epochs

import "outrider/node/chat/history"

// Names of release 2: see node/COMPATIBILITY.md.

// New leaves People.Rooms for the caller to set.
//
// Deprecated: use [Build].
func New(own history.Owner, below history.Parts, watched *Watched) Parts {
	return Build(own, below, Deps{Watched: watched})
}

// rooms falls back on the deprecated field.
func (pp *People) rooms() Rooms {
	if pp.deps == nil || pp.deps.Rooms == nil {
		return pp.Rooms
	}
	return pp.deps.Rooms()
}
