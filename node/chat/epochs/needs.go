package epochs

import (
	"crypto/sha256"
	"crypto/subtle"
	"slices"
	"time"

	"outrider/mesh/envelope"
	"outrider/mesh/identity"
	"outrider/node/chat/epochs/internal/turns"
)

// A roomNeed says which key a room needs next, by what this device knows now.
type roomNeed struct {
	turns.Need
	in      identity.Conversation
	to      []envelope.Recipient
	members []envelope.Member // with this device
	path    turns.Path

	trees    []envelope.Tree // that can serve the members
	allTrees bool            // this device knows of all, or the room's keys have none
}

// assess works out a room's need. It returns false for a room whose keys are left to its writers:
// they are cheap or cannot be made now, or the room is shared with another network.
func (ep *Epochs) assess(c identity.Conversation) (n roomNeed, ok bool) {
	others := ep.people.Others(c)
	to, ok := ep.recipients(others)
	if !ok || len(to) < 2 || !ep.people.borderOf(c).IsZero() {
		return n, false
	}
	n = roomNeed{in: c, to: to, members: ep.membersOf(ep.followAbsent(c, to))}
	n.path = ep.pathTo(n.members, others)
	if Few(len(n.members)) && !n.path.Slow() {
		return n, false
	}
	if ep.refreshForRestoredArchive(c, to) != nil {
		return n, false
	}
	n.trees, n.allTrees = ep.Ring.Trees(ep.SealedAs(c), n.members)
	newest, held := ep.Ring.Newest(ep.SealedAs(c))
	info, _ := ep.Ring.Info(newest)
	n.allTrees = n.allTrees || !info.Large
	serving, serves := ep.servingEpoch(c, n.members, others, true)
	switch {
	case serves && (serving != newest || info.HasSuccessor):
	case serves && info.Worn:
		n.Need = turns.Renewal
	case serves && info.Large && n.lacksTree() && !ep.hasEarlierRelease(n.members):
		n.Need = turns.Spare
	case serves:
	case !held || info.Reset:
		n.Need = turns.Full
	case ep.hasOutsider(info, n.members, others):
		n.Need = turns.Removal
	case info.Due || !info.Large:
		n.Need = turns.Full
	default:
		n.Need = turns.Join // or a live chain is too long: a step meets both
	}
	return n, true
}

// lacksTree reports whether a room that is large enough for a spare tree has fewer than two.
func (n roomNeed) lacksTree() bool {
	return len(n.members) >= spareFrom && n.path.AffordsSpare() && n.allTrees && len(n.soundTrees()) < 2
}

func (n roomNeed) soundTrees() []envelope.Tree { return soundTrees(n.trees, len(n.members)) }

// digest identifies the members, in any order.
func (n roomNeed) digest() (sum [sha256.Size]byte) {
	for _, m := range n.members {
		h := sha256.Sum256(append(m.Device[:], byte(m.Flags)))
		subtle.XORBytes(sum[:], sum[:], h[:])
	}
	return sum
}

// activeKeepers returns the keepers who send a step without being asked, in their order.
func (ep *Epochs) activeKeepers(n roomNeed) []envelope.Member {
	return slices.DeleteFunc(keepersOf(n.trees), func(m envelope.Member) bool { return !ep.makesKeysAhead(m) })
}

// keeperWait returns how long after a removal this device sends the step, if it keeps a tree.
func (ep *Epochs) keeperWait(n roomNeed) (wait time.Duration, keeps bool) {
	rank := slices.Index(ep.activeKeepers(n), ep.self())
	return n.path.KeeperWait(rank), n.Need == turns.Removal && rank >= 0
}

// awaitedKeepers returns how many keepers may meet a need before any other member has to.
func (ep *Epochs) awaitedKeepers(n roomNeed) int {
	if n.Need != turns.Removal {
		return 0
	}
	keepers := len(ep.activeKeepers(n))
	if !n.allTrees {
		keepers += 1 + maxRankedHolders // of a tree that was dealt before this device joined
	}
	return keepers
}

// rankWait returns how long this device leaves a need to the members before it. It returns false
// if this device is not to act: a spare tree must not be lost together with the other one. keyTime
// is for how long keys have been arriving at the node since the need arose.
func (ep *Epochs) rankWait(n roomNeed, keyTime time.Duration, wanted bool) (time.Duration, bool) {
	order := ep.ranked(n.in, n.members)
	if n.Need == turns.Spare {
		taken := keepersOf(n.soundTrees())
		order = slices.DeleteFunc(order, func(m envelope.Member) bool { return ep.sharesFate(m, taken) })
	}
	rank := slices.Index(order, ep.self())
	if rank < 0 {
		return 0, false
	}
	return n.path.KeepersTurn(ep.awaitedKeepers(n)) + n.path.Wait(n.Need, rank) + n.path.Pause(n.Need, rank, keyTime, wanted), true
}
