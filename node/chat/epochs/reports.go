package epochs

import (
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope"
	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// SealReport encrypts a report for one device of this network, without any user's keys. It returns
// ErrNoKeys if the device has no usable prekey.
func SealReport(cfg *chat.Config, tagKey [32]byte, from envelope.Reporter, to chat.Device, r envelope.Report, life time.Duration) (b bundle.Bundle, key bundle.PurgeKey, err error) {
	ep := Epochs{Owner: history.Owner{Cfg: cfg}, verified: map[identity.DeviceID][32]byte{}}
	prekey := ep.PrekeyOf(to)
	if prekey == nil {
		return b, key, ErrNoKeys
	}
	precedence := bundle.Routine
	if r.Alarm != 0 {
		precedence = bundle.Flash
	}
	b.Payload, err = from.Seal(cfg.Network, *prekey, r, func(purge envelope.PurgeKey) (_ []byte, err error) {
		key = bundle.PurgeKey(purge)
		b.Header, err = ep.Header(identity.InboxTag(tagKey, to.ID, prekey.Number), precedence, life, key, bundle.KindEpoch, 0)
		return b.Header.Raw(), err
	})
	return b, key, err
}

// OfMessage is OfEpoch for a message, which may be a report.
func (ep *Epochs) OfMessage(m *envelope.Opened) identity.Conversation {
	switch {
	case m.ReportTo.IsZero():
		return ep.OfEpoch(m.Epoch)
	case m.ReportTo == identity.With(ep.User):
		return identity.With(m.User)
	}
	return m.ReportTo
}
