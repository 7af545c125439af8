package users

import (
	"time"

	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/internal/base/paths"
)

// PathTo returns the path to the other members of a conversation.
func (s *Session) PathTo(c identity.Conversation) (paths.Path, error) {
	if err := s.lock(); err != nil {
		return paths.Path{}, err
	}
	defer s.mu.Unlock()
	return s.Cfg.PathToUsers(s.parts.People.Others(c)...), nil
}

// PathToUser returns the path to all devices of one user.
func (s *Session) PathToUser(u identity.UserID) paths.Path { return s.Cfg.PathToUsers(u) }

// PathsChanged returns a channel that is closed when paths may have changed. Call it before asking
// for a path.
func (s *Session) PathsChanged() <-chan struct{} { return s.Cfg.PathsChanged() }

// destinationsOf describes the recipients of a message that was sent here. Without an epoch they are unknown.
func (vw *views) destinationsOf(r *history.Record) []paths.Reader {
	if r.Sealed != nil {
		if info, held := vw.epochs.Ring.Info(r.Sealed.Epoch); held {
			return vw.epochs.ReadersAmong(info.Members)
		}
	}
	return []paths.Reader{{}}
}

// pathOf returns the path between this device and the others that have a message.
func (vw *views) pathOf(r *history.Record) paths.Path { return vw.Cfg.PathTo(vw.destinationsOf(r)...) }

// onChannel reports whether a message goes over a shared radio channel of this node.
func (vw *views) onChannel(r *history.Record) bool { return vw.pathOf(r).Channel.Nodes > 1 }

// countAirtime notes that a live position was sent.
func (sn *sender) countAirtime(r *history.Record) {
	track := paths.Track{User: sn.User, To: r.To(), Number: string(r.Track())}
	sn.ledger.PositionSent(sn.Cfg.Clock.Elapsed(), track, sn.views.destinationsOf(r), paths.PositionBytes)
}

// PositionInterval is the least time that the paths of the user's live positions allow between two
// of one track; 0 if none enters a thin channel. Whoever sends them periodically keeps to it.
func (sn *sender) PositionInterval() time.Duration {
	return sn.positionInterval(func(identity.Conversation) bool { return true })
}

// PositionIntervalIn is PositionInterval for the positions in one conversation.
func (sn *sender) PositionIntervalIn(c identity.Conversation) time.Duration {
	return sn.positionInterval(func(to identity.Conversation) bool { return to == c })
}

func (sn *sender) positionInterval(in func(identity.Conversation) bool) time.Duration {
	own := func(t paths.Track) bool { return t.User == sn.User && !t.LoggedOut && in(t.To) }
	return min(sn.ledger.PositionInterval(sn.Cfg.Clock.Elapsed(), own, paths.PositionBytes), chat.MaxLiveEvery)
}
