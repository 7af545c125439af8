package airtime

import (
	"maps"
	"sync"
	"time"

	"outrider/mesh/identity"
	"outrider/node/chat/internal/chat"
)

const (
	positionBytes   = 750 // with frame, repair and the purge of the one before
	positionPercent = 25
	// While mail is backing up, positions get busyPercent. That is when it took more than half
	// of the last window, and something has waited for busyAge. A file alone does the latter only.
	busyPercent = 8
	busyAge     = 10 * time.Second
	window      = 20 * time.Second
	// A track counts until it was silent for two intervals, and for trackMemory at least.
	trackMemory = time.Minute
)

// A Track is a series of positions that replace each other.
type Track struct {
	User   identity.UserID
	To     identity.Conversation
	Number string
}

// Positions decides how often the tracks of a node are sent.
type Positions struct {
	mu     sync.Mutex
	tracks map[Track]time.Duration // when each was sent last
	since  time.Duration           // the start of the window
	mail   time.Duration           // chat.Channel.Mail then
	busy   bool
}

// Sent notes a position.
func (p *Positions) Sent(now time.Duration, t Track) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.tracks == nil {
		p.tracks = map[Track]time.Duration{}
	}
	p.tracks[t] = now
}

// Measure follows the channel. It returns when to call it again.
func (p *Positions) Measure(now time.Duration, c chat.Channel) (next time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if span := now - p.since; span >= window {
		p.busy = c.Mail-p.mail > span/2 && c.BacklogAge >= busyAge
		p.since, p.mail = now, c.Mail
		memory := max(trackMemory, 2*p.interval(c))
		maps.DeleteFunc(p.tracks, func(_ Track, at time.Duration) bool { return now-at > memory })
	}
	if !c.Thin() {
		return chat.Never
	}
	return p.since + window
}

// Interval is the least time between two positions of a track.
func (p *Positions) Interval(c chat.Channel) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.interval(c)
}

func (p *Positions) interval(c chat.Channel) time.Duration {
	if !c.Thin() {
		return 0
	}
	percent := positionPercent
	if p.busy {
		percent = busyPercent
	}
	return min(period(c, cost(c, positionBytes)*c.Nodes*max(1, len(p.tracks)), percent), chat.MaxLiveEvery)
}
