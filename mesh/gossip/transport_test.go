package gossip

import (
	"log/slog"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"outrider/field-tests/wait"
)

// An inboundConn is a connection that only has an address and can be closed.
type inboundConn struct {
	net.Conn
	from   netip.Addr
	closed bool
}

func (c *inboundConn) RemoteAddr() net.Addr {
	return net.TCPAddrFromAddrPort(netip.AddrPortFrom(c.from, 50000))
}

func (c *inboundConn) Close() error {
	c.closed = true
	return nil
}

func TestANewStreamReplacesTheOldestUnauthenticatedOneOfItsAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tr := &transport{atDoor: newDoors(slog.New(slog.DiscardHandler)), conns: map[*streamConn]struct{}{}}
		crowded, other := netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("192.0.2.2")
		tr.vouch(crowded)
		open := func(from netip.Addr) *streamConn {
			time.Sleep(time.Millisecond) // each has its own age
			return tr.track(&inboundConn{from: from}, false)
		}
		streams := []*streamConn{open(other)}
		for range maxSourceStream {
			streams = append(streams, open(crowded))
		}
		streams[1].greeted = true
		if open(crowded) == nil {
			t.Fatal("the new stream was refused")
		}
		for i, c := range streams {
			if closed := c.Conn.(*inboundConn).closed; closed != (i == 2) {
				t.Errorf("stream %d: closed is %v", i, closed)
			}
		}

		for c := range tr.conns {
			c.greeted = true
		}
		if open(crowded) != nil || open(other) == nil {
			t.Error("authenticated streams must fill the share of their own address only")
		}
	})
}

// Blocking keys stands for a machine so busy that the goroutines of replaced streams do not run.
func TestAcceptingWaitsForReplacedStreams(t *testing.T) {
	const streams = 3 * maxGreeters
	var stalled atomic.Int32
	resume := make(chan struct{})
	tr := &transport{
		atDoor: newDoors(slog.New(slog.DiscardHandler)),
		keys: func() [][]byte {
			stalled.Add(1)
			<-resume
			return oneKey
		},
	}
	loopback := netip.MustParseAddr("127.0.0.1")
	tr.atDoor[streamDoor].Vouch(loopback)
	if err := tr.listen(netip.AddrPortFrom(loopback, 0)); err != nil {
		t.Fatal(err)
	}
	for range streams {
		c, err := net.Dial("tcp", tr.tcp.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
	}
	tr.start(t.Context())
	defer tr.stop()
	release := sync.OnceFunc(func() { close(resume) })
	defer release()

	wait.Until(t, "accepting to wait, or to end", func() bool {
		n := stalled.Load()
		return n == streams || n >= maxGreeters && count("[select]:\noutrider/mesh/gossip.(*transport).receiveStream(") > 0
	})
	if got := stalled.Load(); got != maxGreeters {
		t.Errorf("%d goroutines serve streams, want %d", got, maxGreeters)
	}
	release()
	wait.Until(t, "accepting to go on", func() bool { return stalled.Load() > maxGreeters })
}
