package users

import (
	"maps"

	"outrider/mesh/identity"
	"outrider/node/chat/history"
)

// recRevocations is the record of the revocations that linked devices have signed.
const recRevocations = "device-revocations"

// linkedDevices has what linking and revoking the user's devices needs. It owns the recRevocations record.
type linkedDevices struct {
	base
	recs *history.Records

	key identity.PublicKey // of this device
}

// DeviceKey is the public key of this device.
func (l *linkedDevices) DeviceKey() identity.PublicKey { return l.key }

// Revocations returns the revocations that linked devices have signed in advance.
func (l *linkedDevices) Revocations() (map[identity.DeviceID][]byte, error) {
	if err := l.lock(); err != nil {
		return nil, err
	}
	defer l.mu.Unlock()
	return l.revocations(), nil
}

func (l *linkedDevices) revocations() map[identity.DeviceID][]byte {
	all := map[identity.DeviceID][]byte{}
	l.recs.Read(recRevocations, &all)
	return all
}

// AddRevocations stores more of them. Once there are many, those of devices that have ended go.
func (l *linkedDevices) AddRevocations(more map[identity.DeviceID][]byte) (err error) {
	const many = 16
	if err := l.lock(); err != nil {
		return err
	}
	defer l.mu.Finish(&err)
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
	return l.recs.PutRecord(recRevocations, raw)
}

// recLinkedFrom, followed by a device, names the record of the node that this device was linked from.
const recLinkedFrom = "linked-from/"

// SetLinkSource records that this device was linked from a device on the given node.
func SetLinkSource(s *Session, device identity.DeviceID, node identity.NodeID) (err error) {
	if err := s.lock(); err != nil {
		return err
	}
	defer s.mu.Finish(&err)
	raw, err := identity.Marshal(node)
	if err != nil {
		return err
	}
	return s.parts.Recs.PutRecord(recLinkedFrom+device.String(), raw)
}

// LinkSourceName returns the name of the node that SetLinkSource recorded for a device, or "".
func LinkSourceName(s *Session, device identity.DeviceID) string {
	if s.lock() != nil {
		return ""
	}
	defer s.mu.Unlock()
	var node identity.NodeID
	if !s.parts.Recs.Read(recLinkedFrom+device.String(), &node) {
		return ""
	}
	return s.Cfg.Roster.NodeName(node)
}
