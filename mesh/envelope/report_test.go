package envelope

import (
	"bytes"
	"slices"
	"testing"

	"outrider/mesh/identity"
)

// FuzzReport accepts only the report that a granted key has signed for this device.
func FuzzReport(f *testing.F) {
	device, granted, other := identity.PrivateKeyFromSeed([32]byte{1}), identity.PrivateKeyFromSeed([32]byte{2}), identity.PrivateKeyFromSeed([32]byte{3})
	self := Self{Lookup: LookupFunc(func(identity.DeviceID) (Device, bool) { return Device{Key: device.Public()}, true })}
	add := func(grantor, signer identity.PrivateKey, to identity.DeviceID) []byte {
		fields, _ := identity.Marshal(reportFrame{Report{Alarm: 1}, device.Public().DeviceID(), granted.Public(), NewReporter(grantor, granted).Grant})
		signature := signer.Sign(identity.DomainReport, slices.Concat(to[:], fields))
		plain, _ := pad(self.Padding, fields, signature[:])
		f.Add(plain)
		return plain
	}
	valid := add(device, granted, self.Device)
	add(other, granted, self.Device)
	add(device, other, self.Device)
	add(device, granted, identity.DeviceID{1})
	f.Fuzz(func(t *testing.T, plain []byte) {
		_, _, err := self.readReport(self.Device, nil, plain, PurgeKey{})
		if err != nil && bytes.Equal(plain, valid) {
			t.Errorf("got %v, want the report", err)
		}
		if err == nil && !bytes.Equal(bytes.TrimRight(plain, "\x00"), bytes.TrimRight(valid, "\x00")) {
			t.Error("got a report, want an error")
		}
	})
}
