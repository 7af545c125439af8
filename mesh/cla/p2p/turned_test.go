package p2p

import (
	"errors"
	"net"
	"testing"
	"time"

	"outrider/field-tests/wait"
	"outrider/mesh/cla"
)

// loseRace holds the ways in which a connection ends when another dial between the same nodes wins.
var loseRace = map[string]func(*testing.T, *node){
	"closed during the handshake": func(t *testing.T, n *node) {
		c := dialRaw(t, n)
		wait.Until(t, "the connection is accepted", func() bool { return n.door.count() == 1 })
		c.Close()
	},
	"closed before the hello": func(t *testing.T, n *node) { stranger(t, n, 1, nil).Close() },
	"beside another handshake": func(t *testing.T, n *node) {
		s := stranger(t, n, 1, nil)
		defer s.Close()
		if _, _, err := ask(t, s, protoRoot, nil); err != nil {
			t.Fatal(err)
		}
		if _, err := newLayer(t, 1, nil).dialTCP(soon(t), n.self, n.Addrs()[0]); !errors.Is(err, errBusy) {
			t.Fatalf("second handshake from one address: %v, want %v", err, errBusy)
		}
	},
	"linked meanwhile": func(t *testing.T, n *node) {
		s := stranger(t, n, 1, nil)
		st, r, err := ask(t, s, protoHello, encode(t, helloOf("ours")))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := readMessage(r); err != nil {
			t.Fatal(err)
		}
		if err := writeMessage(st, message{Code: codeDuplicate}); err != nil {
			t.Fatal(err)
		}
		wantGone(t, s)
	},
}

func dialRaw(t *testing.T, n *node) net.Conn {
	t.Helper()
	c, err := net.Dial("tcp", n.Addrs()[0])
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// refusals returns how many refusals a node reports once its handshakes have ended.
func refusals(t *testing.T, n *node) uint64 {
	t.Helper()
	wait.Until(t, "no handshake is in progress", func() bool { return n.door.count() == 0 })
	return n.Refused().Refused
}

func TestLostRaceCountsOnlyAgainstAnUnknownAddress(t *testing.T) {
	for name, lose := range loseRace {
		t.Run(name, func(t *testing.T) {
			l := newLayer(t, 0, nil)
			l.door.grace = time.Hour // the first handshake keeps its place, however long the second takes
			n := start(t, l)
			lose(t, n)
			before := refusals(t, n)
			if before == 0 {
				t.Error("no refusal of an unknown address is counted, want some")
			}
			peer := start(t, newLayer(t, 2, nil))
			if err := n.Dial(soon(t), peer.self, peer.Addrs()); err != nil {
				t.Fatal(err)
			}
			lose(t, n)
			if got := refusals(t, n) - before; got != 0 {
				t.Errorf("%d refusals of a peer's address are counted, want none", got)
			}
		})
	}
}

func TestRejectedCertificateCountsAgainstAKnownAddress(t *testing.T) {
	n, _, _, _ := linked(t, newLayer(t, 0, nil), newLayer(t, 1, nil))
	foreign := start(t, newLayer(t, 2, func(c *Config) { c.Admission = newClub("theirs") }))
	if err := foreign.Dial(soon(t), n.self, n.Addrs()); !errors.Is(err, cla.ErrRefused) {
		t.Fatalf("dial from another network: %v, want %v", err, cla.ErrRefused)
	}
	if got := refusals(t, n); got != 1 {
		t.Errorf("%d refusals are counted, want 1", got)
	}
}
