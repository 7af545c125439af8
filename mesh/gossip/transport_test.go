package gossip

import (
	"log/slog"
	"net"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"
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
