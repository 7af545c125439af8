package announce

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestChangeOfPeersWakesTheAnnouncer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var looks atomic.Int32
		changed := make(chan struct{}, 1)
		c := Config{
			Pace: 1000 * time.Hour, Keys: func() [][]byte { return [][]byte{secret(1)} },
			Around:  func() int { looks.Add(1); return 1 },
			Changed: func() <-chan struct{} { return changed },
		}
		a := &Announcer{c: c, talk: newTalker(c)}
		a.talk.next = time.Now().Add(time.Hour)
		go func() { _ = a.Run(t.Context()) }()
		time.Sleep(interfacePoll - lookTime) // virtual time, in which polling would show
		idle := looks.Swap(0)
		changed <- struct{}{}
		synctest.Wait()
		if woken := looks.Load(); idle != 1 || woken != 1 {
			t.Errorf("got %d checks before and %d after, want 1 and 1", idle, woken)
		}
	})
}
