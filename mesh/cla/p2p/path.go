package p2p

import (
	"context"
	"maps"
	"net/netip"
	"sync"
	"time"

	"outrider/mesh/cla"
	"outrider/mesh/crowd"
)

// A Path is what the node has measured about the way to a host. The zero Path
// leaves everything to the profile.
type Path struct {
	Thin    bool   // TCP only, with the timings of a radio
	RateBps uint64 // of a thin path, 0 if unknown
	// LiveOnly makes a link that is dialled there one with FeatureLiveOnly.
	LiveOnly bool
	Refuse   bool // connections from there
}

// FeatureLiveOnly in a dialler's hello, and in cla.Info at both ends, says that the
// link carries live packets and no mail.
const FeatureLiveOnly = 1 << 20

// profileOn returns the profile for a connection over a path.
func (t *transport) profileOn(path Path) Profile {
	if !path.Thin {
		return t.profile
	}
	p := ProfileOf(cla.Radio)
	if path.RateBps >= 200_000 && t.profile.Class != cla.Radio {
		p = ProfileOf(cla.WiFi)
		p.DialTimeout = time.Minute
		p.HelloTimeout = time.Minute
		p.IdleClose = time.Minute
	}
	if path.RateBps > 0 {
		p.RateBps = path.RateBps
	}
	return p
}

func (t *transport) pathTo(addr string) Path {
	if t.path == nil {
		return Path{}
	}
	return t.path(crowd.Of(addr).Unmap())
}

func (t *transport) profileTo(addr string) Profile { return t.profileOn(t.pathTo(addr)) }

// dialProfile is profileTo, adapted to congestion.
func (t *transport) dialProfile(addr string) Profile {
	p := t.profileTo(addr)
	p.QUIC = p.QUIC && !t.stalls.jammed()
	level := t.stalls.level(addr)
	if level > 0 && p.Class != cla.Radio {
		p.QUIC = false
		p.DialTimeout <<= level
		p.HelloTimeout <<= level
	}
	return p
}

// queue waits until a dial to addr may start. On thin and congested paths
// handshakes delay each other, so few run at once.
func (l *Layer) queue(ctx context.Context, addr string) (done func(), err error) {
	places := l.dialing
	if path := l.pathTo(addr); path.Thin && !path.LiveOnly || l.stalls.level(addr) > 0 {
		places = l.patient
	}
	select {
	case places <- struct{}{}:
		return func() { <-places }, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

const (
	stallTime = 3 * time.Minute // how long a stall is remembered
	maxLevel  = 3               // doublings of a timeout
)

// stalls remembers handshakes that timed out although the other host answered.
// Unlike silence, that is a sign of congestion.
type stalls struct {
	mu     sync.Mutex
	at     map[string]stall
	silent map[netip.Addr]time.Time // dials that timed out since the last quick one
}

type stall struct {
	count int
	last  time.Time
}

func (s *stalls) note(addr string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.at == nil {
		s.at = map[string]stall{}
	}
	s.at[addr] = stall{s.at[addr].count + 1, time.Now()}
}

// dialled takes the outcome of a dial.
func (s *stalls) dialled(addr string, timedOut, quick bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if quick || s.silent == nil {
		s.silent = map[netip.Addr]time.Time{}
	}
	if quick {
		delete(s.at, addr)
	} else if timedOut {
		s.silent[crowd.Of(addr)] = time.Now()
	}
}

// jammed reports whether several hosts are silent and none answers quickly. They may
// be gone, or QUIC's large first packets fill the medium. TCP's are small.
func (s *stalls) jammed() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.silent, func(_ netip.Addr, at time.Time) bool { return time.Since(at) > stallTime })
	return len(s.silent) >= 3
}

// level is how often the timeouts for addr are doubled. Stalls at two other hosts
// of its subnet count too: they probably share the medium.
func (s *stalls) level(addr string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.at, func(_ string, st stall) bool { return time.Since(st.last) > stallTime })
	ip, others := crowd.Of(addr), 0
	for a := range s.at {
		if other := crowd.Of(a); other != ip && netip.PrefixFrom(ip, ip.BitLen()-8).Contains(other) {
			others++
		}
	}
	return min(max(s.at[addr].count, others/2), maxLevel)
}
