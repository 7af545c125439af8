package history

import (
	"time"

	"outrider/mesh/identity"
)

// A wrong clock leaves wrong times in stored messages (rows): in GotMS, and in SentMS, which
// never decreases because it orders a device's messages. Displayed times are corrected in two
// ways. First, if the clock is set, the timestamps of the same program run are shifted
// by the same amount. Second, a timestamp is capped at the current time minus the event's age,
// as Clock.Elapsed measures it.

// stampSlack is the error tolerated before a timestamp is corrected. Rows count time in whole
// seconds.
const stampSlack = 2 * time.Second

// maxClockSteps is how many clock adjustments are remembered.
const maxClockSteps = 64

// A clockLog detects adjustments of the node's clock by comparing it with Clock.Elapsed.
type clockLog struct {
	base     time.Time   // the clock minus Clock.Elapsed, as of the last adjustment
	looked   int64       // ms of Clock.Elapsed at the last comparison
	Settings []clockStep `cbor:"1,keyasint"` // the recorded adjustments, oldest first
}

// A clockStep is one adjustment of the clock.
type clockStep struct {
	_  struct{} `cbor:",toarray"`
	At int64    // ms of Clock.Elapsed
	By int64    // ms, negative if it was set back
}

// Open loads the recorded clock adjustments and the last timestamp sent.
func (st *Stamps) Open() {
	st.recs.Read(recClock, &st.clockLog)
	base, _ := st.naps.clockBases.LoadOrStore(st.User, st.clockBase())
	st.clockLog.base = base.(time.Time)
	for _, v := range st.recs.Records(recSent) {
		st.lastSent = int64(uintOf(v))
	}
}

// clockBase changes only when the clock is set.
func (st *Stamps) clockBase() time.Time {
	elapsed := st.Cfg.Clock.Elapsed() // first, because it may wait for the node's start
	return st.Cfg.Clock.Now().Round(0).Add(-elapsed)
}

// Look records an adjustment of the clock, if one has happened. Call it before assigning a timestamp.
func (st *Stamps) Look() {
	c := &st.clockLog
	base := st.clockBase()
	step := base.Sub(c.base)
	previous := c.looked
	c.looked = st.Cfg.Clock.Elapsed().Milliseconds()
	if step.Abs() <= stampSlack {
		return
	}
	at := max(previous, c.looked-1) // a timestamp taken from now on needs no correction
	// The first entry exempts earlier runs: a clock that stood still while the node was off was
	// right until then.
	c.Settings = append(c.Settings, clockStep{At: st.naps.Began() - 1, By: -step.Milliseconds()}, clockStep{At: at, By: step.Milliseconds()})
	c.Settings = c.Settings[max(0, len(c.Settings)-2*maxClockSteps):]
	c.base = base
	st.naps.clockBases.Store(st.User, base)
	b, err := identity.Marshal(*c)
	if err == nil {
		err = st.recs.PutRecord(recClock, b)
	}
	if err != nil && !Quiet(err) {
		st.Cfg.Log.Warn("chat: cannot record that the clock was set", "err", err)
	}
}

// adjusted returns a local timestamp corrected by all later clock adjustments. takenAt is when
// the timestamp was taken, in ms of Clock.Elapsed.
func (c *clockLog) adjusted(stampMS, takenAt int64) time.Time {
	for _, x := range c.Settings {
		if takenAt != 0 && x.At >= takenAt {
			stampMS += x.By
		}
	}
	return time.UnixMilli(stampMS)
}

// wallTimeAt converts a past Clock.Elapsed value to wall time, by the clock as it is now.
func (st *Stamps) wallTimeAt(elapsed time.Duration) time.Time {
	clock := st.Cfg.Clock
	now := clock.Elapsed()
	return clock.Now().Add(min(elapsed, now) - now)
}

// capStamp returns stamp, or latest if stamp exceeds it by more than stampSlack.
func capStamp(stamp, latest time.Time) time.Time {
	if stamp.Sub(latest) > stampSlack {
		return latest
	}
	return stamp
}

// Wrote returns when a message was written, by this node's clock.
func (st *Stamps) Wrote(r *Record) time.Time {
	stamp, ttl := time.UnixMilli(r.SentMS-r.Ahead), int64(st.Cfg.MaxTTL/time.Second)
	switch {
	case r.Arch != nil:
		return stamp // the archive records the author's time unchanged, next to its own
	case r.Out && !r.Synced:
		stamp = st.clockLog.adjusted(r.SentMS-r.Ahead, r.At)
	case r.Transit != nil:
		stamp = st.Got(r).Add(-time.Duration(r.Transit.AgeMS) * time.Millisecond)
	}
	if EndsWithAnother(RemarkKinds[r.Type]) {
		return stamp
	}
	if r.TTL > 0 && r.TTL < ttl {
		ttl = r.TTL
	}
	at := r.Ends - r.Note - ttl // start of the message's lifetime, in seconds of Clock.Elapsed
	return capStamp(stamp, st.wallTimeAt(time.Duration(at)*time.Second))
}

// Got returns when a message arrived, corrected for wrong clocks.
func (st *Stamps) Got(r *Record) time.Time {
	at := time.Duration(r.At) * time.Millisecond
	// An earlier version wrote the row, and did not record At.
	if at == 0 {
		at = st.Cfg.Clock.Elapsed()
	}
	return capStamp(st.clockLog.adjusted(r.GotMS, r.At), st.wallTimeAt(at))
}

// Next returns the next value of this device's hybrid logical clock, in Unix milliseconds.
func (st *Stamps) Next() int64 {
	st.lastSent = max(st.lastSent+1, st.NowMS())
	return st.lastSent
}

// KeepCount adds the logical clock's current value to t.
func (st *Stamps) KeepCount(t *Tx) { t.AddErr(st.recs.op(recSent, Uint64Bytes(uint64(st.lastSent)))) }

// Stamp returns the timestamp for a message sent now, in Unix milliseconds. Timestamps strictly
// increase, because they order and identify this device's messages. So if the clock was fast
// earlier, the timestamp can exceed the current time. The second result is that excess in
// milliseconds.
func (st *Stamps) Stamp() (sent, ahead int64) {
	st.Look()
	now := st.NowMS()
	st.lastSent = max(st.lastSent+1, now)
	ahead = st.lastSent - now
	if ahead < time.Second.Milliseconds() {
		// Such a small excess comes from a burst of messages, and is not worth transmitting.
		ahead = 0
	}
	return st.lastSent, ahead
}

// Stamps assigns timestamps to outgoing messages, and corrects stored times for wrong clocks.
type Stamps struct {
	Owner
	naps *Naps
	hist *History
	recs *Records

	clockLog clockLog
	lastSent int64 // hybrid logical clock: the last timestamp assigned, in Unix ms
}

// Age returns the seconds since t, or 0 if t is in the future.
func (st *Stamps) Age(t time.Time) int64 {
	return max(0, int64(st.Cfg.Clock.Now().Sub(t)/time.Second))
}
