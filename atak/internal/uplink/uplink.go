// Package uplink is a node's connection to a TAK server. Server feeds, the members of a gateway and
// the gateways' election all use a [Conn].
//
// A Conn asks no more of a server than ATAK does. It begins with an event that has a callsign, it
// pings, and it is alive while any data arrives, because not every server answers a ping with a pong.
// Flow tags are set for each transmission: see [Tag].
package uplink

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"outrider/atak/cot"
	"outrider/atak/stream"
	"outrider/atak/tak"
	"outrider/offline/inflight"
)

const (
	// MaxEvent is the size in bytes of the largest event that is read.
	MaxEvent = 64 << 10
	// SilentTime is how long a connection lasts while nothing arrives, or while a write is blocked.
	SilentTime = 45 * time.Second

	pingInterval = 15 * time.Second
	queueLength  = 80 // events that Send has accepted; a gateway sends at most 60 in one second

	// typeHello is no map item and no contact. Nodes ignore all types that begin like a ping's.
	typeHello = stream.TypePing + "-outrider"
)

var errSilent = fmt.Errorf("the server has sent nothing for %v; check the port, and that its admin has allowed the certificate", SilentTime)

// Hello returns the announcement of a connection that stands for no person. OpenTAKServer sends
// nothing to a connection without a callsign, and no two connections may share a uid or a callsign.
func Hello(uid, callsign string) cot.Event {
	return stream.Now(uid, typeHello, time.Minute, cot.E("contact", "callsign", callsign))
}

// Config describes one connection.
type Config struct {
	Dial func(context.Context) (net.Conn, error)
	// Hello is the first event, dated by the system's clock. It must have a callsign.
	Hello cot.Event
	// ClockAhead returns how far the node's clock is ahead of the system's.
	ClockAhead func() time.Duration
	// Previous is the connection that this one replaces, or nil.
	Previous *Conn

	// Up is called at the server's first event, which shows that it has accepted the certificate, and
	// before Hear gets that event. It must not block.
	Up func(*Conn)
	// Serve, if not nil, runs in a goroutine of its own after Up. Its context ends with the
	// connection, and Run waits for it.
	Serve func(context.Context, *Conn)
	// Hear gets each event that the server forwards, and its size. The event has a flow tag only if
	// a node has exported it. The connection is not read until Hear returns.
	Hear func(e cot.Event, size int)
	// Drop is told of each message that cannot be read.
	Drop func(stream.Kind, stream.Reason)
}

// A Conn is one attempt to stay connected. Create it with New. It is safe for concurrent use.
type Conn struct {
	config Config
	queue  chan cot.Event
	signs

	life context.Context // its cause says why the connection has ended
	end  context.CancelCauseFunc

	pings, answers atomic.Int64

	writing sync.Mutex
	conn    net.Conn // set before the first write
	socket  *inflight.Socket
}

// New returns a connection that lasts at most as long as ctx. Call Run once.
func New(ctx context.Context, config Config) *Conn {
	c := &Conn{config: config, queue: make(chan cot.Event, queueLength)}
	c.opened, c.patience = time.Now(), patienceAfter(config.Previous)
	c.config.Previous = nil // or all earlier connections would stay in memory
	c.life, c.end = context.WithCancelCause(ctx)
	return c
}

// Run connects, exchanges events, and returns why the connection has ended.
func (c *Conn) Run() error {
	conn, err := c.config.Dial(c.life)
	if err != nil {
		c.end(fmt.Errorf("cannot reach the server: %w", err))
		return c.Err()
	}
	c.conn, c.socket = conn, inflight.SocketOf(conn)
	context.AfterFunc(c.life, func() { conn.Close() })

	c.Write(c.config.Hello.Shifted(c.config.ClockAhead()))
	var workers sync.WaitGroup
	workers.Go(c.writeQueue)
	err = c.read(func() {
		c.config.Up(c)
		if c.config.Serve != nil {
			workers.Go(func() { c.config.Serve(c.life, c) })
		}
	})
	if errors.Is(err, os.ErrDeadlineExceeded) {
		err = errSilent
	}
	c.fail(err)
	workers.Wait()
	return c.Err()
}

