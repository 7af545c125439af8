package uplink

import (
	"errors"
	"strings"
	"sync"
	"time"

	"outrider/atak/cot"
	"outrider/atak/stream"
)

const (
	// replayTime is how long after its first event a server may begin to send its stored positions.
	replayTime = 2 * time.Second

	// Limits of signs.patience. The least exceeds the minute between the announcements of a gateway's members.
	minPatience = 90 * time.Second
	maxPatience = 12 * time.Minute
	// firstPatience replaces minPatience until the first forwarded event, which a gateway gets within
	// seconds. OpenTAKServer now and then sends a new connection no broadcasts.
	firstPatience = 25 * time.Second
)

// errDeaf ends a connection that gets nothing but its own pings. OpenTAKServer, which sends pings back,
// stops forwarding to a uid when it notices that an earlier connection with that uid is dead.
var errDeaf = errors.New("the server has forwarded nothing for some time, which a new connection may change")

// signs records what the events on one connection tell about the server.
type signs struct {
	opened   time.Time
	patience time.Duration // without a forwarded event, before errDeaf
	clock    serverClock

	mu           sync.Mutex
	firstEvent   time.Time
	pingAnswered bool
	pingEchoed   bool
	forwarded    time.Time
	covered      time.Time
}

// patienceAfter returns the patience of the connection that follows another. It grows while the
// server is merely quiet. Any other end may leave a dead connection behind, so it starts anew.
func patienceAfter(previous *Conn) time.Duration {
	if previous == nil || !errors.Is(previous.Err(), errDeaf) {
		return minPatience
	}
	return min(2*previous.patience, maxPatience)
}

// observe takes an event that has just arrived, and reports whether it is the first.
func (s *signs) observe(e *cot.Event) (first bool) {
	if e.Type == stream.TypePong {
		s.clock.set(e.Time)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	first = s.firstEvent.IsZero()
	if first {
		s.firstEvent = time.Now()
	}
	s.pingAnswered = s.pingAnswered || isPingAnswer(e)
	s.pingEchoed = s.pingEchoed || e.Type == stream.TypePing
	forwarded := !isControl(e) && s.replayIsOver()
	if forwarded {
		s.forwarded = time.Now()
	}
	if forwarded || s.covered.IsZero() {
		s.covered, _ = s.clock.last()
	}
	return first
}

// replayIsOver reports whether the stored events that a server sends to a new connection have arrived.
// On a slow link they take long, but the answer to the first ping waits behind them. The caller holds mu.
func (s *signs) replayIsOver() bool {
	age := time.Since(s.firstEvent)
	if s.pingAnswered {
		return age > replayTime
	}
	return age > pingInterval
}

func (s *signs) isDeaf() bool {
	patience := s.patience
	if patience == minPatience && s.Forwarded().IsZero() {
		patience = firstPatience
	}
	return time.Since(s.QuietSince()) > patience
}

// Answered reports whether the server has sent an event.
func (s *signs) Answered() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return !s.firstEvent.IsZero()
}

// Forwarded returns when the server last passed on a new event of another connection, or zero. Only
// such an event shows that it routes traffic: OpenTAKServer answers pings while its router is down.
func (s *signs) Forwarded() time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.forwarded
}

// RoutesSince reports whether the server is known to pass on what it has read since a time. Only at a
// server that echoes pings does that need a forwarded event.
func (s *signs) RoutesSince(t time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return !s.pingEchoed || s.forwarded.After(t)
}

// QuietSince is like Forwarded, but returns the start of a connection that has got no such event.
func (s *signs) QuietSince() time.Time {
	if last := s.Forwarded(); !last.IsZero() {
		return last
	}
	return s.opened
}

// LastPong returns the server's time in its last pong, and the number of pongs. Both stay zero at
// a server that sends none.
func (s *signs) LastPong() (serverTime time.Time, pongs int) { return s.clock.last() }

// Covered returns the server's time up to which the connection is known to have had its events: that
// of the last pong before the last forwarded event, or of the first pong. It is zero without a pong.
func (s *signs) Covered() time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.covered
}

func isPingAnswer(e *cot.Event) bool { return e.Type == stream.TypePing || e.Type == stream.TypePong }

// isControl reports whether an event is the server's own answer to this connection.
func isControl(e *cot.Event) bool { return isPingAnswer(e) || strings.HasPrefix(e.Type, "t-x-takp") }
