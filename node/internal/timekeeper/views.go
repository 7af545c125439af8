package timekeeper

import (
	"time"

	"outrider/mesh"
	"outrider/node/chat"
	"outrider/node/clocks"
	"outrider/offline/roster"
)

// ChatClock is what chat knows of time: the date that the node shows, the date that
// certificates are judged by, and the node's own time as ages are counted in.
type ChatClock struct {
	*clocks.Clock
	Agent *mesh.Shell
}

var _ chat.Clock = ChatClock{}

// Now returns the time that the node shows, which may be provisional.
func (c ChatClock) Now() time.Time { return c.Shown() }

// Trusted reports whether Now is confirmed.
func (c ChatClock) Trusted() bool { return c.ShownTrusted() }

// CredentialTime returns the time by which certificates are judged.
func (c ChatClock) CredentialTime() time.Time { return c.Clock.Now() }

// Elapsed returns the time this node has lived through.
func (c ChatClock) Elapsed() time.Duration { return c.Agent.Elapsed() }

// Source tells who vouches for the clock.
func (c ChatClock) Source() chat.ClockSource {
	by := c.VouchedBy()
	if !c.Trusted() {
		return chat.ClockUnsynced
	}
	switch by {
	case roster.VouchedTime:
		return chat.ClockTime
	case roster.VouchedAdmin:
		return chat.ClockPeer
	}
	return chat.ClockUnsynced
}

// StrictClock is trusted only when it is corroborated. The agent expires control objects by it.
type StrictClock struct{ *clocks.Clock }

func (c StrictClock) Trusted() bool { return c.Corroborated() }
