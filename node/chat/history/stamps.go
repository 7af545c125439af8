package history

import (
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope"
	"outrider/mesh/identity"
)

// A clock that stood wrong once has left its mark in rows: in SentMS, which
// never goes back because it orders what a device sends, and in GotMS. What
// people see is corrected in two ways. A clock that is set while a user is
// logged in is noticed, and what was stamped before moves along. And nothing
// was written later than as long ago as this node has lived through since.

// stampSlack is by how much a stamp may be off before it is corrected: rows
// count their time in whole seconds.
const stampSlack = 2 * time.Second

// maxSettings is how many settings of the clock are remembered.
const maxSettings = 32

// A clockLog notices when the clock is set, by the time that runs regardless.
type clockLog struct {
	opened   time.Time     // with its monotonic reading
	wall     time.Time     // the node's clock then
	off      time.Duration // by how much it has been set since
	Settings []setting     `cbor:"1,keyasint"`
}

// A setting is one moment at which the clock was set.
type setting struct {
	_  struct{} `cbor:",toarray"`
	At int64    // ms of Clock.Elapsed
	By int64    // ms, negative if it was set back
}

func (st *Stamps) Open() {
	st.recs.Read(recClock, &st.set)
	st.set.opened, st.set.wall = time.Now(), st.Cfg.Clock.Now()
	for _, v := range st.recs.Records(recSent) {
		st.lastSent = int64(uintOf(v))
	}
}

// Look notes a setting of the clock. It is called before anything is stamped.
func (st *Stamps) Look() {
	c := &st.set
	off := st.Cfg.Clock.Now().Sub(c.wall) - time.Since(c.opened)
	if (off - c.off).Abs() <= stampSlack {
		return
	}
	c.Settings = append(c.Settings, setting{At: st.Cfg.Clock.Elapsed().Milliseconds(), By: (off - c.off).Milliseconds()})
	c.Settings = c.Settings[max(0, len(c.Settings)-maxSettings):]
	c.off = off
	b, err := identity.Marshal(*c)
	if err == nil {
		err = st.recs.PutRecord(recClock, b)
	}
	if err != nil && !Quiet(err) {
		st.Cfg.Log.Warn("chat: cannot record that the clock was set", "err", err)
	}
}

// moved is a stamp that this node's clock gave at a moment, in ms of
// Clock.Elapsed, as the clock would give it now.
func (c *clockLog) moved(stampMS, at int64) time.Time {
	for _, x := range c.Settings {
		if at != 0 && x.At >= at {
			stampMS += x.By
		}
	}
	return time.UnixMilli(stampMS)
}

// since is the moment when this node had lived through so much time, by the
// clock as it is now.
func (st *Stamps) since(elapsed time.Duration) time.Time {
	clock := st.Cfg.Clock
	now := clock.Elapsed()
	return clock.Now().Add(min(elapsed, now) - now)
}

// believed is a stamp, unless it is later than can be.
func believed(stamp, latest time.Time) time.Time {
	if stamp.Sub(latest) > stampSlack {
		return latest
	}
	return stamp
}

// Wrote is when a message was written.
func (st *Stamps) Wrote(r *Record) time.Time {
	stamp, ttl := time.UnixMilli(r.SentMS-r.Ahead), int64(st.Cfg.MaxTTL/time.Second)
	switch {
	case r.Arch != nil:
		return stamp // the archive has what its author said, beside what it knows itself
	case r.Out && !r.Synced:
		stamp = st.set.moved(r.SentMS-r.Ahead, r.At)
	}
	if r.TTL > 0 && r.TTL < ttl {
		ttl = r.TTL
	}
	at := r.Ends - r.Note - ttl // the message's time counts from then, by this node's own time
	return believed(stamp, st.since(time.Duration(at)*time.Second))
}

// Got is when a message came here.
func (st *Stamps) Got(r *Record) time.Time {
	at := time.Duration(r.At) * time.Millisecond
	if at == 0 { // of an earlier version, which did not keep it
		at = st.Cfg.Clock.Elapsed()
	}
	return believed(st.set.moved(r.GotMS, r.At), st.since(at))
}

// Next counts one more thing that this device says.
func (st *Stamps) Next() int64 {
	st.lastSent = max(st.lastSent+1, st.NowMS())
	return st.lastSent
}

// KeepCount makes durable how far the count is.
func (st *Stamps) KeepCount(t *Tx) { t.AddErr(st.recs.op(recSent, Uint64Bytes(uint64(st.lastSent)))) }

// Stamp dates what is sent now. Stamps never go back, nor come twice: they
// order what this device sends, and name it. Where a clock stood ahead before,
// ahead says by how many milliseconds the stamp is.
func (st *Stamps) Stamp() (sent, ahead int64) {
	st.Look()
	now := st.NowMS()
	st.lastSent = max(st.lastSent+1, now)
	if ahead = st.lastSent - now; ahead < time.Second.Milliseconds() {
		ahead = 0 // many at once, and not worth a word on the air
	}
	return st.lastSent, ahead
}

// Stamps dates what is sent, and corrects what a wrong clock has dated.
type Stamps struct {
	Owner
	naps *Naps
	hist *History
	recs *Records

	set      clockLog
	lastSent int64 // hlc of the newest message sent, ms
}

// Remaining is how long a received message may still live. Its time counts
// from sending, by the clocks of both ends if they can be trusted, else by the
// age the bundle came with. That age is only a hint: a relay could overstate
// it, so it shortens a message's life and never ends it. A sender's clock that
// is ahead gains nothing: no message lives longer than its TTL from now.
func (st *Stamps) Remaining(in envelope.Inner, hop bundle.Hop) time.Duration {
	ttl := in.TTL
	if ttl <= 0 || ttl > st.Cfg.MaxTTL {
		ttl = st.Cfg.MaxTTL
	}
	passed := st.Passed(in)
	if age := hop.AgeDuration(); passed == 0 && age < ttl {
		passed = age
	}
	return ttl - passed
}

// Passed is how long ago a message was sent by the clocks of both ends, 0 if
// they do not tell.
func (st *Stamps) Passed(in envelope.Inner) time.Duration {
	if !st.Cfg.Clock.Trusted() || in.Unsure {
		return 0
	}
	return max(0, st.Cfg.Clock.Now().Sub(time.UnixMilli(int64(min(in.Written(), 1<<62)))))
}

// Age is how long ago something was, in seconds.
func (st *Stamps) Age(t time.Time) int64 {
	return max(0, int64(st.Cfg.Clock.Now().Sub(t)/time.Second))
}
