package atak

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

// A pacedUser is on a channel that has room for a position every two minutes.
type pacedUser struct {
	User
	sent []Position
}

func (*pacedUser) PositionInterval() time.Duration { return 2 * time.Minute }

func (u *pacedUser) SendPosition(_ context.Context, _ ConversationID, p Position) error {
	u.sent = append(u.sent, p)
	return nil
}

func TestPositionsSlowDownOnAFullChannel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		u := new(pacedUser)
		d := &positionSender{cfg: &Config{Interval: 30 * time.Second}, user: u, own: []ownPosition{{at: Position{Span: time.Minute}, to: []Person{{In: "bravo"}}}}}
		for range 12 {
			d.own[0].dirty = true
			d.sendDue(t.Context(), d.interval())
			time.Sleep(30 * time.Second)
		}
		if len(u.sent) != 3 || u.sent[0].Span != 4*time.Minute {
			t.Errorf("in six minutes: %+v", u.sent)
		}
	})
}