// Close ends the connection.
func (c *Conn) Close() { c.end(nil) }

// Err returns why the connection has ended, or nil.
func (c *Conn) Err() error { return context.Cause(c.life) }

func (c *Conn) fail(err error) {
	c.end(fmt.Errorf("the connection to the server has ended: %w", err))
}

// Alive reports whether the server has answered, and the connection has not ended.
func (c *Conn) Alive() bool { return c.Answered() && c.Err() == nil }

// Backlog returns how long to wait until the path has room for another event. Call it only in Serve.
func (c *Conn) Backlog() time.Duration { return c.socket.Pause(0) }

// Send queues an event that is dated by the system's clock, and reports whether the connection is open and has space.
func (c *Conn) Send(e cot.Event) bool {
	if c.Err() != nil {
		return false
	}
	select {
	case c.queue <- e:
		return true
	default:
		return false
	}
}

// Write sends an event that is dated by the node's clock, and reports whether the socket has taken
// it. A failure ends the connection. Call it only in Serve.
func (c *Conn) Write(e cot.Event) bool {
	lead := c.clock.lead(time.Now().Add(c.config.ClockAhead()))
	return c.transmit(markExported(e.Shifted(lead)))
}

func (c *Conn) transmit(e cot.Event) bool {
	c.writing.Lock()
	defer c.writing.Unlock()
	err := c.conn.SetWriteDeadline(time.Now().Add(SilentTime))
	if err == nil {
		_, err = c.conn.Write(tak.AppendDocument(nil, e.XML()))
	}
	if err != nil {
		c.fail(err)
	}
	return err == nil
}

// writeQueue sends pings and the events from Send, until the connection ends.
func (c *Conn) writeQueue() {
	pingDue := time.NewTimer(0)
	defer pingDue.Stop()
	for {
		select {
		case e := <-c.queue:
			c.Write(e.Shifted(c.config.ClockAhead()))
		case <-pingDue.C:
			pingDue.Reset(pingInterval)
			c.ping()
		case <-c.life.Done():
			return
		}
	}
}

// ping returns the number of pings so far.
func (c *Conn) ping() int64 {
	n := c.pings.Add(1)
	c.transmit(Ping(c.config.Hello.UID).Shifted(c.config.ClockAhead()))
	return n
}

// Checkpoint returns a function that reports whether the server has read all that Write has sent so
// far. The answer to a later ping shows that, and so does a connection that outlasts SilentTime twice.
func (c *Conn) Checkpoint() (reached func() bool) {
	n, written := c.ping(), time.Now()
	return func() bool {
		outlasted := c.Err() == nil && time.Since(written) > 2*SilentTime
		return c.answers.Load() >= n || outlasted
	}
}

// Ping returns a ping in ATAK's form.
func Ping(uid string) cot.Event { return stream.Now(uid+"-ping", stream.TypePing, pingInterval) }

// read handles the server's events until the connection fails. It calls up for the first.
func (c *Conn) read(up func()) error {
	in := stream.Patient(c.conn, SilentTime)
	defer in.Release()
	for {
		m, err := in.Next()
		switch {
		case errors.Is(err, tak.ErrSkipped), len(m.Data) > MaxEvent:
			c.config.Drop(stream.Other, stream.TooLarge)
			continue
		case errors.Is(err, tak.ErrJunk), errors.Is(err, tak.ErrTooLarge), errors.Is(err, io.ErrUnexpectedEOF):
			c.config.Drop(stream.Connection, stream.Malformed)
			return err
		case err != nil:
			return err
		}
		e, isLogin, err := stream.Parse(m)
		if err != nil {
			c.config.Drop(stream.KindOf(e.Type), stream.Malformed)
		}
		if err != nil || isLogin {
			continue
		}
		if first := c.observe(&e); first {
			up()
		}
		if isPingAnswer(&e) && c.answers.Load() < c.pings.Load() {
			c.answers.Add(1)
		}
		if e.Type == stream.TypePing && c.isDeaf() {
			return errDeaf
		}
		if !isControl(&e) {
			c.config.Hear(withoutTransmission(e), len(m.Data))
		}
	}
}
