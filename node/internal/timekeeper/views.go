package timekeeper

import (
	"time"

	"outrider/mesh"
	"outrider/node/chat"
	"outrider/node/clocks"
	"outrider/offline/roster"
)

// ChatClock is what chat knows of time: the date as certificates are judged by, and
// the node's own time as ages are counted in.
type ChatClock struct {
	*clocks.Clock
	Agent *mesh.Shell
}

var _ chat.Clock = ChatClock{}

// Elapsed returns the time this node has lived through.
func (c ChatClock) Elapsed() time.Duration { return c.Agent.Elapsed() }

// Source tells who vouches for the clock.
func (c ChatClock) Source() chat.ClockSource {
	switch c.VouchedBy() {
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
