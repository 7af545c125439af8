package chat

import (
	"net/netip"
	"time"

	"outrider/mesh/envelope/content"
)

// CallSignal is a signalling message between the two users of a call.
type CallSignal = content.CallSignal

// CallStatus is the outcome of a call.
type CallStatus = content.CallStatus

// A Call is the record of a past call, carried by a message of TypeCall.
type Call struct {
	ID       [16]byte
	Status   CallStatus
	Began    time.Time
	Duration time.Duration // from the answer to the end

	Conference *content.Conference // nil for a call between two users
	Address    netip.AddrPort      // see content.CallRecord; not for sending
}

// CallView decodes a stored call record. It returns nil if body is malformed.
func CallView(body []byte) *Call {
	c, err := content.ParseCallRecord(body)
	if err != nil {
		return nil
	}
	return &Call{ID: c.Call, Status: c.Status, Began: time.UnixMilli(int64(c.Began)), Duration: time.Duration(c.Duration) * time.Second, Conference: c.Conference, Address: c.Address}
}
