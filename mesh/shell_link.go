package mesh

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"outrider/mesh/cla"
	"outrider/mesh/internal/frame"
)

// A shellLink is a link being served: its reader is the goroutine that called
// AddLink, its writer a second one.
type shellLink struct {
	id     LinkID
	cla    cla.Link
	cancel context.CancelFunc

	mu    sync.Mutex
	queue []Send
	bytes int
	wake  chan struct{}
	why   string

	writing int // the backlog that the writer has taken; under mu

	gathers atomic.Bool // the peer takes SEVERAL
	scratch []byte      // the writer's, for frames of leaves
	broken  brokenRuns  // the writer's
	hauled  bool        // the writer's: what the machine was told

	hear   func([]byte) // the reader's, for live packets; nil if the link has none
	detach func()
}

// AddLink serves a link until it closes, the machine hangs up, ctx ends or
// the agent stops, and closes it. Several links may be served at once. It
// returns nil when the link just ended.
func (s *Shell) AddLink(ctx context.Context, link cla.Link) error {
	_, err := s.ServeLink(ctx, link)
	return err
}

// ServeLink is AddLink, and also tells whether something was under way when the
// link ended. The transport cannot tell: to it, a link that was cut is a quiet one.
func (s *Shell) ServeLink(ctx context.Context, link cla.Link) (unfinished bool, err error) {
	defer link.Close()
	select {
	case <-s.ready:
	case <-s.done:
		return false, ErrClosed
	case <-ctx.Done():
		return false, ctx.Err()
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	l, ok := s.register(link, cancel)
	if !ok {
		return false, ErrClosed
	}
	defer s.users.Done()
	stop := context.AfterFunc(ctx, func() { link.Close() })
	defer stop()

	cursor, err := s.cfg.Store.Value(CursorKey(link.Peer()))
	if err != nil {
		s.log.Warn("no cursor of a neighbour", "peer", link.Peer().Short(), "err", err)
		cursor = nil // the sets are reconciled in full
	}
	if !s.post(PeerUp{Link: l.id, Peer: link.Peer(), Info: link.Info(), Cursor: cursor}) {
		return false, ErrClosed
	}
	var writer sync.WaitGroup
	writer.Go(func() { s.writeLoop(ctx, l) })
	err = s.readLoop(ctx, l)
	cancel()
	if l.detach != nil {
		l.detach()
	}
	writer.Wait()
	s.unregister(l)
	s.early.LinkDown(l.id)
	s.look(func(m *Machine, _ Time) {
		k := m.links.Get(l.id)
		unfinished = k != nil && (k.BytesInFlight() > 0 || m.files.Downloading(k))
	})
	s.post(PeerDown{Link: l.id})
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.why != "" {
		s.log.Warn("link closed", "peer", link.Peer().Short(), "err", l.why)
	}
	if errors.Is(err, cla.ErrClosed) || errors.Is(err, context.Canceled) || errors.Is(err, ErrClosed) {
		return unfinished, nil
	}
	return unfinished, err
}

func (s *Shell) register(link cla.Link, cancel context.CancelFunc) (*shellLink, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.state != shellRunning {
		return nil, false
	}
	s.users.Add(1)
	s.nextID++
	l := &shellLink{id: s.nextID, cla: link, cancel: cancel, wake: make(chan struct{}, 1)}
	s.links[l.id] = l
	return l, true
}

func (s *Shell) unregister(l *shellLink) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.links, l.id)
}

// readLoop parses frames and hands them to the machine. It stops reading
// while too much is on its way to disk or a subscriber lags behind.
func (s *Shell) readLoop(ctx context.Context, l *shellLink) error {
	for {
		if err := s.events.wait(ctx, s.done); err != nil {
			return err
		}
		raw, err := l.cla.Recv(ctx)
		if err != nil {
			return err
		}
		if len(raw) == 0 {
			continue
		}
		if err := s.receive(ctx, l, raw); err != nil {
			return err
		}
	}
}

