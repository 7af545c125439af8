package mesh

import (
	"outrider/mesh/cla"
	"outrider/mesh/identity"
)

// liveQueue is how many bytes may wait for a link before a live packet is refused.
const liveQueue = 256 << 10

// A side lends a link to live packets. They pass the machine by.
type side struct {
	s *Shell
	l *shellLink
}

func (d side) Peer() identity.NodeID { return d.l.cla.Peer() }
func (d side) Info() cla.Info        { return d.l.cla.Info() }

func (d side) Send(packet []byte) bool {
	d.l.mu.Lock()
	full := d.l.bytes > liveQueue || len(d.l.queue) > linkFrames/2
	d.l.mu.Unlock()
	if !full {
		d.s.sendOn(Send{Link: d.l.id, Head: append([]byte{typeLive}, packet...)})
	}
	return !full
}

func (d side) Yield(rate int) {
	select {
	case d.s.in <- Yield{Link: d.l.id, RateBps: uint64(rate)}:
	default: // it is said again in a second
	}
}

// lend attaches a link whose peer takes live packets. Our own STATE is in the
// queue by then, so that it stays the first frame.
func (s *Shell) lend(l *shellLink, theirs stateFrame) {
	if s.cfg.Live == nil || l.hear != nil || theirs.Features&featureLive == 0 {
		return
	}
	if s.look(func(*Machine, Time) {}) {
		l.hear, l.detach = s.cfg.Live.Attach(side{s, l})
	}
}
