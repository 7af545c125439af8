package broadcast

import "time"

const (
	// startupFrames is the length of the startup, in the airtime of full frames.
	startupFrames = 12
	// startupTurns is how many hellos of others are taken to go before one of ours, at most.
	startupTurns = 8
	// yieldFrames is the head start for an urgent message, which needs only its own node's hello.
	yieldFrames = 3

	// Until a node has a neighbour, nobody can ask it for a repair. So its first blindAlarms urgent
	// bundles, enough for a message and its key, are repeated blindCopies times.
	blindAlarms = 2
	blindCopies = 3
)

// A startup estimates when this node's last frame has left the radio, while nodes that were switched
// on together send their hellos. The pacer cannot tell: it allows one turn for each neighbour, and
// none is known yet. But once no hello has been heard for as long as the longest frame takes, the
// radio has had its turn.
type startup struct {
	until Time // its end
	busy  Time // until when a hello of another node may be on the air
	clear Time // when our last frame has left
	yield Time // until when only a node with an urgent message sends
	turns int  // hellos of others that may still go before it
}

// newStartup takes the airtime of a full frame, as the methods do.
func newStartup(now Time, frame time.Duration) startup {
	return startup{until: now + startupFrames*frame, busy: now + frame, yield: now + yieldFrames*frame}
}

func (s *startup) sent(now Time, frame time.Duration) {
	if now < s.until && now < s.busy {
		s.clear = now + frame
		s.turns = startupTurns
	}
}

func (s *startup) heard(now Time, frame time.Duration) {
	s.busy = now + frame
	if now < s.clear && s.turns > 0 {
		s.clear = s.busy
		s.turns--
	}
}
