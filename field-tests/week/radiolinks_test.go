package week

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"outrider/field-tests/exercise"
	"outrider/mesh/cla"
	"outrider/mesh/cla/memcla"
	"outrider/mesh/cla/p2p"
	"outrider/mesh/identity"
)

// linkOverRadios makes a squad's links cross the channel that between returns for their nodes. Nil means a
// wire. The nodes then decide by their own measurements whether they use links. Call it before they start.
func (s *Squad) linkOverRadios(seed uint64, between func(a, b int) *exercise.Channel) {
	s.w.network.net = memcla.NewNetwork(seed, memcla.Options{})
	s.w.network.carry = func(e *endpoint, l cla.Link) cla.Link {
		self, peer := s.number(e.self), s.number(l.Peer())
		if channel := between(self, peer); channel != nil {
			return newRadioLink(e, l, channel, self, peer)
		}
		return l
	}
}

func (s *Squad) number(id identity.NodeID) int {
	return slices.IndexFunc(s.w.boards, func(b *board) bool { return b.id == id })
}

// A radioLink is one end of a link whose frames cross a channel before they enter the link in memory.
type radioLink struct {
	cla.Link
	info   cla.Info
	stream *exercise.Stream

	// The first frame stands in for the handshake of package p2p, and has the dialler's whole time for that.
	handshake time.Duration
	firstSend sync.Once
	crossed   atomic.Bool
}

func newRadioLink(e *endpoint, inner cla.Link, channel *exercise.Channel, self, peer int) *radioLink {
	addr := channel.Prefix(peer).Addr()
	path := e.config.Path(addr)
	profile := profileOn(path, e.config.Profile)
	l := &radioLink{Link: inner, info: inner.Info(), handshake: profile.DialTimeout + profile.HelloTimeout}
	l.info.Class, l.info.RateBps = profile.Class, profile.RateBps
	l.info.Addr = netip.AddrPortFrom(addr, 7411).String()
	l.stream = channel.Stream(self, peer, profile.Window, cmp.Or(profile.Silence, profile.WriteTimeout))
	if path.Refuse && !l.info.Dialled {
		l.stream.Close()
	}
	e.jobs.Go(l.forward)
	return l
}

// profileOn chooses a link's profile as package p2p does.
func profileOn(path p2p.Path, configured p2p.Profile) p2p.Profile {
	if !path.Thin {
		return configured
	}
	p := p2p.ProfileOf(cla.Radio)
	if path.RateBps >= 200_000 {
		p = p2p.ProfileOf(cla.WiFi)
		p.DialTimeout, p.HelloTimeout = time.Minute, time.Minute
	}
	p.RateBps = min(p.RateBps, cmp.Or(path.RateBps, p.RateBps))
	return p
}

// forward passes on the frames that have crossed the channel, until either side ends.
func (l *radioLink) forward() {
	defer l.Close()
	ctx := context.Background()
	for {
		frame, err := l.stream.Read(ctx)
		l.crossed.Store(true)
		if err != nil || l.Link.Send(ctx, frame) != nil {
			return
		}
	}
}

// Info implements cla.Link.
func (l *radioLink) Info() cla.Info { return l.info }

// Send implements cla.Link.
func (l *radioLink) Send(ctx context.Context, frame []byte) error {
	l.firstSend.Do(func() { time.AfterFunc(l.handshake, l.endUnlessCrossed) })
	if err := l.stream.Write(ctx, frame); err != nil {
		return cmp.Or(ctx.Err(), cla.ErrClosed)
	}
	return nil
}

func (l *radioLink) endUnlessCrossed() {
	if !l.crossed.Load() {
		l.stream.Close()
	}
}

// Close implements cla.Link.
func (l *radioLink) Close() error {
	l.stream.Close()
	return l.Link.Close()
}
