package rooms

import (
	"testing"
	"time"

	"outrider/mesh/envelope"
	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

type fixedClock struct {
	chat.Clock
	elapsed time.Duration
}

func (fixedClock) Now() time.Time           { return time.Unix(1800000000, 0) }
func (c fixedClock) Elapsed() time.Duration { return c.elapsed }

type emptyRoster struct{ chat.Roster }

func (emptyRoster) Devices(identity.UserID) []chat.Device     { return nil }
func (emptyRoster) NodesOf(identity.UserID) []identity.NodeID { return nil }

func TestASlowClockOnlyDelaysAReminder(t *testing.T) {
	for sinceExit, want := range map[time.Duration]bool{30 * time.Minute: true, 2 * time.Hour: false} {
		clock := fixedClock{elapsed: sinceExit}
		rs := &Rooms{Owner: history.Owner{Cfg: &chat.Config{Clock: clock, Roster: emptyRoster{}, PacketRadio: func() bool { return true }}}}
		m := &envelope.Opened{Inner: envelope.Inner{Sent: uint64(clock.Now().AddDate(0, -3, 0).UnixMilli())}}
		if got := rs.crossedNotice(m, heldOp{}); got != want {
			t.Errorf("%v after the exit: crossed = %v, want %v", sinceExit, got, want)
		}
	}
}
