package feed

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"

	"golang.org/x/net/ipv4"
	"golang.org/x/sync/errgroup"

	"outrider/mesh/egress"
)

// multicast serves the three multicast groups on one interface. It sends with a TTL of 1, so
// datagrams are not routed.
func (f *Feed) multicast(ctx context.Context) error {
	wire, err := net.InterfaceByName(f.Interface)
	if err != nil {
		return fmt.Errorf("interface %s: %w", f.Interface, err)
	}
	conns := map[netip.AddrPort]*ipv4.PacketConn{}
	closeAll := func() {
		for _, c := range conns {
			c.Close()
		}
	}
	defer closeAll()
	for _, at := range []netip.AddrPort{Situation, Chat, Beacons} {
		udp, err := net.ListenMulticastUDP("udp4", wire, net.UDPAddrFromAddrPort(at))
		if err != nil {
			return err
		}
		c := ipv4.NewPacketConn(udp)
		conns[at] = c
		// A client or another node may run on this machine.
		if err := errors.Join(c.SetMulticastLoopback(true), c.SetMulticastTTL(1), c.SetControlMessage(ipv4.FlagInterface|ipv4.FlagDst, true)); err != nil {
			return fmt.Errorf("interface %s: %w", f.Interface, err)
		}
	}
	l := f.newLAN(func(to netip.AddrPort, b []byte) error {
		if !egress.Open(wire.Index) {
			return nil
		}
		_, err := conns[to].WriteTo(b, nil, net.UDPAddrFromAddrPort(to))
		return err
	})
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { l.run(ctx); closeAll(); return nil })
	g.Go(func() (err error) { // a recreated interface has a new index and needs new sockets
		watch, stop := context.WithCancel(ctx)
		defer stop()
		every(watch, peerTime, func() {
			if now, gone := net.InterfaceByName(f.Interface); gone != nil || now.Index != wire.Index {
				err = fmt.Errorf("interface %s has gone", f.Interface)
				stop()
			}
		})
		return err
	})
	for at, c := range conns {
		take := l.receive
		if at == Beacons {
			take = l.beacon
		}
		g.Go(func() error {
			for buf := make([]byte, maxEvent); ; {
				n, how, from, err := c.ReadFrom(buf)
				if err != nil {
					return err
				}
				// The socket receives this port's datagrams from every interface.
				if how != nil && how.IfIndex == wire.Index && how.Dst.Equal(at.Addr().AsSlice()) {
					take(buf[:n], from.(*net.UDPAddr))
				}
			}
		})
	}
	return g.Wait()
}
