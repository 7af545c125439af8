package p2p

import (
	"testing"
	"time"

	"outrider/field-tests/tier"
	"outrider/field-tests/wait"
	"outrider/mesh/cla"
	"outrider/mesh/identity"
)

// What a peer without power does: nothing. Whoever sends to it, or is told that it
// has gone, notices long before the keep-alive would.
func TestSilenceEndsALink(t *testing.T) {
	tier.Slow(t)
	for name, say := range map[string]func(*node, cla.Link) error{
		"Send":  func(_ *node, k cla.Link) error { return k.Send(t.Context(), []byte("anybody there?")) },
		"Probe": func(n *node, k cla.Link) error { n.Probe(k.Peer()); return nil },
	} {
		t.Run(name, func(t *testing.T) {
			set := func(c *Config) {
				c.Profile = calm(cla.LAN, true)
				c.Profile.KeepAlive, c.Profile.Silence = time.Hour, 3*time.Second
			}
			a, b := start(t, newLayer(t, 0, set)), start(t, newLayer(t, 1, set))
			r := newRelay(t, b.Addrs()[0])
			r.mu.Lock()
			r.udpOnly = true
			r.mu.Unlock()
			if err := a.Dial(soon(t), b.self, []string{r.addr}); err != nil {
				t.Fatal(err)
			}
			la, lb := a.next(t), b.next(t)
			if err := say(a, la); err != nil {
				t.Fatal(err)
			}
			k := la.(*link)
			wait.Until(t, "an answer", func() bool {
				k.silence.mu.Lock()
				defer k.silence.mu.Unlock()
				heard, _ := k.conn.Heard()
				return !k.silence.at.IsZero() && heard > k.silence.heard
			})
			k.silence.mu.Lock()
			k.silence.at = k.silence.at.Add(-time.Hour) // and then nothing for long
			k.silence.mu.Unlock()
			if k.silent() {
				t.Fatal("a peer that has answered counts as silent")
			}
			passes(t, lb, la)
			r.silence(true)
			again, long := time.NewTicker(100*time.Millisecond), soon(t)
			defer again.Stop()
			for ended := false; !ended; { // however much there is to say
				_ = say(a, la)
				select {
				case <-again.C:
				case <-k.Done():
					ended = true
				case <-long.Done():
					t.Fatal("the link did not end")
				}
			}
		})
	}
}

// Many may ask for links, but those that a node has chosen find a place.
func TestPlacesForTheExpected(t *testing.T) {
	n := start(t, newLayer(t, 0, nil))
	friend := id(maxCallers + 2)
	n.Expect(func(peer identity.NodeID) bool { return peer == friend })
	for k := 1; k <= maxCallers; k++ {
		admitted(t, n, k)
		n.next(t)
	}
	s := stranger(t, n, maxCallers+1, nil)
	_, r, err := ask(t, s, protoHello, encode(t, helloOf("ours")))
	if err != nil {
		t.Fatal(err)
	}
	if m, err := readMessage(r); err != nil || m.Code != codeBusy {
		t.Fatalf("one more caller: %v, %v, want %v", m.Code, err, codeBusy)
	}
	admitted(t, n, maxCallers+2)
	n.next(t)
}

func TestSilenceLimitFollowsTheRoundTrip(t *testing.T) {
	for roundTrip, want := range map[time.Duration]time.Duration{
		0:                      6 * time.Second,
		640 * time.Millisecond: 6 * time.Second,
		3 * time.Second:        24 * time.Second,
		time.Hour:              time.Minute,
	} {
		if got := ProfileOf(cla.LAN).silenceLimit(roundTrip); got != want {
			t.Errorf("limit at a round trip of %v = %v, want %v", roundTrip, got, want)
		}
	}
}
