// Package turns decides when a member makes a room's next key. All members rank themselves in the
// same order. The first acts at once, and the others stand in after a wait, unless a key has
// arrived meanwhile. No member has to agree to anything, so an absent one delays the key but
// cannot prevent it.
//
// The package has no state and no clock.
package turns

import (
	"bytes"
	"crypto/sha256"
	"math"
	"slices"
	"time"

	"outrider/mesh/envelope"
	"outrider/mesh/identity"
)

// A Need is the reason for a room's next key.
type Need uint8

// The needs. Under the first three, no key serves the room's present members.
const (
	Nothing Need = iota
	Full         // there is no key to build on, so each device needs a wrap
	Removal      // a member has left
	Join         // members were only added
	Renewal      // the key still serves, but is old or much used
	Spare        // the room has fewer than two key trees
)

// Blocks reports whether no message can be encrypted until the need is met.
func (n Need) Blocks() bool { return n == Full || n == Removal || n == Join }

const (
	// wrapBytes is the airtime, in bytes, of one device's copy of a key, with frames and repair.
	wrapBytes = 3000
	// stepBytes is the same for a key that goes to all in one message, over two radio hops.
	stepBytes = 3600
	// handoverBytes is the same for a new network secret, with the waits of its offers and requests.
	handoverBytes = 14400
	// assumedRadioBps stands for a reader's packet radio that this node has not measured.
	assumedRadioBps = 1000

	// slowFrom is the airtime of a full key from which waiting for another member's key pays.
	slowFrom = 5 * time.Second
	// minStep is the least time in which a step reaches the others: nodes act at whole seconds.
	minStep, minStepByRadio = 3 * time.Second, time.Minute
	// maxKeeperTurns is how many keepers of key trees have a turn of their own.
	maxKeeperTurns = 6
	// keeperSlack is how many turns more a writer waits. It may have heard of a revocation first, and
	// the step follows only after the new network secret has crossed the slowest net.
	keeperSlack = 6
	// minFullTurn spaces the members where a full key seems to take no time: a radio may be unknown.
	minFullTurn = 30 * time.Second

	// Settling is how long a room's members must stay the same before a key is made that nobody waits for.
	Settling = 2 * time.Minute
	// spareDelay keeps a spare tree off the air while a unit is set up, and just after a capture.
	spareDelay = 30 * time.Minute
	// spareFromBps is the lowest rate at which a room has a spare tree.
	spareFromBps = 2400
	// aheadTurn is the least turn while a key still serves. Members count a key's age from its
	// arrival, so their turns begin minutes apart.
	aheadTurn, aheadTurnByRadio = 30 * time.Minute, time.Hour
	// maxAheadWait, with maxPause and envelope.MaxStandby, fits between envelope.RenewalAge and envelope.RefreshAge.
	maxAheadWait = 10 * time.Hour

	// maxPauseKeys is for the airtime of how many full keys the turns can be paused.
	maxPauseKeys = 4
	// maxPause bounds that on a packet radio.
	maxPause = time.Hour
	// maxIdlePauseKeys replaces both for a key that has no deadline, and that nobody is waiting for.
	maxIdlePauseKeys = 12

	// minStandby is the least time that a key gets for spreading. A packet radio's duty cycle
	// stretches it to hours.
	minStandby, minStandbyByRadio = 30 * time.Minute, 6 * time.Hour
	// standbyAirtimes allows for a key that gets a quarter of the channel, behind other traffic.
	standbyAirtimes = 4

	// A newcomer's certificates may wait for rosterLagKeys full keys. A packet radio has maxRosterLag.
	minRosterLag, maxRosterLag = 10 * time.Minute, time.Hour
	rosterLagKeys              = 4
)

// A Path describes the way to a room's other devices.
type Path struct {
	Devices int
	RateBps uint64 // of the slowest radio on the way; 0 if none is known
	Radio   bool   // a packet radio may be on the way
	Missing int    // devices that are out of contact
}

func (p Path) airtime(bytes int) time.Duration {
	rate := p.RateBps
	if rate == 0 && p.Radio {
		rate = assumedRadioBps
	}
	if rate == 0 {
		return 0
	}
	return time.Duration(bytes) * 8 * time.Second / time.Duration(rate)
}

func (p Path) fullKey() time.Duration { return p.airtime(p.Devices * wrapBytes) }

func (p Path) step() time.Duration {
	return max(p.airtime(stepBytes), p.choose(minStep, minStepByRadio))
}

func (p Path) choose(overIP, byRadio time.Duration) time.Duration {
	if p.Radio {
		return byRadio
	}
	return overIP
}

