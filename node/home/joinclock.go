package home

import (
	"time"

	"outrider/mesh/identity"
)

// Unverified records that a join link was accepted by a clock that is not trusted yet. That is
// allowed so that a machine without a clock battery can join in the field. The link's expiry is
// checked again once the clock is trusted.
type Unverified struct {
	Expiry int64 `cbor:"1,keyasint"` // when the link expires, in Unix seconds
	At     int64 `cbor:"2,keyasint"` // when it was used, in Unix seconds by the untrusted clock
	From   int64 `cbor:"3,keyasint"` // when it was created, in Unix seconds by the admin's clock
}

// Accepted returns the record to keep when a link is accepted now, by the given clock. The link
// is valid from validFrom until expiry. Accepted returns nil if the clock is certainly right,
// because the link then needs no second check.
func Accepted(clock identity.Clock, validFrom, expiry time.Time) *Unverified {
	certain := clock.Trusted()
	if c, ok := clock.(interface{ Certain() bool }); ok {
		certain = c.Certain()
	}
	if certain {
		return nil
	}
	return &Unverified{Expiry: expiry.Unix(), At: clock.Now().Unix(), From: validFrom.Unix()}
}

// Late reports whether the link was used after it expired. Its arguments are the trusted
// current time, the node's uptime, and whether the clock has been set since the link was used.
//
// The recorded time of use, u.At, is believed if the clock was not set, and u.At lies between
// the link's creation and the node's start. Otherwise Late assumes the latest possible time of
// use, which is the node's start. So a link is rejected unless it was provably valid.
func (u Unverified) Late(now time.Time, uptime time.Duration, clockWasSet bool) bool {
	at := time.Unix(u.At, 0)
	if clockWasSet || at.Before(time.Unix(u.From, 0)) || at.After(now.Add(-uptime).Add(time.Minute)) {
		at = now.Add(-uptime)
	}
	return at.After(time.Unix(u.Expiry, 0))
}

// JoinVoid reports whether this node's membership is void, because its join link had expired.
func (h *Home) JoinVoid() bool {
	m := h.Network()
	return m != nil && m.Void
}

// SettleJoin records the result of checking an unverified join link again. The caller passes
// true if the link had expired, which makes the membership void.
func (h *Home) SettleJoin(void bool) error {
	return h.change(func() error {
		m := *h.state.Network
		m.Unverified, m.Void = nil, void
		h.state.Network = &m
		return nil
	})
}