// receive hands a frame to the machine, or the frames that one holds.
func (s *Shell) receive(ctx context.Context, l *shellLink, raw []byte) error {
	if raw[0] == frame.TypeLive && l.hear != nil {
		l.hear(raw[1:])
		return nil
	}
	f, err := ParseFrame(raw)
	if err != nil {
		if !s.post(Malformed{l.id, raw[0]}) {
			return ErrClosed
		}
		return nil
	}
	switch f := f.(type) {
	case frame.Several:
		for _, one := range f.Frames {
			// By itself: a payload that is kept would keep all the others in memory.
			if err := s.receive(ctx, l, slices.Clone(one)); err != nil {
				return err
			}
		}
		return nil
	case frame.Early:
		s.receiveEarly(l.id, f)
	case frame.EarlyEnd:
		s.early.End(l.id, f)
	case frame.State:
		l.gathers.Store(f.Features&frame.FeatureGather != 0 && !s.cfg.Blind)
		defer s.lend(l, f)
	}
	in := Received{Link: l.id, Frame: f}
	if body := Body(f); len(body) > 0 {
		if in.Token, err = s.payloads.add(ctx, body); err != nil {
			return err
		}
	}
	if !s.post(in) {
		return ErrClosed
	}
	return nil
}

// sendOn queues a frame for a link. A peer that does not read loses the link.
func (s *Shell) sendOn(o Send) {
	s.mu.Lock()
	l := s.links[o.Link]
	s.mu.Unlock()
	if l == nil {
		return
	}
	l.mu.Lock()
	before := l.backlog()
	l.queue = append(l.queue, o)
	l.bytes += len(o.Head)
	grown := l.backlog()/trimEvery > before/trimEvery
	full := len(l.queue) > linkFrames || l.bytes > linkQueue
	if full {
		l.why = "neighbour does not read"
	}
	l.mu.Unlock()
	if full {
		l.cancel()
	} else if s.small && grown {
		s.trimLinks()
	}
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

func (s *Shell) hangup(o Hangup) {
	s.mu.Lock()
	l := s.links[o.Link]
	s.mu.Unlock()
	if l == nil {
		return
	}
	l.mu.Lock()
	l.why = o.Reason
	l.mu.Unlock()
	l.cancel()
}

// writeLoop completes and sends frames, in order.
func (s *Shell) writeLoop(ctx context.Context, l *shellLink) {
	defer l.cla.Close() // so that the reader ends too
	for {
		l.mu.Lock()
		list := l.queue
		l.writing = l.backlog()
		l.queue, l.bytes = nil, 0
		l.mu.Unlock()
		if len(list) > 0 {
			if !s.sendAll(ctx, l, list) {
				return
			}
			continue
		}
		select {
		case <-l.wake:
		case <-ctx.Done():
			return
		case <-s.done:
			return
		}
	}
}

// severalMax is how large small frames may become together: they fill one
// packet.
const severalMax = 1200

// sendAll sends frames in order, small ones together if the peer takes them so.
func (s *Shell) sendAll(ctx context.Context, l *shellLink, list []Send) bool {
	var pack frame.Several
	size := 0
	batcher, _ := l.cla.(cla.Batcher)
	held, hauler := false, s.hauler(l)
	flush := func() bool {
		frames := pack.Frames
		pack.Frames, size = nil, 0
		switch len(frames) {
		case 0:
			return true
		case 1:
			return l.cla.Send(ctx, frames[0]) == nil
		}
		return l.cla.Send(ctx, frame.Append(nil, frame.Several{Frames: frames})) == nil
	}
	for _, o := range list {
		raw, err := s.nextFrame(ctx, l, o)
		if err != nil {
			if !errors.Is(err, ErrNotStored) && !errors.Is(err, ErrDamaged) { // damage is reported where it is found
				s.log.Error("cannot read what is to be sent", "peer", l.cla.Peer().Short(), "err", err)
			}
			if !s.post(Unsent{Link: l.id, Head: UnsentHead(o), Gone: errors.Is(err, ErrNotStored)}) {
				return false
			}
			continue
		}
		if hauler != nil && servesLeaves(raw[0]) {
			if !flush() || hauler.Later(ctx, raw) != nil {
				return false
			}
			continue
		}
		if leaf := loadsLeaf(o); leaf && batcher != nil && len(raw) > severalMax {
			if held = true; !flush() || batcher.Hold(ctx, raw) != nil {
				return false
			}
			continue
		} else if leaf {
			raw = slices.Clone(raw) // it waits in pack while the next is read
		}
		alone := !l.gathers.Load() || raw[0] == frame.TypeState
		if (alone || size+len(raw) > severalMax || len(pack.Frames) == frame.MaxSeveral) && !flush() {
			return false
		}
		pack.Frames, size = append(pack.Frames, raw), size+len(raw)
		if alone && !flush() {
			return false
		}
	}
	return flush() && (!held || batcher.Flush(ctx) == nil)
}
