package node

import (
	"context"
	"io"
	"net"
	"time"

	"outrider/media/cascade"
	"outrider/mesh/cla/p2p"
	"outrider/mesh/cla/pipe"
	"outrider/mesh/gossip"
	"outrider/mesh/identity"
	"outrider/node/api/listen"
	"outrider/node/chat"
	"outrider/node/clocks"
	"outrider/node/internal/radio"
	"outrider/node/reach"
	"outrider/store"
)

// Around is what a node stands in besides its folder: links, neighbours, the
// clock, the disk. What is nil is that of the machine. Tests in virtual time
// put others in.
type Around struct {
	Links  func(p2p.Config) (reach.Links, error)
	Finder func(gossip.Config) (reach.Finder, error)
	Listen func(socket string) (net.Listener, error) // for the API
	Now    func() time.Time                          // the wall clock
	Synced func() bool                               // something disciplines that clock
	Disk   store.FS                                  // under store and vaults
	Apart  func(func())                              // store.Options.Apart
	Bus    func(*cascade.Bus)                        // is given the bus of live frames once the node has all its parts

	// Interfaces lists the network interfaces that are measured and may become broadcast
	// channels. It is asked every few seconds. With Links set, nil means none.
	Interfaces func() []Interface

	// Radio opens the device of a packet radio.
	Radio func(ctx context.Context, device string) (io.ReadWriteCloser, error)

	// ListenTAK opens the stream and HTTPS listeners of the TAK bridge.
	ListenTAK func(addr string) (net.Listener, error)

	// ListenGateway and DialGateway connect the gateways of federated networks.
	ListenGateway func(addr string) (net.Listener, error)
	DialGateway   func(ctx context.Context, addr string) (net.Conn, error)

	// DialCore connects to a core server. StreamPair returns both ends of the stream between
	// the node's agent and the agent that stands for the core.
	DialCore   func(ctx context.Context, addr string) (net.Conn, error)
	StreamPair func() (a, b pipe.Conn, err error)

	// Groups are kinds of conversation with more than two members, beside groups and rooms.
	Groups map[identity.ConversationKind]chat.Group
}

// An Interface has a Name, an Addr (IPv4 with its subnet), an MTU, and a function Open that returns its Socket.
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
