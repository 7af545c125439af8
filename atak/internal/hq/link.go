package hq

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"outrider/atak/cot"
	"outrider/atak/stream"
	"outrider/atak/tak"
)

const (
	pingInterval = 15 * time.Second
	silentTime   = 45 * time.Second
	maxEvent     = 64 << 10
)

// A link is one member's connection to the server. Each member needs their own, because TAK Server
// routes to a connection only by the first callsign that it has announced.
type link struct {
	party
	out   chan cot.Event
	close context.CancelFunc
	wake  func()       // called for the first two pongs, and at the end
	pongs atomic.Int64 // the first shows that the server has the member's announcement
	clock ServerClock
	ended atomic.Bool
	ahead func() time.Duration // Host.ClockAhead

	caughtUp bool // the events from before this connection are handled; only the loop uses it
}

func (l *link) serverTime() time.Time { return l.clock.lastPong() }

// send queues an event, and reports whether there was space.
func (l *link) send(e cot.Event) bool {
	select {
	case l.out <- e:
		return true
	default:
		return false
	}
}

// run announces the member, and exchanges events until the connection fails or ctx ends.
func (l *link) run(ctx context.Context, c Config, hello cot.Event, hear func(cot.Event)) {
	defer l.wake()
	defer l.ended.Store(true)
	var writer sync.WaitGroup
	defer writer.Wait()
	defer l.close()
	conn, err := c.Dial(ctx)
	if err != nil {
		return
	}
	context.AfterFunc(ctx, func() { conn.Close() })
	writer.Go(func() {
		defer l.close()
		l.write(ctx, conn, hello, c.Tag)
	})
	in := stream.Patient(conn, silentTime)
	defer in.Release()
	for {
		m, err := in.Next()
		if errors.Is(err, tak.ErrSkipped) || len(m.Data) > maxEvent {
			c.Losses.Add(stream.Other, stream.TooLarge, 1)
			continue
		}
		if err != nil {
			return
		}
		switch e, _, err := stream.Parse(m); {
		case err != nil, c.IsTagged(&e), stream.IsPosition(&e): // the feed's own connection gets the broadcasts too
		case e.Type == stream.TypePong:
			l.clock.Observe(&e)
			l.pongs.Add(1)
			if l.pongs.Load() <= 2 {
				l.wake()
			}
		default:
			hear(e)
		}
	}
}

func (l *link) write(ctx context.Context, conn net.Conn, e cot.Event, tag func(cot.Event) cot.Event) {
	ping := time.NewTimer(0)
	defer ping.Stop()
	for conn.SetWriteDeadline(time.Now().Add(silentTime)) == nil {
		ahead := l.ahead()
		e = tag(e.Shifted(ahead + l.clock.Lead(time.Now().Add(ahead))))
		if _, err := conn.Write(tak.AppendDocument(nil, e.XML())); err != nil {
			return
		}
		select {
		case e = <-l.out:
		case <-ping.C:
			ping.Reset(pingInterval)
			e = stream.Now(l.UID+"-ping", stream.TypePing, pingInterval)
		case <-ctx.Done():
			return
		}
	}
}
