package chat

import (
	"net/netip"
	"time"

	"outrider/mesh/envelope/content"
)

// CallSignal is one step of a call, as it travels between two users.
type CallSignal = content.CallSignal

// CallStatus says how a call went.
type CallStatus = content.CallStatus

// A Call is what a message of TypeCall tells: a call that was.
type Call struct {
	ID       [16]byte
	Status   CallStatus
	Began    time.Time
	Duration time.Duration // from the answer to the end

	Conference *content.Conference // nil: a call of two
	Address    netip.AddrPort      // see content.CallRecord; not for sending
}

func CallView(body []byte) *Call {
	c, err := content.ParseCallRecord(body)
	if err != nil {
		return nil // it was read when it came
	}
	return &Call{ID: c.Call, Status: c.Status, Began: time.UnixMilli(int64(c.Began)), Duration: time.Duration(c.Duration) * time.Second, Conference: c.Conference, Address: c.Address}
}
