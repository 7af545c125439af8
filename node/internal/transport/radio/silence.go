package radio

import (
	"net/netip"
	"time"

	"outrider/mesh/egress"
)

func (s *station) silent() bool { return s.cfg.Silent != nil && s.cfg.Silent(s.Name) }

// transmit is the only way to the socket. A unicast packet may be routed over another interface.
func (s *station) transmit(b []byte, to netip.AddrPort) error {
	if s.silent() || to != group && !egress.Allowed(to.Addr()) {
		return egress.ErrSilent
	}
	return s.socket.Send(b, to)
}

// pause freezes the verdict and the mode during silence, when missing answers mean nothing.
func (s *station) pause(now time.Time) bool {
	was := s.paused
	s.paused = s.silent()
	if was && !s.paused {
		s.company, s.hold = now, later(s.hold, now.Add(silenceHold))
		if s.routed() {
			s.paths.resume(now)
		}
	}
	return s.paused
}

// listenInSilence opens the channel on hearing one of its frames, since nothing can be measured.
func (s *station) listenInSilence() {
	if s.channel == nil && s.silent() {
		s.channel = newChannel(s)
		signal(s.shared.changed)
	}
}
