package roster

import "outrider/mesh/identity"

// Understands reports whether all devices of a user understand a kind of content
// (mesh/envelope's Type). Senders must check this, so that a user never sees a message on one
// device and not on another. It is false for a user without devices.
func (r *register) Understands(user identity.UserID, kind uint64) bool {
	devices := r.Devices(user)
	for _, d := range devices {
		if !d.Kinds.Has(kind) {
			return false
		}
	}
	return len(devices) > 0
}

// kindsOf returns the content kinds that a device announced with its newest prekey (a published
// key for encrypting to the device).
func (s *state) kindsOf(id identity.DeviceID) identity.Kinds {
	if o := s.prekeys[id]; o != nil {
		return o.kinds
	}
	if o := s.lastResort[id]; o != nil {
		return o.kinds
	}
	return identity.FirstKinds
}
