package envelope

import (
	"fmt"

	"outrider/mesh/identity"
)

// weight is how many of a conversation's maxGroupEpochs places an epoch takes: one that
// has all its chains in the vault counts as much as a direct one if they are many.
func weight(op Op, ros roster) int {
	if op.Kind == OpLarge || op.Kind == OpGroup && len(ros) <= maxDirect {
		return 1
	}
	return maxGroupEpochs / maxConversationEpochs
}

// makeRoom sees to it that one more epoch fits. Whoever floods a conversation has only
// that to flood, and a full keyring takes from a group that has more than any two people.
func (t *epochTable) makeRoom(op Op, ros roster) error {
	for {
		es, taken := t.conversations[op.Conversation], weight(op, ros)
		for _, e := range es {
			taken += weight(e.op, e.roster)
		}
		if taken <= maxGroupEpochs {
			break
		}
		if err := t.destroy(t.spare(op.Conversation)); err != nil {
			return err
		}
	}
	if len(t.byID) < maxEpochs {
		return nil
	}
	largest := op.Conversation
	for c, es := range t.conversations {
		if len(es) > len(t.conversations[largest]) {
			largest = c
		}
	}
	if len(t.conversations[largest]) <= maxConversationEpochs {
		return fmt.Errorf("envelope: %d epochs held: %w", len(t.byID), ErrFull)
	}
	return t.destroy(t.spare(largest))
}

// spare returns the epoch that a conversation of many gives up: the one that has been here
// longest, in a group of the issuer who takes the most places. The issuers' dates have no say
// in it, nor is it the epoch that is written in.
func (t *epochTable) spare(c ConversationID) (oldest *epoch) {
	newest, taken := t.newest(c), map[identity.DeviceID]int{}
	for _, e := range t.conversations[c] {
		if e.op.ofGroup() {
			taken[e.op.Issuer] += weight(e.op, e.roster)
		}
	}
	for _, e := range t.conversations[c] {
		if e == newest {
			continue
		}
		if oldest == nil || taken[e.op.Issuer] > taken[oldest.op.Issuer] || taken[e.op.Issuer] == taken[oldest.op.Issuer] && e.learned < oldest.learned {
			oldest = e
		}
	}
	return oldest
}
