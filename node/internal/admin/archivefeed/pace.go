package archivefeed

import "time"

// A pace says how often a node may spend a list, and how long it waits for the archive.
type pace struct {
	gather    time.Duration // a message waits this long for others to share its list
	every     time.Duration // lists come this far apart while the archive misses nothing
	patience  time.Duration // without an answer after this time, copies are sent unasked
	idle      time.Duration // a node without messages says so this often
	listed    int           // messages in a list
	copyBytes int           // of the messages in one note, unless one alone is larger
}

var (
	onLinks       = pace{15 * time.Second, 10 * time.Minute, 2 * time.Minute, 6 * time.Hour, maxListed, 3900}
	onThinChannel = pace{time.Minute, 30 * time.Minute, 10 * time.Minute, 6 * time.Hour, maxListed, 1900}
	onPacketRadio = pace{5 * time.Minute, time.Hour, time.Hour, 24 * time.Hour, 100, 600}
)

const (
	// listBurst is how many lists may follow each other before pace.every applies.
	listBurst = 2
	// silentGather multiplies pace.gather while the archive does not answer.
	silentGather = 4
	// maxRoundTrip is the longest answer time that extends pace.patience. Slower answers come
	// by courier, and waiting for them would cost the copies a whole trip.
	maxRoundTrip = 15 * time.Minute
	// idleLife is the lifetime of a list without messages.
	idleLife = 3 * 24 * time.Hour
)

// outstanding is the part of a stream that is listed and not confirmed.
type outstanding struct {
	loaded bool
	pages  []*page // oldest first
	bytes  int     // of their messages

	listed    bool          // a list was sent in this run
	nextList  time.Duration // when a list is due if there is no burst left
	roundTrip time.Duration // of the last answer
	silent    bool          // a list is overdue, and no answer has come since

	expiredUnlisted bool   // no list names all messages that were given up
	restoredAt      uint32 // of the archive's device; see prekey.RestoredAt
}

// listDue reports whether to close a page now.
func (o *outstanding) listDue(now time.Duration, b backlog, p pace) bool {
	switch {
	case o.expiredUnlisted && !o.silent && b.running && now-b.from >= p.gather:
		return true
	case b.count == 0 && !o.listed:
		return b.running && len(o.pages) == 0 && now-b.from >= p.gather
	case b.count == 0 && o.silent:
		return b.running && now-b.from >= 24*time.Hour
	case b.count == 0:
		return b.running && now-b.from >= p.idle
	case b.count >= p.listed:
		return true
	case o.silent:
		return now-b.oldest >= silentGather*p.gather
	}
	return now-b.oldest >= p.gather && now+(listBurst-1)*p.every >= o.nextList
}

// answered notes a confirmation of a page, or a request for its copies.
func (o *outstanding) answered(now time.Duration, pg *page) {
	o.silent = false
	if pg.Answered {
		return
	}
	o.roundTrip = now - pg.At
	if o.roundTrip > maxRoundTrip {
		o.roundTrip = 0
	}
}

func (o *outstanding) overdue(now time.Duration, pg *page, p pace) bool {
	return !pg.Answered && now-pg.At >= max(p.patience, 2*o.roundTrip)
}
