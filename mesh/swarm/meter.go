package swarm

import "time"

const (
	meterSpan  = 10 * time.Second // a rate is measured over one to two times this
	meterLeast = time.Second / 2  // shortest interval for a rate
	meterPause = time.Minute      // a transfer without progress for this long has stopped
)

// A Meter measures the progress and rate of one file transfer. Times may count from any origin.
// The zero value is ready to use.
type Meter struct {
	old, mid, last sample // start of the measured interval, its next start, and the latest sample
	measuring      bool   // a measurement is running
	rate           uint64
}

type sample struct {
	at    time.Duration
	bytes uint64
}

// Note records the total number of bytes that the transfer has reached.
func (m *Meter) Note(now time.Duration, bytes uint64) {
	at := sample{now, max(bytes, m.last.bytes)}
	if !m.Moving(now) {
		m.old = at
		m.mid = at
		m.measuring = true
	}
	if now-m.mid.at >= meterSpan {
		m.old, m.mid = m.mid, at
	}
	if span := now - m.old.at; span >= meterLeast && at.bytes > m.old.bytes {
		m.rate = (at.bytes - m.old.bytes) * 1000 / uint64(span.Milliseconds())
	}
	m.last = at
}

// Stop excludes the time until the next Note from the rate.
func (m *Meter) Stop() { m.measuring = false }

// Moving reports whether there was progress in the last minute.
func (m *Meter) Moving(now time.Duration) bool { return m.measuring && now-m.last.at < meterPause }

// Last returns the time of the latest progress, or 0.
func (m *Meter) Last() time.Duration { return m.last.at }

// Bytes returns the total transferred.
func (m *Meter) Bytes() uint64 { return m.last.bytes }

// Rate returns the latest measured rate in bytes a second, or 0 if it is unknown.
func (m *Meter) Rate() uint64 { return m.rate }
