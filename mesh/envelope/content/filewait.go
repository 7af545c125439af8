package content

import "outrider/mesh/identity"

// A WaitCause says why a file does not move on a node.
type WaitCause uint8

// The causes.
const (
	WaitNone      WaitCause = iota // nothing holds it there
	WaitDisk                       // the disk has no space for it
	WaitQuota                      // the node's limit for files is reached
	WaitStopped                    // a user has paused or cancelled it
	WaitDamaged                    // the disk has lost a part, which may come again
	WaitLost                       // the sender's disk has lost a part, and no other copy was found
	WaitClient                     // the recipient's node has the file, but a TAK client did not get it from there
	WaitRequested                  // the recipient has requested a file that is sent on request

	// WaitUnrequested is the state of such a file before that. It is never reported.
	WaitUnrequested
)

// A Wait is why a file does not move on a node. It is zero if nothing holds the file there.
type Wait struct {
	Cause WaitCause `cbor:"1,keyasint,omitempty"`
	Bytes uint64    `cbor:"2,keyasint,omitempty"` // that are lacking, with WaitDisk and WaitQuota
}

// A FileReport tells the other end of a file transfer why the file does not move on the
// reporting device's node. It is the body of a TypeReceipt that confirms nothing, under a key
// that earlier releases skip.
type FileReport struct {
	Device identity.DeviceID // that sent the file's message
	Sent   uint64            // when it did
	Wait   Wait
}

type wireFileReport struct {
	Chains []wireChain   `cbor:"1,keyasint"`
	File   *wireFileWait `cbor:"7,keyasint,omitempty"`
}

type wireFileWait struct {
	Device []byte `cbor:"1,keyasint"`
	Sent   uint64 `cbor:"2,keyasint"`
	Cause  uint64 `cbor:"3,keyasint,omitempty"`
	Bytes  uint64 `cbor:"4,keyasint,omitempty"`
}

// maxLacking bounds the bytes of a Wait.
const maxLacking = 1 << 62

// Encode makes the body.
func (r FileReport) Encode() ([]byte, error) {
	return identity.Marshal(wireFileReport{[]wireChain{}, &wireFileWait{r.Device[:], r.Sent, uint64(r.Wait.Cause), r.Wait.Bytes}})
}

// ParseFileReport reads the report in the body of a TypeReceipt, nil if it has none. The
// cause of a later release is read as WaitNone.
func ParseFileReport(body []byte) (*FileReport, error) {
	var w wireFileReport
	if identity.UnmarshalOpen(body, &w) != nil {
		return nil, malformed("file report")
	}
	f := w.File
	if f == nil {
		return nil, nil
	}
	if len(f.Device) != len(identity.DeviceID{}) || f.Bytes > maxLacking {
		return nil, malformed("file report: a field is out of bounds")
	}
	r := &FileReport{Device: identity.DeviceID(f.Device), Sent: f.Sent}
	if f.Cause <= uint64(WaitRequested) {
		r.Wait = Wait{WaitCause(f.Cause), f.Bytes}
	}
	return r, nil
}