// Since returns the path by which the turns for a full key are timed, given that with which they began.
// They begin again when more devices are in contact than before, since these may bring a key. Otherwise
// the slower rate stays: if the waits shrank, many would end at the same moment. That costs little only
// once all devices are in contact by a fast path.
func (p Path) Since(before Path) (timed Path, beginAgain bool) {
	if p.Missing < before.Missing {
		return p, true
	}
	if p.Missing == 0 && !p.Slow() {
		return p, false
	}
	p.Missing = before.Missing
	if before.RateBps > 0 && (p.RateBps == 0 || before.RateBps < p.RateBps) {
		p.RateBps = before.RateBps
	}
	return p, false
}

// Slow reports whether a full key takes so long that members must not all make their own.
func (p Path) Slow() bool { return p.Radio || p.fullKey() >= slowFrom }

// UntilKnown returns how long after its start a node may not know of a slow net on the way. All members
// who are still waiting then make a key at once. The slowest nets take minutes to bring their nodes into
// contact, so with missing devices it exceeds the wait of ranks up to 62.
func (p Path) UntilKnown() time.Duration {
	if p.Missing > 0 {
		return 3 * time.Minute
	}
	return time.Minute
}

// AffordsSpare reports whether a spare tree saves more airtime than it costs. On the slowest radios it
// spreads for hours, and the substitutes would add theirs meanwhile.
func (p Path) AffordsSpare() bool { return !p.Radio && (p.RateBps == 0 || p.RateBps >= spareFromBps) }

// Standby returns how long a key that is made ahead needs to reach everybody.
func (p Path) Standby() time.Duration {
	return min(p.choose(minStandby, minStandbyByRadio)+standbyAirtimes*p.fullKey(), envelope.MaxStandby)
}

// RosterLag returns for how long another member's key may be ahead of the certificates and prekeys that
// are known here. These cross a slow path behind keys.
func (p Path) RosterLag() time.Duration {
	return min(max(p.choose(minRosterLag, maxRosterLag), rosterLagKeys*p.fullKey()), maxRosterLag)
}

// KeeperWait returns how long after a removal the keeper of a key tree with the given rank sends
// the step. A revocation crosses a net at once, but a step only after the new network secret. So the
// first keeper gets that much longer, or the others would all send theirs before its step arrives.
// By packet radio a turn is long enough for that.
func (p Path) KeeperWait(rank int) time.Duration {
	if rank <= 0 {
		return 0
	}
	return p.choose(p.airtime(handoverBytes), 0) + time.Duration(min(rank, maxKeeperTurns-1))*p.step()
}

// KeepersTurn returns how long after a removal the key is left to so many keepers.
func (p Path) KeepersTurn(keepers int) time.Duration {
	if keepers == 0 {
		return 0
	}
	return time.Duration(min(keepers, maxKeeperTurns)+keeperSlack) * p.step()
}

// WriterWait returns how much of KeepersTurn a message waits: no longer than the full key would
// take that its writer makes otherwise.
func (p Path) WriterWait(keepers int) time.Duration { return min(p.KeepersTurn(keepers), p.fullKey()) }

// Wait returns how long the member of the given rank leaves a need to those before it. In each
// further turn twice as many members join in, so few of them overlap, and the wait grows only with
// the logarithm of the room's size.
func (p Path) Wait(n Need, rank int) time.Duration {
	after := func(turn time.Duration) time.Duration {
		return time.Duration(float64(turn) * math.Log2(float64(rank+1)))
	}
	ahead := max(p.choose(aheadTurn, aheadTurnByRadio), p.fullKey())
	switch {
	case n == Join:
		return after(2 * p.step()) // the newcomers' prekeys reach the members at different times
	case n == Renewal:
		return min(after(ahead), maxAheadWait)
	case n == Spare:
		return spareDelay + after(ahead)
	case p.Slow():
		return after(p.fullKey())
	}
	return after(minFullTurn)
}

// Pause returns how much longer the members after the first wait, if keys have been arriving at their
// node for some time. The awaited key may be among them, or share the channel with them. A spare tree
// gives way to them at any rank. wanted says that this device has a message for the key.
func (p Path) Pause(n Need, rank int, keyTime time.Duration, wanted bool) time.Duration {
	keyTime = max(keyTime, 0)
	switch {
	case n == Spare, n == Full && rank > 0 && !wanted:
		return min(keyTime, maxIdlePauseKeys*p.fullKey())
	case n == Join, rank == 0:
		return 0
	}
	return min(keyTime, maxPauseKeys*p.fullKey(), maxPause)
}

// Ranked returns the members in the order in which they act for a room. The order differs between
// rooms, and a change of members does not move the others relative to each other.
func Ranked(room envelope.ConversationID, members []envelope.Member) []envelope.Member {
	keys := make(map[identity.DeviceID][sha256.Size]byte, len(members))
	for _, m := range members {
		keys[m.Device] = sha256.Sum256(slices.Concat(room[:], m.Device[:]))
	}
	return slices.SortedFunc(slices.Values(members), func(a, b envelope.Member) int {
		x, y := keys[a.Device], keys[b.Device]
		return bytes.Compare(x[:], y[:])
	})
}
