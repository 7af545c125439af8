package presence

import (
	"sync"
	"time"

	"outrider/mesh/identity"
)

// Browsers remembers when each user's browser last made a request to this node. An open event
// stream would prove nothing: the phone may have left the Wi-Fi minutes ago. It has one entry for
// each hosted user, in memory only. The zero value is ready, and safe for concurrent use.
type Browsers struct {
	asked sync.Map // identity.UserID to a monotonic time.Time
}

// Note records a request.
func (b *Browsers) Note(user identity.UserID) { b.asked.Store(user, time.Now()) }

// last returns the time of a user's last request by the clock that shows now, or zero.
func (b *Browsers) last(user identity.UserID, now time.Time) time.Time {
	at, ok := b.asked.Load(user)
	if !ok {
		return time.Time{}
	}
	return now.Add(-time.Since(at.(time.Time)))
}
