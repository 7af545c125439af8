package fleet

import (
	"time"

	"outrider/node/fleet/note"
)

// noticeClone looks at a report that another machine sent. One that is signed with this
// node's key and was made during this run proves that the data directory was copied.
func (k *Desk) noticeClone(raw []byte, age time.Duration) {
	uptime := time.Since(k.opened)
	if age >= uptime || !note.SignedBy(raw, k.self) {
		return
	}
	r, err := note.ReadReport(k.d.Roster.Root().ID(), raw)
	if err != nil || r.Clock < k.d.Clock.Now().Add(-uptime).Unix() { // a carrier that was off understates the age
		return
	}
	if !k.cloned.Swap(true) {
		k.d.Log.Error("another machine uses this node's identity: see `outrider doctor`")
	}
}

// Cloned reports whether another machine has reported as this node since the start.
func (k *Desk) Cloned() bool { return k.cloned.Load() }
