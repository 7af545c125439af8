package hq

import (
	"context"
	"time"

	"outrider/atak/cot"
	"outrider/atak/internal/uplink"
	"outrider/atak/stream"
)

// A link is one member's connection to the server. Each member needs their own, because TAK Server
// routes to a connection only by the first callsign that it has announced.
type link struct {
	party
	*uplink.Conn
	caughtUp bool // the events from before this connection are handled
}

// serverTime returns the time in the server's last pong, or zero.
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
		Dial: l.Dial, Hello: l.members.presence(m), ClockAhead: l.host.ClockAhead, Previous: m.lost,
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
	if m.seenBy.IsZero() {
		m.seenBy = m.dialed.Add(startTime)
	}
	l.workers.Go(func() {
		_ = conn.Run() // represent reads the error
		l.wake()
	})
}
