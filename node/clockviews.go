package node

import (
	"time"

	"outrider/mesh"
	"outrider/node/chat"
	"outrider/node/clocks"
	"outrider/offline/roster"
)

// timekeeperChatClock is what chat knows of time: the date as certificates are judged by, and
// the node's own time as ages are counted in.
type timekeeperChatClock struct {
	*clocks.Clock
	Agent *mesh.Shell
}

var _ chat.Clock = timekeeperChatClock{}

// Elapsed returns the time this node has lived through.
func (c timekeeperChatClock) Elapsed() time.Duration { return c.Agent.Elapsed() }

// Source tells who vouches for the clock.
func (c timekeeperChatClock) Source() chat.ClockSource {
	switch c.VouchedBy() {
	case roster.VouchedTime:
		return chat.ClockTime
	case roster.VouchedAdmin:
		return chat.ClockPeer
	}
	return chat.ClockUnsynced
}

// timekeeperStrictClock is trusted only when it is corroborated. The agent expires control objects by it.
type timekeeperStrictClock struct{ *clocks.Clock }

func (c timekeeperStrictClock) Trusted() bool { return c.Corroborated() }
