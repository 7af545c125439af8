package gossip

import (
	"fmt"
	"log/slog"
	"testing"
	"time"

	"outrider/field-tests/wait"
)

// What gossip loses is found by comparing what members see.
func TestViewsAreCompared(t *testing.T) {
	silent := func(c *Config) {
		calmly(c)
		c.Profile.GossipNodes, c.Profile.PacketBytes = 0, 200 // no room for news beside a probe: all of it is lost
	}
	a := start(t, 1, silent)
	b := start(t, 2, with(seeds(a), silent))
	wait.Until(t, "a and b meet", func() bool { return a.sees(2) && b.sees(1) })
	c := start(t, 3, with(seeds(a), silent))
	wait.Until(t, "b hears of c, who has met a only", func() bool { return b.sees(1, 3) && c.sees(1, 2) })
}

// Lists are exchanged when views differ for a while, and ever less often when that
// does not help.
func TestEqualViewsExchangeNothing(t *testing.T) {
	g, err := New(Config{Key: key(1), SecretKeys: oneKey, Bind: "127.0.0.1:0", MeshPort: 7001, Book: newBook(), Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	now, every := time.Now(), g.c.Profile.ProbeInterval
	hour := func(theirs uint64) (exchanges int) {
		for range time.Hour / every {
			now = now.Add(every)
			if g.differs(theirs, now) {
				exchanges++
			}
		}
		return exchanges
	}
	if n := hour(g.view()); n != 0 {
		t.Errorf("%d exchanges among those who see the same", n)
	}
	if n := hour(1); n < 3 || n > 9 {
		t.Errorf("%d exchanges in an hour between two whose views stay different", n)
	}
	if n := hour(1); n > 4 {
		t.Errorf("%d exchanges in the next hour", n)
	}
	if g.differs(g.view(), now) || g.differs(1, now) || !g.differs(1, now) {
		t.Error("after they agreed, two different answers do not lead to an exchange at once")
	}
}

// Of a long book hardly anybody may be in reach. Who was named to the node is asked soon.
func TestSeedsAreAskedSoon(t *testing.T) {
	const seed = "192.0.2.1:7410"
	g, err := New(Config{Key: key(1), SecretKeys: oneKey, Bind: "127.0.0.1:0", MeshPort: 7001, Seeds: []string{seed}, Book: newBook(), Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	for n := range 200 {
		g.know(id(2 + n)).peer.Gossip = []string{fmt.Sprintf("192.0.2.2:%d", 1000+n)}
	}
	for tried := range 5 {
		addr := g.pick(tried)
		if addr == seed {
			return
		}
		g.turns.tried(time.Now(), addr)
	}
	t.Error("it is not among the first five")
}
