package node

import (
	"context"
	"io"
	"net"
	"time"

	"outrider/media/cascade"
	"outrider/mesh/announce"
	"outrider/mesh/cla/p2p"
	"outrider/mesh/cla/pipe"
	"outrider/mesh/gossip"
	"outrider/mesh/identity"
	"outrider/node/api/listen"
	"outrider/node/chat"
	"outrider/node/clocks"
	"outrider/node/internal/transport/radio"
	"outrider/node/reach"
	"outrider/store"
)

// Around holds a node's injectable dependencies: transports, discovery, clock and file system.
// A nil field selects the real one. Tests that run in virtual time supply fakes.
type Around struct {
	Links  func(p2p.Config) (reach.Links, error)     // creates the transport
	Finder func(gossip.Config) (reach.Finder, error) // creates peer discovery
	Listen func(socket string) (net.Listener, error) // opens the API socket
	Now    func() time.Time                          // the wall clock
	Synced func() bool                               // reports whether that clock is synchronised
	Disk   store.FS                                  // the file system of the store and of the users' encrypted stores (vaults)
	Apart  func(func())                              // passed on as store.Options.Apart
	Bus    func(*cascade.Bus)                        // called with the bus of live media frames once all components exist

	// Interfaces lists the network interfaces that are measured and may become broadcast
	// channels. It is called every few seconds. If Links is set, nil means no interfaces.
	Interfaces func() []Interface

	// Announcements carries LAN discovery in place of the machine's multicast sockets.
	Announcements *announce.Medium

	// Radio opens the device of a packet radio.
	Radio func(ctx context.Context, device string) (io.ReadWriteCloser, error)

	// ListenTAK opens the stream and HTTPS listeners of the TAK bridge.
	ListenTAK func(addr string) (net.Listener, error)

	// ListenGateway and DialGateway connect the gateways of federated networks.
	ListenGateway func(addr string) (net.Listener, error)
	DialGateway   func(ctx context.Context, addr string) (net.Conn, error)

	// DialCore connects to a server of the core, the optional relay cluster. StreamPair returns
	// both ends of the stream between the node's mesh agent and the local agent that represents
	// the core.
	DialCore   func(ctx context.Context, addr string) (net.Conn, error)
	StreamPair func() (a, b pipe.Conn, err error)

	// Groups registers further kinds of multi-user conversation, besides groups and rooms.
	Groups map[identity.ConversationKind]chat.Group
}

// An Interface is a network interface that may become a broadcast channel. It has a Name, an
// Addr with its subnet, an MTU, and a function Open that returns its Socket. If its function Routes
// is set, the paths to hosts beyond the subnet are measured too, and Addr may be IPv6.
type Interface = radio.Interface

// A Socket sends and receives the UDP datagrams of an Interface.
type Socket = radio.Socket

func (a Around) withDefaults() Around {
	if a.Links != nil && a.Interfaces == nil {
		a.Interfaces = func() []Interface { return nil }
	}
	if a.Links == nil {
		a.Links = func(c p2p.Config) (reach.Links, error) { return p2p.New(c) }
	}
	if a.Finder == nil {
		a.Finder = func(c gossip.Config) (reach.Finder, error) { return gossip.New(c) }
	}
	if a.Listen == nil {
		a.Listen = listen.Socket
	}
	if a.Now == nil {
		a.Now = time.Now
	}
	if a.Synced == nil {
		a.Synced = clocks.KernelSynced
	}
	return a
}
