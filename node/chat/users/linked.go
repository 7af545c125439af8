package users

import (
	"maps"

	"outrider/mesh/identity"
)

// recRevocations is the record of Linked.Revocations.
const recRevocations = "device-revocations"

// Linked is what a session knows for linking and ending the user's devices.
type Linked struct{ *Session }

// Key is the public key of this device.
func (l Linked) Key() identity.PublicKey { return l.key }

// Revocations returns the revocations that linked devices have signed in advance.
func (l Linked) Revocations() (map[identity.DeviceID][]byte, error) {
	if err := l.enter(); err != nil {
		return nil, err
	}
	defer l.mu.Unlock()
	return l.revocations(), nil
}

func (l Linked) revocations() map[identity.DeviceID][]byte {
	all := map[identity.DeviceID][]byte{}
	l.parts.Recs.Read(recRevocations, &all)
	return all
}

// AddRevocations stores more of them. Once there are many, those of devices that have ended go.
func (l Linked) AddRevocations(more map[identity.DeviceID][]byte) error {
	const many = 16
	if err := l.enter(); err != nil {
		return err
	}
	defer l.mu.Unlock()
	all := l.revocations()
	if len(all) > many {
		maps.DeleteFunc(all, func(id identity.DeviceID, _ []byte) bool { d, _ := l.Cfg.Roster.Device(id); return d.User != l.User })
	}
	for id, body := range more {
		if all[id] == nil {
			all[id] = body
		}
	}
	raw, err := identity.Marshal(all)
	if err != nil {
		return err
	}
	return l.parts.Recs.PutRecord(recRevocations, raw)
}
