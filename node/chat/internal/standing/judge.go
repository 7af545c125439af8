package standing

import (
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/identity"
)

// A Standing is what a device's signature is worth in one bundle.
type Standing uint8

const (
	// None: it is no former device. The roster alone says whether it is valid.
	None Standing = iota
	// InTime: the bundle came while the key was valid. A user who was logged in would have opened it.
	InTime
	// Replaced: it came afterwards, but nobody has revoked the key, and honest mail may still be in transit.
	Replaced
	// Late: it came after a revocation or expiry, and honest mail may still be in transit.
	Late
	// Stale: it came afterwards, and all honest mail has expired.
	Stale
)

// A Judge answers for one user, about the bundle that is being opened. At other times
// it knows no former device. The session's lock guards it.
type Judge struct {
	Table  *Table
	Bundle bundle.ID // zero: none
	Start  bool      // it starts an epoch
	// Believed: a key that is only replaced counts in it as if it had come in time.
	Believed bool
}

// Of returns the standing of a device, and its chain unless that is None.
func (j *Judge) Of(id identity.DeviceID) (Standing, identity.Chain) {
	if j.Table == nil || j.Bundle == (bundle.ID{}) {
		return None, nil
	}
	cfg := j.Table.cfg
	f, ok := j.Table.former(id)
	if !ok {
		return None, nil
	}
	_, valid := cfg.Roster.Device(id)
	if u, _ := cfg.Roster.User(f.chain.Leaf().UserID()); valid || u.Frozen {
		return None, nil
	}
	switch n := cfg.Agent.(Arrivals).Arrival(j.Bundle); {
	case n != 0 && n <= f.Arrival:
		return InTime, f.chain
	case cfg.Clock.Elapsed()-time.Duration(f.Ended)*time.Second > cfg.MaxTTL:
		return Stale, f.chain
	case j.Believed && j.Table.replaced(f):
		return InTime, f.chain
	case j.Table.replaced(f):
		return Replaced, f.chain
	}
	return Late, f.chain
}

// Opens tells whether a bundle of this standing is decrypted for its content. An archive
// records what members hold back: they may have got it in time.
func (s Standing) Opens(archive bool) bool { return s <= Replaced || archive && s == Late }

// WasUnder reports whether a former device is known to have been certified by a user key. Unlike
// Of, it answers at any time.
func (j *Judge) WasUnder(id identity.DeviceID, userKey identity.PublicKey) bool {
	if j.Table == nil {
		return false
	}
	f, ok := j.Table.former(id)
	return ok && len(f.chain) > 1 && f.chain[1].Key == userKey
}
