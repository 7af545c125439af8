package epochs

import (
	"context"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope"
	"outrider/mesh/identity"
)

// EpochAlone starts an epoch (the period of one key) in a room that has no other member. The
// epoch's readers are this user's other devices and the archive.
func (ep *Epochs) EpochAlone(ctx context.Context, c identity.Conversation) (envelope.EpochID, error) {
	own, _ := ep.recipients(nil)
	to, ok := ep.ReaderRecipients(own)
	if !ok || len(to) == 0 {
		return envelope.EpochID{}, ErrNoKeys
	}
	return ep.startEpoch(ctx, c, to, start{precedence: bundle.Priority})
}
