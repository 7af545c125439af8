package monitor

import (
	"encoding/hex"
	"time"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/internal/transport/nettime"
)

// harmlessError is how far the clock for certificates may be from the shown time without a warning.
const harmlessError = time.Hour

// clockWarnings returns the codes of the warnings about the node's time.
func (n *Member) clockWarnings() (codes []string) {
	trusted := n.Clock.ShownTrusted()
	behind := n.Clock.Shown().Sub(n.Clock.Now())
	// A clock that is ahead refuses valid certificates. An admin's that is behind issues expired ones.
	harmful := behind < -harmlessError || (behind > harmlessError && n.Process.Home.IsAdmin())
	switch {
	case n.Clock.Suspect():
		codes = append(codes, "clock_behind")
	case harmful:
		codes = append(codes, "clock_provisional")
	case !trusted:
		codes = append(codes, "clock_unconfirmed")
	}
	if _, date := n.disputedDate(); !date.IsZero() {
		codes = append(codes, "clock_disputed")
	}
	switch _, dissent := n.Time.Sources(); {
	case dissent == nil:
	case dissent.Source == "phone" && trusted:
		codes = append(codes, "clock_phone_differs")
	default:
		codes = append(codes, "clock_disagrees")
	}
	return codes
}

// disputedDate returns an admin's date that is ahead of both the clock and the shown time.
func (n *Member) disputedDate() (identity.KeyID, time.Time) {
	signer, date := n.Clock.Disputed()
	if date.Sub(n.Clock.Shown()) <= harmlessError {
		return identity.KeyID{}, time.Time{}
	}
	return signer, date
}

func (n *Member) clockHealth(h *wire.HealthClock) {
	if signer, date := n.disputedDate(); !date.IsZero() {
		h.Disputed, h.DisputedBy = date, hex.EncodeToString(signer[:])
	}
	shown, dissent := n.Time.Sources()
	h.Now = n.Clock.Shown()
	h.Provisional = shown.Source != "clock" && !n.Clock.ShownTrusted()
	h.From = timeSource(&shown)
	h.Disagrees = timeSource(dissent)
}

func timeSource(o *nettime.Opinion) *wire.TimeSource {
	if o == nil {
		return nil
	}
	s := &wire.TimeSource{Kind: o.Source, AheadS: int64(o.Ahead.Round(time.Second) / time.Second)}
	if o.Node != (identity.NodeID{}) {
		s.Node = o.Node.String()
	}
	return s
}
