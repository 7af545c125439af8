// Package egress keeps this process from transmitting on network interfaces that are under
// radio silence. It needs no privilege.
//
// The rule holds for the whole process, as a firewall's would. Code that opens a socket uses
// Dialer, Listen or UDPConn, or asks Allowed before it sends a datagram. Without a rule each
// of these costs one atomic load. Loopback is never blocked.
package egress

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"syscall"
)

// ErrSilent refuses a connection that would use a blocked interface.
var ErrSilent = errors.New("the interface is under radio silence")

// A rule has the indexes of interfaces. One that appears later is not open until the next Block.
type rule struct {
	open    map[int]bool
	blocked []int
}

var (
	current  atomic.Pointer[rule]
	changing sync.Mutex
)

// Block stops transmission on the interfaces for which silent is true; nil opens all again. TCP
// connections over them are reset, and listeners ignore what arrives there. Call it again
// now and then to follow changes of interfaces and routes.
func Block(silent func(name string) bool) error {
	changing.Lock()
	defer changing.Unlock()
	if silent == nil {
		current.Store(nil)
		closeSinks()
		return eachTCPSocket(removeFilter)
	}
	interfaces, err := net.Interfaces()
	r := &rule{open: map[int]bool{loopbackIndex: true}}
	for _, i := range interfaces {
		if i.Index != loopbackIndex && silent(i.Name) {
			r.blocked = append(r.blocked, i.Index)
		} else {
			r.open[i.Index] = true
		}
	}
	current.Store(r)
	closeSinks()
	return errors.Join(err, eachTCPSocket(r.enforce))
}

// Restricted reports whether there is a rule.
func Restricted() bool { return current.Load() != nil }

// Open reports whether the interface with an index may be used.
func Open(index int) bool {
	r := current.Load()
	return r == nil || r.open[index]
}

// Allowed reports whether the route to a host uses an open interface.
func Allowed(to netip.Addr) bool {
	r := current.Load()
	return r == nil || r.open[route(to)]
}

// AllowedAddr is Allowed for the address of a UDP socket.
func AllowedAddr(to net.Addr) bool {
	udp, ok := to.(*net.UDPAddr)
	return !ok || !Restricted() || Allowed(udp.AddrPort().Addr())
}

// elsewhere stands for the default route. It is reserved for documentation, and nothing is sent to it.
var elsewhere = netip.AddrFrom4([4]byte{203, 0, 113, 1})

type control = func(network, address string, c syscall.RawConn) error

// Dialer returns d restricted to open interfaces, also for its DNS queries.
func Dialer(d net.Dialer) *net.Dialer {
	d.Control, d.Resolver = guard(d.Control, Allowed), Resolver()
	return &d
}

// ProxyDialer is Dialer for a server that forwards what it gets. One on this machine counts as
// using the default route.
func ProxyDialer() *net.Dialer {
	return &net.Dialer{Resolver: Resolver(), Control: guard(nil, func(to netip.Addr) bool {
		return Allowed(to) && (!to.IsLoopback() || Allowed(elsewhere))
	})}
}

// Resolver returns a resolver that asks only over open interfaces.
func Resolver() *net.Resolver {
	if !Restricted() {
		return net.DefaultResolver
	}
	return &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, server string) (net.Conn, error) {
		return ProxyDialer().DialContext(ctx, network, server)
	}}
}

func guard(next control, allowed func(netip.Addr) bool) control {
	return func(network, address string, c syscall.RawConn) error {
		if to, _ := netip.ParseAddrPort(address); !allowed(to.Addr()) {
			return ErrSilent
		}
		if next == nil {
			return nil
		}
		return next(network, address, c)
	}
}

// A UDPConn loses what WriteTo and WriteMsgUDP would send over a blocked interface.
type UDPConn struct{ *net.UDPConn }

// WriteTo implements net.PacketConn.
func (c UDPConn) WriteTo(b []byte, to net.Addr) (int, error) {
	if !AllowedAddr(to) {
		return len(b), nil
	}
	return c.UDPConn.WriteTo(b, to)
}

// WriteMsgUDP is that of net.UDPConn.
func (c UDPConn) WriteMsgUDP(b, oob []byte, to *net.UDPAddr) (n, oobn int, err error) {
	if !AllowedAddr(to) {
		return len(b), len(oob), nil
	}
	return c.UDPConn.WriteMsgUDP(b, oob, to)
}
