package users

import (
	"bytes"
	"time"

	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/internal/base/paths"
)

// destinationsOf describes the recipients of a message that was sent here. Without an epoch they are unknown.
func (vw *views) destinationsOf(r *history.Record) []paths.Reader {
	if r.Sealed == nil {
		return []paths.Reader{{}}
	}
	return vw.epochs.Destinations(r.Sealed.Epoch)
}

// pathOf returns the path between this device and the others that have a message.
func (vw *views) pathOf(r *history.Record) paths.Path { return vw.Cfg.PathTo(vw.destinationsOf(r)...) }

// onChannel reports whether a message goes over a shared radio channel of this node.
func (vw *views) onChannel(r *history.Record) bool { return vw.pathOf(r).Channel.Nodes > 1 }

// countAirtime notes that a live position was sent.
func (sn *sender) countAirtime(r *history.Record) {
	track := paths.Track{User: sn.User, To: r.To(), Number: string(r.Track())}
	if share, shared := sn.shares.LiveShares()[r.To()]; shared && bytes.Equal(share.Last, r.Loc) {
		track.Source = paths.Share
	}
	sn.ledger.PositionSent(sn.Cfg.Clock.Elapsed(), track, sn.views.destinationsOf(r), paths.PositionBytes)
}

// PositionInterval is the least time between two positions that suits all of the user's tracks; 0 if
// none enters a thin channel. Whoever sends them periodically keeps to it.
func (sn *sender) PositionInterval() time.Duration {
	return sn.positionInterval(func(t paths.Track) bool { return t.Source != paths.LoggedOut })
}

// ShareInterval is PositionInterval for the live share in one conversation.
func (sn *sender) ShareInterval(in identity.Conversation) time.Duration {
	return sn.positionInterval(func(t paths.Track) bool { return t.Source == paths.Share && t.To == in })
}

// DeviceInterval is PositionInterval for the user's TAK clients and trackers.
func (sn *sender) DeviceInterval() time.Duration {
	return sn.positionInterval(func(t paths.Track) bool { return t.Source == paths.Device })
}

func (sn *sender) positionInterval(match func(paths.Track) bool) time.Duration {
	own := func(t paths.Track) bool { return t.User == sn.User && match(t) }
	return min(sn.ledger.PositionInterval(sn.Cfg.Clock.Elapsed(), own, paths.PositionBytes), chat.MaxLiveEvery)
}
