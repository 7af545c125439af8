package swarm

import "time"

const (
	meterSpan  = 10 * time.Second // a rate is taken over this to twice this
	meterLeast = time.Second / 2
	meterPause = time.Minute // without progress, after which nothing moves
)

// A Meter follows how far a file has come, and how fast. Times count from any moment.
type Meter struct {
	old, mid, last mark
	on             bool
	rate           uint64
}

type mark struct {
	at    time.Duration
	bytes uint64
}

// Note says that the file has come so far.
func (m *Meter) Note(now time.Duration, bytes uint64) {
	at := mark{now, max(bytes, m.last.bytes)}
	if !m.Moving(now) {
		m.old, m.mid, m.on = at, at, true
	}
	if now-m.mid.at >= meterSpan {
		m.old, m.mid = m.mid, at
	}
	if span := now - m.old.at; span >= meterLeast && at.bytes > m.old.bytes {
		m.rate = (at.bytes - m.old.bytes) * 1000 / uint64(span.Milliseconds())
	}
	m.last = at
}

// Stop says that the time until the next note is no measure of the link.
func (m *Meter) Stop() { m.on = false }

// Moving reports whether there was progress a short time ago.
func (m *Meter) Moving(now time.Duration) bool { return m.on && now-m.last.at < meterPause }

// Last is the time of the latest progress, 0 if there was none.
func (m *Meter) Last() time.Duration { return m.last.at }

// Bytes is how far the file has come.
func (m *Meter) Bytes() uint64 { return m.last.bytes }

// Rate is the bytes a second when it moved last, 0 if that is not known.
func (m *Meter) Rate() uint64 { return m.rate }
