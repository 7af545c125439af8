package nettime

import (
	"time"

	"outrider/mesh/identity"
)

// A source is the kind of clock that a time comes from. Notes carry these values.
type source uint8

const (
	sourceNone     source = iota // no time worth stating
	sourceStopped                // a node's clock that may have stood still, so a lower bound
	sourceClock                  // any other unconfirmed clock of a node
	sourcePhone                  // a member's phone or other client
	sourceReceiver               // GPS that contradicts its node's clock
	sourceAdmin                  // a node's clock that has agreed with an admin's
	sourceOperator
	sourceGPS
	sourceNTP
	sourceCore // the core's servers
)

// The weights of readings in a vote. A node's unconfirmed clock has none.
const (
	weightPhone     = 1
	weightConfirmed = 2
	weightAdmin     = 3 // of a primary source that an admin's node states itself
)

var sources = [...]struct {
	name   string // in the API
	weight int
}{
	sourceNone:     {"clock", 0},
	sourceStopped:  {"clock", 0},
	sourceClock:    {"clock", 0},
	sourcePhone:    {"phone", weightPhone},
	sourceReceiver: {"gps", weightPhone},
	sourceAdmin:    {"admin", weightConfirmed},
	sourceOperator: {"operator", weightConfirmed},
	sourceGPS:      {"gps", weightConfirmed},
	sourceNTP:      {"ntp", weightConfirmed},
	sourceCore:     {"core", weightConfirmed},
}

func (s source) String() string { return sources[s].name }

// primary reports whether the source alone makes its own node's clock trusted.
func (s source) primary() bool { return s == sourceOperator || s == sourceGPS || s == sourceNTP }

func (s source) isGPS() bool { return s == sourceGPS || s == sourceReceiver }

// An origin names the node that has a source, by the start of its NodeID.
type origin [4]byte

func originOf(id identity.NodeID) origin { return origin(id[:]) }

// A reading is the time according to one source.
type reading struct {
	source source
	origin origin
	signer identity.NodeID // the node that stated it
	zero   time.Time       // the time at which this node's elapsed time was zero
	taken  time.Duration   // the elapsed time at which the source itself was read

	margin   time.Duration // how far zero may be off, by delays that the bundles' ages do not explain
	measured time.Duration // the elapsed time at which the note arrived

	local   bool // this node has read the source itself
	relayed bool // the signer has it from another node
	admin   bool // the signer is an admin's node
	slow    bool // the round trip took longer than tolerance
}

// authoritative reports whether an admin's node has stated its own primary source.
func (r reading) authoritative() bool { return r.admin && !r.relayed && r.source.primary() }

func (r reading) weight() int {
	if r.authoritative() {
		return weightAdmin
	}
	return sources[r.source].weight
}

// narrowedBy combines r with the signer's previous reading, if that is of the same clock and too
// recent to have drifted. The time then lies where their margins overlap, so one quick question and
// one quick answer give an exact result, even in different exchanges.
func (r reading) narrowedBy(previous reading) reading {
	apart := previous.zero.Sub(r.zero)
	sameClock := previous.source == r.source && previous.origin == r.origin && !previous.slow
	if !sameClock || r.measured-previous.measured > noteLife || apart.Abs() > r.margin+previous.margin {
		return r
	}
	low, high := max(-r.margin, apart-previous.margin), min(r.margin, apart+previous.margin)
	r.zero, r.margin = r.zero.Add((low+high)/2), (high-low)/2
	return r
}

// A voter is one independent source. Readings with the same voter count once.
type voter struct {
	origin origin
	shared source
}

// voter returns the source behind a reading. All nodes see the same core, and clocks that agree
// with an admin's may have it from the same admin.
func (r reading) voter() voter {
	if r.source == sourceCore || r.source == sourceAdmin {
		return voter{shared: r.source}
	}
	return voter{origin: r.origin}
}

func (r reading) agrees(other reading) bool { return near(r.zero, other.zero, tolerance) }

func near(a, b time.Time, within time.Duration) bool { return a.Sub(b).Abs() <= within }

// seconds reports whether r is independent evidence for another reading. One forged signal can
// reach every GPS receiver, and one phone can visit every node, so those do not second their like.
// Boards that were switched off together agree without being right.
func (r reading) seconds(other reading) bool {
	derived := r.relayed || (!r.local && (r.source == sourceAdmin || r.source == sourceStopped))
	bothGPS := r.source.isGPS() && other.source.isGPS()
	bothPhones := r.source == sourcePhone && other.source == sourcePhone
	return r.source != sourceNone && !derived && !bothGPS && !bothPhones && !r.slow && r.agrees(other)
}
