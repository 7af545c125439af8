package hq

import (
	"context"
	"net"
	"sync/atomic"
	"time"

	"outrider/atak/cot"
	"outrider/atak/internal/uplink"
	"outrider/atak/stream"
)

// Config connects a Gateway to its feed.
type Config struct {
	Open func(context.Context) (Host, error)
	// Room returns the id of the feed's room, or "" while the gateway user cannot write there.
	Room func(context.Context) string

	Dial, DialFiles func(context.Context) (net.Conn, error)
	FilesAddress    string

	// Cancelled is told of each alert whose last event in the server's archive is a cancellation.
	Cancelled func(uid string, at time.Time)

	Losses *stream.Losses
}

// A Gateway is safe for concurrent use. Its methods queue their input for the goroutine of Run.
type Gateway struct {
	config Config
	ports  *ports
}

// ports holds the queues and flags between a Gateway and its loop.
type ports struct {
	connection atomic.Pointer[uplink.Conn] // nil while the server is unreachable
	heard      chan cot.Event
	broadcasts chan Broadcast
	tracks     chan cot.Event
	changed    chan string // message ids
	missed     atomic.Bool // changed was full
	regrouped  atomic.Bool // the users or policies have changed
	woken      chan struct{}
	status     atomic.Pointer[Status]
}

// New returns a gateway that is not running yet.
func New(c Config) *Gateway {
	p := &ports{heard: make(chan cot.Event), broadcasts: make(chan Broadcast, maxPending), tracks: make(chan cot.Event, 2*maxMembers), changed: make(chan string, 256)}
	p.woken = make(chan struct{}, 1)
	p.status.Store(new(Status))
	return &Gateway{c, p}
}

// Status returns the state as of the last step.
func (g *Gateway) Status() Status { return *g.ports.status.Load() }

// Run serves until ctx ends.
func (g *Gateway) Run(ctx context.Context) {
	for {
		if host, err := g.config.Open(ctx); err == nil { // the feed reports the error
			newLoop(g.config, g.ports, host).run(ctx)
			g.ports.status.Store(new(Status))
		}
		select {
		case <-time.After(time.Second):
		case <-ctx.Done():
			return
		}
	}
}

// Connected says that the server has accepted the feed's connection. The gateway sends on it until
// Disconnected is called.
func (g *Gateway) Connected(c *uplink.Conn) {
	g.ports.connection.Store(c)
	g.ports.wake()
}

// Disconnected says that the feed's connection has ended.
func (g *Gateway) Disconnected() {
	g.ports.connection.Store(nil)
	g.ports.wake()
}

// Regroup says that the users, rooms or policies have changed. It does not block.
func (g *Gateway) Regroup() {
	g.ports.regrouped.Store(true)
	g.ports.wake()
}

// Hear takes an event from the feed's connection, and waits until the gateway has it.
func (g *Gateway) Hear(ctx context.Context, e cot.Event) {
	select {
	case g.ports.heard <- e:
	case <-ctx.Done():
	}
}

// Relay forwards a broadcast unless another gateway does. It does not block.
func (g *Gateway) Relay(b Broadcast) {
	select {
	case g.ports.broadcasts <- b:
	default:
		g.config.Losses.Add(stream.Other, stream.Full, 1)
	}
}

// Moved takes a user's position. It does not block.
func (g *Gateway) Moved(track cot.Event) {
	select {
	case g.ports.tracks <- track:
	default:
		g.config.Losses.Add(stream.Position, stream.Thinned, 1)
	}
}

// Changed says that a message in a direct chat is new or has changed. It does not block.
func (g *Gateway) Changed(id string) {
	select {
	case g.ports.changed <- id:
	default:
		g.ports.missed.Store(true)
	}
}
