package reach

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"outrider/mesh/cla"
	"outrider/mesh/gossip"
	"outrider/mesh/identity"
	"outrider/node/internal/transport/radio"
)

func TestChannelContactOutlastsALink(t *testing.T) {
	c, peer := newContacts(nil, time.Now, quietLog()), node(1)
	shown := func(class string, up bool) {
		t.Helper()
		if l, _ := c.linkStatus(peer); l.Class != class || l.Up != up || len(c.history()) != 1 || c.history()[0].End.IsZero() != up {
			t.Errorf("%+v, history %+v", l, c.history())
		}
	}
	c.onChannels(map[identity.NodeID]string{peer: "air"})
	shown("radio", true)
	c.opened(peer, "192.0.2.1:7411", "lan", none)
	shown("lan", true)
	c.closed(peer)
	shown("radio", true)
	c.onChannels(nil)
	shown("radio", false)
}

type askingGossip struct {
	Gossip
	ask func()
}

func (g askingGossip) Members() []gossip.Neighbour {
	g.ask()
	return nil
}

// Gossip may wait for an interface that is reading the keys.
func TestKeysAreReadableWhileGossipIsAsked(t *testing.T) {
	n, keys := NewNear(), 0
	n.SetKeys([][]byte{{1}})
	n.Follow(askingGossip{ask: func() { keys = len(n.allKeys()) }})
	if n.Members(); keys != 1 {
		t.Errorf("%d keys", keys)
	}
}

type endless struct{ cla.Link }

func (endless) Send(context.Context, []byte) error   { return nil }
func (endless) Recv(context.Context) ([]byte, error) { return make([]byte, 1000), nil }

func TestUnicastNodesShareAQuarter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &sharedLink{Link: endless{}, path: func() radio.Path { return radio.Path{Shared: true, RateBps: 64_000, Unicast: 2} }}
		began := time.Now()
		for range 100 {
			frame, _ := l.Recv(t.Context())
			_ = l.Send(t.Context(), frame)
		}
		if rate := 200 * 1000 * 8 / time.Since(began).Seconds(); rate < 6000 || rate > 8000 {
			t.Errorf("one of two nodes got %.0f bit/s of 64,000", rate)
		}
	})
}

// Between timeouts of 5 s the shortest waits that jitter allows are 0, 0.5, 1, 2, 4, 8, 16
// and then 30 s, which makes 14 dials in five minutes.
func TestNewsDoesNotRepeatDialsThatTimeOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(time.Second, node(1))
		w.answer = func(context.Context, identity.NodeID) error {
			time.Sleep(5 * time.Second)
			return errNobody
		}
		w.during(t, func() {
			for range 300 {
				w.dialer.news()
				time.Sleep(time.Second)
			}
			if n := len(w.dialled(node(1))); n < 5 || n > 14 || !slices.Contains(w.dialer.failing(), node(1)) {
				t.Errorf("%d dials in five minutes, failing: %v", n, w.dialer.failing())
			}
		})
	})
}

func TestNewsKeepsTheBackoffOfADialThatIsAlreadyDue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newWorld(time.Second, node(1)).dialer
		a := d.attempt(node(1))
		rest := time.Now().Add(30 * time.Second)
		a.fails, a.pause, a.rest, a.next = 7, retryMost, rest, time.Now().Add(retryMost)
		d.news()
		time.Sleep(time.Until(rest)) // advances the virtual clock
		d.news()                     // before the dialer's next tick
		if !a.next.Equal(rest) || a.pause != retryMost {
			t.Errorf("next dial in %v, then a pause of %v", time.Until(a.next), a.pause)
		}
	})
}
