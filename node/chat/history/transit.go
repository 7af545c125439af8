package history

import (
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
)

// A received message is dated by its age: the time that its sender and the relays have counted
// since it was written. That needs no right clock, but omits downtime that a node could not
// measure. A sender's date that is much earlier means either such downtime or a slow clock. The
// reader cannot tell which, so it delivers the message and shows that it may be old.

const (
	// transitSlack is how much an age may lack through rounding and transmission. Within it, the
	// sender's date is the more exact value.
	transitSlack = 10 * time.Second
	// doubtAfter is how much earlier the sender's date must be for a message to be possibly old.
	doubtAfter = 2 * time.Minute
)

// A Transit is what this node knew of a message's age when it arrived.
type Transit struct {
	AgeMS int64 `cbor:"1,keyasint,omitempty"` // from writing to Record.GotMS
	// Unaged is set while the age lacks a downtime of this node, whose length is unknown.
	Unaged bool `cbor:"2,keyasint,omitempty"`
}

// Lifespan returns the age of a received message and its remaining lifetime, which is not
// positive if the message must be refused.
//
// If both ends trust their clocks, the sender's signed date limits a relay that lies about the
// age. An overstated age does not shorten the lifetime, and an understated one does not admit a
// message that is older than the tombstones by which this device would recognise it.
func (st *Stamps) Lifespan(in envelope.Inner, b bundle.Bundle) (age, left time.Duration) {
	ttl := in.TTL
	if ttl <= 0 || ttl > st.Cfg.MaxTTL {
		ttl = st.Cfg.MaxTTL
	}
	age = b.Hop.AgeDuration() + waitedAtSender(in, b.Header)
	if dated := st.ageByDate(in); dated >= age-stampSlack && dated <= age+transitSlack {
		age = dated
	}
	switch passed := st.Passed(in); {
	case passed >= st.Cfg.MaxTTL:
		return age, 0
	case passed > 0:
		return age, ttl - min(age, passed)
	}
	return age, ttl - max(age, 0)
}

// waitedAtSender returns how long a message had existed when its bundle was made: a bundle gets
// only the rest of the message's lifetime.
func waitedAtSender(in envelope.Inner, h bundle.Header) time.Duration {
	if EndsWithAnother(in.Type) || h.Lifetime == 0 {
		return 0
	}
	return max(0, in.TTL-h.Lifetime)
}

// EndsWithAnother reports whether messages of a type end with the message that they refer to, so
// that their bundle's lifetime says nothing about their age.
func EndsWithAnother(t envelope.Type) bool {
	return t == content.TypeEdit || t == content.TypeReaction || t == content.TypeAck
}

// ageByDate subtracts the sender's date from this node's.
func (st *Stamps) ageByDate(in envelope.Inner) time.Duration {
	return time.UnixMilli(st.NowMS()).Sub(time.UnixMilli(int64(min(in.Written(), 1<<62))))
}

// Passed returns how long ago a message was sent by its date, or 0 if either end's clock is not
// trusted.
func (st *Stamps) Passed(in envelope.Inner) time.Duration {
	if !st.Cfg.Clock.Trusted() || in.Unsure {
		return 0
	}
	return max(0, st.ageByDate(in))
}

// Remaining returns the remaining lifetime of a received message.
//
// Deprecated: use [Stamps.Lifespan], which also counts the wait at the sender.
func (st *Stamps) Remaining(in envelope.Inner, hop bundle.Hop) time.Duration {
	_, left := st.Lifespan(in, bundle.Bundle{Hop: hop})
	return left
}

// SetAge dates a row that arrives with the given age. Its content must be filled in.
func (r *Record) SetAge(age time.Duration) {
	r.Transit = &Transit{AgeMS: age.Milliseconds()}
	r.roundSkew(0)
}

// arrivalSkewMS returns how far this node's clock was ahead of the sender's when r arrived.
func (r *Record) arrivalSkewMS() int64 {
	if r.Transit == nil {
		return 0
	}
	return r.GotMS - r.Transit.AgeMS - (r.SentMS - r.Ahead)
}

// roundSkew sets the arrival skew to toMS if they differ only by the rounding of ages.
func (r *Record) roundSkew(toMS int64) {
	diff := r.arrivalSkewMS() - toMS
	if r.Transit != nil && max(diff, -diff) <= stampSlack.Milliseconds() {
		r.Transit.AgeMS += diff
	}
}

// Skew returns what must be added to a time in r's content, which is by its author's clock, to
// get this node's time.
func (st *Stamps) Skew(r *Record) time.Duration {
	return st.Wrote(r).Sub(time.UnixMilli(r.SentMS - r.Ahead)).Round(time.Millisecond)
}

// MayBeOld reports whether a received message may be older than Wrote says. dated is its
// sender's date if that is the reason, and otherwise zero.
func (st *Stamps) MayBeOld(r *Record) (may bool, dated time.Time) {
	switch {
	case r.Transit == nil:
		return false, time.Time{}
	case st.Skew(r) > doubtAfter:
		return true, time.UnixMilli(r.SentMS - r.Ahead)
	}
	return r.Transit.Unaged, time.Time{}
}
