package hq

import (
	"context"
	"errors"
	"time"

	"outrider/atak/cot"
	"outrider/atak/internal/uplink"
	"outrider/atak/stream"
)

const (
	// lagTime is how long a connection may get nothing while the gateway's other connections get events.
	// It exceeds presenceInterval, because only members' announcements may reach the feed's connection.
	lagTime = presenceInterval + 3*beaconInterval
	// quietTime is how long an event from the server shows that traffic passes. It exceeds the three
	// minutes between the positions of an ATAK device that does not move.
	quietTime = 4 * time.Minute
)

var errDeaf = errors.New("the server answers on the connection, but has stopped forwarding events to it")

// A link is one member's connection to the server. Each member needs their own, because TAK Server
// routes to a connection only by the first callsign that it has announced.
type link struct {
	party
	*uplink.Conn
	caughtUp bool // the events from before this connection are handled
}

// serverTime returns the server's time up to which the link has had its events, or zero if that is unknown.
func (l *link) serverTime() time.Time {
	at, _ := l.LastPong()
	return at
}

// archiveIsComplete reports whether the server has archived all events from before this connection.
// It writes them with a delay, which has passed at the second pong.
func (l *link) archiveIsComplete() bool {
	_, pongs := l.LastPong()
	return pongs > 1
}

// connect opens a member's connection.
func (l *loop) connect(ctx context.Context, m *member) {
	conn := uplink.New(ctx, uplink.Config{
		Dial: l.Dial, Hello: l.members.presence(m), ClockAhead: l.host.ClockAhead,
		Up: func(*uplink.Conn) { l.wake() },
		// The feed's connection gets the broadcasts too, and counts those that are malformed.
		Hear: func(e cot.Event, _ int) {
			if uplink.IsTagged(&e) || stream.IsPosition(&e) {
				return
			}
			select {
			case l.addressed <- memberEvent{Event: e, to: m}:
			case <-ctx.Done():
			}
		},
		Drop: func(kind stream.Kind, reason stream.Reason) {
			if reason == stream.TooLarge {
				l.Losses.Add(kind, reason, 1)
			}
		},
	})
	m.link, m.dialed = &link{party: m.party(), Conn: conn}, time.Now()
	l.workers.Go(func() {
		_ = conn.Run() // represent reads the error
		l.wake()
	})
}

// closeDeaf ends the connections to which the server has stopped forwarding, so that they are opened again.
// OpenTAKServer stops when it notices that an earlier connection with the same uid is dead.
func (l *loop) closeDeaf() {
	if l.current == nil {
		return
	}
	conns := []*uplink.Conn{l.current}
	for _, m := range l.members.byUID {
		if m.online() {
			conns = append(conns, m.link.Conn)
		}
	}
	if len(conns) == 1 {
		return // the server may just have no other client
	}
	var newest time.Time
	for _, c := range conns {
		if at := c.Forwarded(); at.After(newest) {
			newest = at
		}
	}
	for _, c := range conns {
		if since := c.QuietSince(); newest.Sub(since) > lagTime || time.Since(since) > quietTime {
			c.Close(errDeaf)
		}
	}
}
