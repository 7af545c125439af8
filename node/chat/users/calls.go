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

// A Caller gives calls and push-to-talk channels access to an unlocked user's signing key and
// conversations.
type Caller struct {
	base
	epochs *epochs.Epochs
	sender *sender
}

// CallerOf returns the Caller of a session.
func CallerOf(s *Session) Caller { return s.caller }

// Vouch signs a statement with the user's device key, and returns the device ID followed by the
// signature. Each kind of statement must begin with its own prefix, for domain separation.
func (c Caller) Vouch(statement []byte) (proof []byte, err error) {
	if err := c.lock(); err != nil {
		return nil, err
	}
	defer c.mu.Unlock()
	sig := c.epochs.Ring.SignLive(statement)
	return slices.Concat(c.Device[:], sig[:]), nil
}

// Voucher verifies a proof from Vouch and returns the signing device's user. It returns false
// unless the signature is correct, the device is valid now and its user may send. It takes no
// lock.
func (c Caller) Voucher(statement, proof []byte) (user identity.UserID, ok bool) {
	if user, ok = c.Owner(proof); !ok {
		return user, false
	}
	d, ok := c.epochs.LookupDevice(identity.DeviceID(proof))
	return user, ok && d.Key.Verify(identity.DomainLive, slices.Concat(c.Cfg.Network[:], statement), proof[len(identity.DeviceID{}):])
}

// Owner is like Voucher but skips the signature check. Use it for a proof that was verified before.
func (c Caller) Owner(proof []byte) (user identity.UserID, ok bool) {
	if len(proof) != ProofSize {
		return user, false
	}
	d, ok := c.epochs.LookupDevice(identity.DeviceID(proof))
	return d.User, ok
}

// Keep posts the record of a conference to a conversation. Posting the same record again
// creates no second message.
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
