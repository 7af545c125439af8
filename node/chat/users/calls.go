package users

import (
	"context"
	"fmt"
	"slices"

	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/delivery"
	"outrider/node/chat/epochs"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// ProofSize is the length of what Vouch returns: the device's id and its signature.
const ProofSize = len(identity.DeviceID{}) + 64

// A Caller is what calls and nets ask of a user who is unlocked.
type Caller struct {
	base
	epochs *epochs.Epochs
	sender *sender
}

// CallerOf returns a session's part in calls.
func CallerOf(s *Session) Caller { return s.caller }

// Vouch signs a statement with the user's device. A statement begins with words
// that no other kind of statement begins with.
func (c Caller) Vouch(statement []byte) (proof []byte, err error) {
	if err := c.enter(); err != nil {
		return nil, err
	}
	defer c.mu.Unlock()
	sig := c.epochs.Ring.SignLive(statement)
	return slices.Concat(c.Device[:], sig[:]), nil
}

// Voucher tells whose device has vouched for a statement. ok is false unless
// that device is valid now and its user may speak. It takes no lock.
func (c Caller) Voucher(statement, proof []byte) (user identity.UserID, ok bool) {
	if user, ok = c.Owner(proof); !ok {
		return user, false
	}
	d, ok := c.epochs.LookupDevice(identity.DeviceID(proof))
	return user, ok && d.Key.Verify(identity.DomainLive, slices.Concat(c.Cfg.Network[:], statement), proof[len(identity.DeviceID{}):])
}

// Owner is Voucher without the signature: for a proof that was checked before.
func (c Caller) Owner(proof []byte) (user identity.UserID, ok bool) {
	if len(proof) != ProofSize {
		return user, false
	}
	d, ok := c.epochs.LookupDevice(identity.DeviceID(proof))
	return d.User, ok
}

// Keep puts a record of a conference into a conversation. Repeated, it makes no
// second message.
func (c Caller) Keep(ctx context.Context, in identity.Conversation, record content.CallRecord) (chat.Message, error) {
	body, err := record.Encode()
	if err != nil {
		return chat.Message{}, fmt.Errorf("chat: call record: %w", err)
	}
	at := delivery.Address{To: in}
	once := identity.Hash(identity.LabelConference, []byte(in.String()), body)
	a, err := delivery.NewAct("call/"+chat.MessageID(once[:]).String(), chat.TypeCall, at, body)
	if err != nil {
		return chat.Message{}, err
	}
	return c.sender.post(ctx, at, a, func(r *history.Record, _ *history.Tx) error {
		r.Type, r.Call = chat.TypeCall, c.sender.withCallAddress(body)
		return nil
	})
}
