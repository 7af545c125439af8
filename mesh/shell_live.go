package mesh

import (
	"context"
	"errors"
	"sync"

	"outrider/mesh/cla"
	"outrider/mesh/identity"
	"outrider/mesh/internal/frame"
)

// liveQueueBytes is the length of a link's send queue above which live packets, the real-time
// packets of calls, are dropped.
const liveQueueBytes = 256 << 10

// A sideChannel sends live packets over a mesh link. The packets bypass the state machine.
type sideChannel struct {
	s *Shell
	l *shellLink
}

func (d sideChannel) Peer() identity.NodeID { return d.l.cla.Peer() }
func (d sideChannel) Info() cla.Info        { return d.l.cla.Info() }

func (d sideChannel) Send(packet []byte) bool {
	d.l.mu.Lock()
	full := d.l.bytes > liveQueueBytes || len(d.l.queue) > linkFrames/2
	d.l.mu.Unlock()
	if !full {
		d.s.sendOn(Send{Link: d.l.id, Head: append([]byte{frame.TypeLive}, packet...)})
	}
	return !full
}

func (d sideChannel) Yield(rate int) {
	select {
	case d.s.in <- Yield{Link: d.l.id, RateBps: uint64(rate)}:
	default: // the caller repeats the request within a second
	}
}

// lend attaches a link to Config.Live if its peer supports live packets. It first waits
// for the state machine, so that this node's STATE frame is already queued and stays the link's
// first frame.
func (s *Shell) lend(l *shellLink, theirs frame.State) {
	if s.cfg.Live == nil || l.hear != nil || theirs.Features&frame.FeatureLive == 0 {
		return
	}
	if s.look(func(*Machine, Time) {}) {
		l.hear, l.detach = s.cfg.Live.Attach(sideChannel{s, l})
	}
}

// A liveOnlyChannel is a link that carries only calls, to a neighbour with which this node also
// shares a broadcast channel. It implements cla.MeteredSide.
type liveOnlyChannel struct{ sideChannel }

// Yield does nothing: the link carries no files, and the channel learns from Carried what is left.
func (liveOnlyChannel) Yield(int) {}

func (d liveOnlyChannel) Carried(packets, bytes int) {
	d.s.onChannels(func(c *channelDriver) {
		if name, shared := c.host.contacts[d.Peer()]; shared && c.packet == nil {
			c.engine.Linked(c.now(), name, packets, bytes)
		}
	})
}

// ServeLive serves a link that carries only the packets of calls, until the link closes or ctx
// ends, and then closes it. Use it for a neighbour with which bundles are exchanged by
// broadcast. The neighbour must call ServeLive too.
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
	hear, detach := s.cfg.Live.Attach(liveOnlyChannel{sideChannel{s, l}})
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
