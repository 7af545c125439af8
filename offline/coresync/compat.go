package coresync

import (
	"log/slog"
	"time"
)

// Released names: see node/COMPATIBILITY.md.

// Later asks the core to deliver a parcel again after a while.
//
// Deprecated: the parcel occupies the delivery window meanwhile. Use [Edge.Ack], then [Edge.Fetch].
func (e *Edge) Later(p Parcel, after time.Duration) {
	if p.msg != nil {
		_ = p.msg.NakWithDelay(after) // if this is lost, the parcel comes again after ackWait
	}
}

// Desk is the former name of MailboxService.
//
// Deprecated: use [MailboxService].
type Desk = MailboxService

// DeskConfig is the former name of MailboxConfig.
//
// Deprecated: use [MailboxConfig].
type DeskConfig = MailboxConfig

// NewDesk is the former name of NewMailboxService.
//
// Deprecated: use [NewMailboxService].
func NewDesk(c MailboxConfig, log *slog.Logger) (*MailboxService, error) {
	return NewMailboxService(c, log)
}

// ReadDesk is the former name of ReadMailboxConfig.
//
// Deprecated: use [ReadMailboxConfig].
func ReadDesk(dir string) (MailboxConfig, error) { return ReadMailboxConfig(dir) }
