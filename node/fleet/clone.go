package fleet

import (
	"time"

	"outrider/node/fleet/note"
)

// noticeClone looks at a report that another machine sent. One that is signed with this
// node's key and was made during this run proves that the data directory was copied.
func (rc *receiver) noticeClone(raw []byte, age time.Duration) {
	uptime := time.Since(rc.opened)
	if age >= uptime || !note.SignedBy(raw, rc.env.self) {
		return
	}
	r, err := note.ReadReport(rc.env.Roster.Root().ID(), raw)
	if err != nil || r.Clock < rc.env.Clock.Now().Add(-uptime).Unix() { // a carrier that was off understates the age
		return
	}
	if !rc.cloned.Swap(true) {
		rc.env.Log.Error("another machine uses this node's identity: see `outrider doctor`")
	}
}

// Cloned reports whether another machine has reported as this node since the start.
func (m *Manager) Cloned() bool { return m.receiver.cloned.Load() }
