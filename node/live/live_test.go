package live

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"outrider/mesh/identity"
	"outrider/node/chat"
)

type countedChat struct {
	Chat
	rounds atomic.Int32
}

func (c *countedChat) Hosted() []chat.Hosted {
	c.rounds.Add(1)
	return nil
}

func TestSharesAreCheckedOnlyAfterAnEvent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, unlocked := new(countedChat), make(chan struct{})
		w := New(Deps{Chat: c, Unlocked: unlocked})
		wantOneRound := func(after string) {
			time.Sleep(time.Hour) // virtual time, in which polling would show
			if got := c.rounds.Swap(0); got != 1 {
				t.Errorf("after %s: got %d rounds in an hour, want 1", after, got)
			}
		}
		go func() { _ = w.send(t.Context()) }()
		wantOneRound("the start")
		unlocked <- struct{}{}
		wantOneRound("a login")
		w.Follow(identity.UserID{1}, "sos")
		wantOneRound("an emergency")
	})
}
