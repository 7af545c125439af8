package epochs

import (
	"slices"

	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/epochs/internal/turns"
)

// The keepers of a key tree are its dealer and the holders whom the dealer names. Only they can
// remove a member with one small message, and removing one of them ends the tree. So they are few,
// on different nodes, and a large room has a spare tree with other keepers.

const (
	// maxRankedHolders is the most holders that are named by rank, one for each devicesPerHolder.
	maxRankedHolders, devicesPerHolder = 2, 8
	// spareFrom is the number of devices from which a room has a spare tree.
	spareFrom = 16
	// A tree is replaced when more than minLacking members, and more than one in lackingShare, have
	// joined after it was dealt. Each of them costs a wrap at every removal.
	minLacking, lackingShare = 4, 16
)

// makesKeysAhead reports whether a member takes its turn to make a room's keys. Releases 1 to 4
// and archive users do not.
func (ep *Epochs) makesKeysAhead(m envelope.Member) bool {
	return m.Device == ep.Device || m.Flags == 0 && ep.Cfg.Roster.Understands(m.User, uint64(content.KindKeysAhead))
}

// hasEarlierRelease reports whether a member runs release 4 or earlier. Such a device writes in a
// key as soon as it has it, uses only the newest tree, and opens no position beyond envelope.MaxJump.
func (ep *Epochs) hasEarlierRelease(members []envelope.Member) bool {
	return slices.ContainsFunc(members, func(m envelope.Member) bool { return m.Flags == 0 && !ep.makesKeysAhead(m) })
}

// ranked returns the members who take turns, in their order.
func (ep *Epochs) ranked(c identity.Conversation, members []envelope.Member) []envelope.Member {
	return slices.DeleteFunc(turns.Ranked(c.ID, members), func(m envelope.Member) bool { return !ep.makesKeysAhead(m) })
}

// soundTrees returns those of a room's trees that need no replacement yet.
func soundTrees(trees []envelope.Tree, members int) []envelope.Tree {
	return slices.DeleteFunc(slices.Clone(trees), func(t envelope.Tree) bool {
		return t.Age >= envelope.RenewalAge || t.Lacking > max(minLacking, members/lackingShare)
	})
}

// keepersOf returns the keepers of some trees in the order in which they act. Those of a tree that
// is still spreading come last.
func keepersOf(trees []envelope.Tree) []envelope.Member {
	var ready, spreading []envelope.Member
	for _, t := range trees {
		if t.Spreading {
			spreading = append(spreading, t.Keepers...)
		} else {
			ready = append(ready, t.Keepers...)
		}
	}
	return append(ready, spreading...)
}

// sharesFate reports whether the revocation of one user, or the loss of one node, could remove m
// together with one of the others.
func (ep *Epochs) sharesFate(m envelope.Member, others []envelope.Member) bool {
	if len(others) == 0 {
		return false
	}
	nodes := ep.nodesOf(m.User, m.Device)
	return slices.ContainsFunc(others, func(o envelope.Member) bool {
		return o.User == m.User || slices.ContainsFunc(ep.nodesOf(o.User, o.Device), func(n identity.NodeID) bool { return slices.Contains(nodes, n) })
	})
}

// holders returns the users who get the master key of a tree that this device deals: the owner and
// the moderators, or else the first in rank. taken are the keepers of the room's other tree.
func (ep *Epochs) holders(c identity.Conversation, members, taken []envelope.Member) []identity.UserID {
	users := slices.DeleteFunc(ep.people.Removers(c), func(u identity.UserID) bool {
		return slices.ContainsFunc(taken, func(m envelope.Member) bool { return m.User == u })
	})
	if len(users) > 0 {
		return users
	}
	taken = append(slices.Clone(taken), ep.self())
	wanted := min(maxRankedHolders, len(members)/devicesPerHolder)
	for _, m := range ep.ranked(c, members) {
		if len(users) < wanted && !ep.sharesFate(m, taken) {
			users = append(users, m.User)
			taken = append(taken, m)
		}
	}
	return users
}
