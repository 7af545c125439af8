package envelope

import (
	"fmt"

	"outrider/mesh/identity"
)

// weight returns the cost of an epoch (key period) against its conversation's quota,
// maxGroupEpochs. An epoch of a large group, or of a group with few devices, costs 1. Other
// group epochs keep many key chains in the vault (the store for erasable secrets), and cost as
// much as an epoch of a direct conversation.
func weight(op Op, ros roster) int {
	if op.Kind == OpLarge || op.Kind == OpGroup && len(ros) <= maxDirect {
		return 1
	}
	return maxGroupEpochs / maxConversationEpochs
}

// makeRoom destroys old epochs until one more fits. The quota is per conversation, so a flood
// of epochs affects only that conversation. If the whole keyring is full, makeRoom evicts from
// the conversation with the most epochs, but only if that conversation has more epochs than a
// direct conversation may have.
func (t *epochTable) makeRoom(op Op, ros roster) error {
	for {
		es, taken := t.conversations[op.Conversation], weight(op, ros)
		for _, e := range es {
			taken += weight(e.op, e.roster)
		}
		if taken <= maxGroupEpochs {
			break
		}
		if err := t.destroy(t.evictionCandidate(op.Conversation)); err != nil {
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
	return t.destroy(t.evictionCandidate(largest))
}

// evictionCandidate returns the epoch that a conversation over its quota gives up. In a direct
// conversation, that is the epoch held longest. In a group, it first finds the issuer whose
// epochs use most of the quota, and returns that issuer's epoch held longest. It ignores the
// issuers' timestamps, and never returns the current epoch.
func (t *epochTable) evictionCandidate(c ConversationID) (oldest *epoch) {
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
