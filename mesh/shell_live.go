package mesh

import (
	"context"
	"errors"
	"sync"

	"outrider/mesh/cla"
	"outrider/mesh/identity"
	"outrider/mesh/internal/frame"
	"outrider/mesh/internal/link"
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
		d.s.sendOn(Send{Link: d.l.id, Head: append([]byte{frame.TypeLive}, packet...)})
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
func (s *Shell) lend(l *shellLink, theirs frame.State) {
	if s.cfg.Live == nil || l.hear != nil || theirs.Features&frame.FeatureLive == 0 {
		return
	}
	if s.look(func(*Machine, Time) {}) {
		l.hear, l.detach = s.cfg.Live.Attach(side{s, l})
	}
}

// A liveSide is a link that carries calls beside a broadcast channel.
type liveSide struct{ side }

func (d liveSide) Yield(rate int) {
	d.s.onChannels(func(c *channelDriver) {
		if _, shared := c.host.contacts[d.Peer()]; shared {
			c.engine.Yield(c.now()+link.YieldFor, int64(rate/8))
		}
	})
}

// ServeLive serves a link for the packets of calls alone until it closes or ctx ends, and
// closes it. It is for a neighbour whose mail goes by broadcast, and who does the same.
func (s *Shell) ServeLive(ctx context.Context, link cla.Link) error {
	defer link.Close()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if s.cfg.Live == nil {
		return nil
	}
	l, ok := s.register(link, cancel)
	if !ok {
		return ErrClosed
	}
	defer s.users.Done()
	defer s.unregister(l)
	var writer sync.WaitGroup
	defer writer.Wait()
	defer cancel()
	writer.Go(func() { s.writeLoop(ctx, l) })
	hear, detach := s.cfg.Live.Attach(liveSide{side{s, l}})
	defer detach()
	for {
		switch raw, err := link.Recv(ctx); {
		case errors.Is(err, cla.ErrClosed) || ctx.Err() != nil:
			return nil
		case err != nil:
			return err
		case len(raw) > 0 && raw[0] == frame.TypeLive:
			hear(raw[1:])
		}
	}
}
