package history

import (
	"cmp"
	"slices"

	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
)

// A HeardWait is the newest report of a device about a file.
type HeardWait struct {
	Device identity.DeviceID `cbor:"1,keyasint"`
	User   identity.UserID   `cbor:"2,keyasint"`
	SentMS uint64            `cbor:"3,keyasint"` // of the report, by that device's clock
	Wait   content.Wait      `cbor:"4,keyasint"`
}

// A ToldWait is this device's newest report about a file, and when it is repeated.
type ToldWait struct {
	Wait  content.Wait `cbor:"1,keyasint"`
	Next  int64        `cbor:"2,keyasint,omitempty"` // s of Clock.Elapsed
	Pause int64        `cbor:"3,keyasint,omitempty"` // s before Next
}

// maxHeard is the number of devices whose reports a row keeps.
const maxHeard = 16

// Hear records a report unless a newer one of its device is known, and says whether it did.
// When the list is full, the report that tells least makes room.
func (f *FileRecord) Hear(h HeardWait) bool {
	i := slices.IndexFunc(f.Heard, func(old HeardWait) bool { return old.Device == h.Device })
	switch {
	case i >= 0 && f.Heard[i].SentMS >= h.SentMS:
		return false
	case i >= 0:
		f.Heard[i] = h
	case len(f.Heard) < maxHeard:
		f.Heard = append(f.Heard, h)
	default:
		slices.SortStableFunc(f.Heard, func(a, b HeardWait) int { return cmp.Compare(a.Wait.Cause, b.Wait.Cause) })
		f.Heard[0] = h
	}
	return true
}

// LostAtSender reports whether the file's sender has found it damaged beyond repair.
func (f *FileRecord) LostAtSender() bool {
	return f.Lost || slices.ContainsFunc(f.Heard, func(h HeardWait) bool { return h.Wait.Cause == content.WaitLost })
}

// HasAll reports whether a device has confirmed all of an outgoing message.
func (r *Record) HasAll(device identity.DeviceID) bool {
	return slices.ContainsFunc(r.Devices, func(d DeviceRecord) bool { return d.ID == device && r.CompleteOn(d) })
}

// WrittenHere reports whether this device sent the message.
func (r *Record) WrittenHere() bool { return r.Out && !r.Synced }
