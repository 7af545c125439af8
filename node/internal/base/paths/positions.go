package paths

import (
	"maps"
	"time"

	"outrider/mesh/airtime"
	"outrider/mesh/identity"
)

const (
	// PositionBytes is the size of a live position with frame, repair and the purge of the one before.
	PositionBytes = 750
	// Mail is backing up when it took more than half of the last window, and something has waited
	// for busyAge. A file alone does the latter only.
	busyAge = 10 * time.Second
	window  = 20 * time.Second
	// A track counts until it was silent for two intervals, and for trackMemory at least.
	trackMemory = time.Minute
)

// A Track is a series of positions that replace each other.
type Track struct {
	User   identity.UserID
	To     identity.Conversation
	Number string
	Source Source
}

// A Source is what makes the positions of a track.
type Source uint8

// The sources.
const (
	Device    Source = iota // a TAK client, a tracker or another client
	Share                   // the node, for a live share
	LoggedOut               // a tracker, without the user's keys
)

// A track is the state of a Track.
type track struct {
	readers []Reader
	bytes   int // of one position
	sent    time.Duration

	channel  Channel       // that its positions enter
	found    time.Duration // when channel was looked up
	interval time.Duration // that it was last given
}

func (t *track) active(now time.Duration) bool { return now-t.sent <= max(trackMemory, 2*t.interval) }

// A mailMeter finds out whether mail is backing up on a channel.
type mailMeter struct {
	since time.Duration // the start of the window
	total time.Duration // Channel.Mail then
	busy  bool
}

func (m *mailMeter) measure(now time.Duration, c Channel) (busy bool) {
	if span := now - m.since; span >= window {
		m.busy = c.Mail-m.total > span/2 && c.BacklogAge >= busyAge
		m.since, m.total = now, c.Mail
	}
	return m.busy
}

// PositionSent notes a position of so many bytes. The ledger keeps the readers, and follows their path.
func (l *Ledger) PositionSent(now time.Duration, id Track, readers []Reader, bytes int) {
	channel := l.paths.To(readers...).Channel
	l.mu.Lock()
	defer l.mu.Unlock()
	t := l.tracks[id]
	if t == nil {
		maps.DeleteFunc(l.tracks, func(_ Track, t *track) bool { return now-t.sent > forgetAfter && !t.active(now) })
		t = &track{}
		l.tracks[id] = t
	}
	*t = track{readers: readers, bytes: bytes, sent: now, channel: channel, found: now, interval: t.interval}
}

// PositionInterval returns the least time between two positions of each of some tracks. The tracks
// that enter a channel have equal parts of the node's share. If no track matches, the answer is for
// a new one with positions of firstBytes, on an unknown path.
func (l *Ledger) PositionInterval(now time.Duration, match func(Track) bool, firstBytes int) (interval time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	asked := l.matching(now, match)
	if len(asked) == 0 {
		asked[&track{readers: []Reader{{}}, bytes: firstBytes}] = true
	}
	sharers := map[string]int{} // tracks, by channel
	count := func(t *track, lookUp bool) {
		if lookUp {
			t.channel, t.found = l.paths.To(t.readers...).Channel, now
		}
		if t.channel.Thin() {
			sharers[t.channel.Name]++
		}
	}
	for t := range asked {
		count(t, true)
	}
	for _, t := range l.tracks {
		if !asked[t] && t.active(now) {
			count(t, now-t.found >= minPause)
		}
	}
	for t := range asked {
		t.interval = l.positionPeriod(now, t.channel, t.bytes, sharers[t.channel.Name])
		interval = max(interval, t.interval)
	}
	return interval
}

// matching returns the active tracks that match, or else the one that was sent last.
func (l *Ledger) matching(now time.Duration, match func(Track) bool) map[*track]bool {
	found := map[*track]bool{}
	var last *track
	for id, t := range l.tracks {
		if !match(id) {
			continue
		}
		if t.active(now) {
			found[t] = true
		}
		if last == nil || t.sent > last.sent {
			last = t
		}
	}
	if len(found) == 0 && last != nil {
		found[last] = true
	}
	return found
}

func (l *Ledger) positionPeriod(now time.Duration, c Channel, bytes, tracks int) time.Duration {
	if !c.Thin() {
		return 0
	}
	share := float64(airtime.Positions)
	if l.accountOf(now, c).mail.measure(now, c) {
		share = airtime.BusyPositions
	}
	return period(c, cost(c, bytes)*c.Nodes*tracks, share)
}
