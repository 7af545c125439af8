// Package paths describes the path from this node to a set of readers, and keeps the ledger of the
// airtime that is spent on each radio channel.
//
// A feature asks for the path of its recipients, never for the radios of the node: a radio that
// the mail does not need must slow nobody. [Service] answers from the node's links, channels and
// map of the unit's nets. [Ledger] paces receipts, positions and repair within the shares of
// package airtime. node/AIRTIME.md has the reasons.
package paths

import (
	"time"

	"outrider/mesh/identity"
)

const (
	// thinBps is the rate for each node below which features trade time for bytes.
	thinBps = 200_000
	// maxPacketBps is the rate up to which a distant net may be a packet radio.
	maxPacketBps = 32_000
	// AssumedPacketBps is the rate of a reader's packet radio that this node has not measured.
	AssumedPacketBps = 1000
)

// A Channel is what the node has measured of a shared radio channel. The zero value stands for none.
type Channel struct {
	RateBps uint64
	Nodes   int // in range, this one included
	// Mail is the airtime that messages have taken so far. Files, keys, positions and
	// receipts do not count.
	Mail       time.Duration
	BacklogAge time.Duration // of the oldest item that waits, of any kind
	Backlog    int
	Overloaded bool
	Packet     bool          // it is a radio without IP
	Keying     time.Duration // airtime of each frame, however short
	Wait       time.Duration // expected of an ordinary text, while duty cycles are spent

	Load, Loss                          int // recent, in per cent
	MessageLoad, FileLoad, PositionLoad int // parts of Load
	OverheadLoad                        int // the part of Load that beacons and repair take

	Name string // of its interface or radio
}

// Thin tells whether airtime is worth saving.
func (c Channel) Thin() bool {
	return c.Nodes > 1 && c.RateBps > 0 && c.RateBps/uint64(c.Nodes) < thinBps
}

// thinner returns the channel that leaves less to each node.
func thinner(a, b Channel) Channel {
	if a.Nodes == 0 {
		return b
	}
	if b.Nodes > 0 && b.RateBps/uint64(b.Nodes) < a.RateBps/uint64(a.Nodes) {
		return b
	}
	return a
}

// A Reader is a device that mail is for. The zero value is a reader of whom nothing is known.
type Reader struct {
	User        identity.UserID
	Nodes       []identity.NodeID // that may host it; none if they are unknown
	PacketRadio bool              // it says that its node has one
	Compact     bool              // a policy says that its mail may cross a packet radio
}

func (r Reader) mayUsePacketRadio() bool { return r.PacketRadio || r.Compact }

// A Hop is a radio channel on a path that leads over a bridge.
type Hop struct {
	At      identity.NodeID // a node on that channel
	RateBps uint64
}

// A Path describes the slowest way that mail to some readers takes.
type Path struct {
	// Known says that every reader is in contact, directly or through known bridges. Otherwise
	// the other fields assume that the missing readers are behind the thinnest channel in use.
	Known bool
	// Missing is the number of readers that are not in contact.
	Missing int
	// RateBps is the rate of the slowest radio on the way: a channel, a slow link or a distant
	// net. It is 0 if there is none.
	RateBps uint64
	// Channel is the thinnest of this node's channels that the mail enters. Its airtime is charged.
	Channel Channel
	// Bridged is the slowest channel on the ways that lead over a bridge. It is zero if there is none.
	Bridged Hop

	// Packet says that the mail has to cross a packet radio, as far as can be told now.
	Packet bool
	// PacketPossible says that Packet holds, or that a missing reader may return on a packet
	// radio. It decides about mail that waits for its readers, such as keys.
	PacketPossible bool
	// PacketBack says that Packet holds, or that a reader may assume so for the way back.
	PacketBack bool
	// PacketOnly says that this node has a packet radio, and no contact by other means.
	PacketOnly bool
}

// Scarce tells whether the mail competes for airtime: on a thin channel of this node, or on a packet radio.
func (p Path) Scarce() bool { return p.PacketPossible || p.Channel.Thin() }

// Slow tells whether bytes are worth saving: the path is Scarce, or crosses a slow link or distant net.
func (p Path) Slow() bool {
	slowHop := p.RateBps > 0 && p.RateBps < thinBps
	return slowHop || p.Scarce()
}

// Airtime returns how long some bytes occupy the slowest radio on the way, 0 if there is none.
func (p Path) Airtime(bytes uint64) time.Duration {
	if p.RateBps == 0 {
		return 0
	}
	return time.Duration(float64(bytes) * 8 / float64(p.RateBps) * float64(time.Second))
}

// crosses adds a radio to the path. A rate of 0 adds nothing.
func (p *Path) crosses(rateBps uint64) {
	if rateBps > 0 && (p.RateBps == 0 || rateBps < p.RateBps) {
		p.RateBps = rateBps
	}
}

// A Finder returns the paths to readers. Its methods do not block, and are safe for concurrent use.
type Finder interface {
	// To returns the path to all of some readers.
	To(readers ...Reader) Path
	// Changed returns a channel that is closed when paths may have changed. Call it before To.
	Changed() <-chan struct{}
}
