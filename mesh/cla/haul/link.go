// Package haul implements ARQ over UDP. It carries a link's frames as datagrams while the
// path loses packets, because TCP mistakes radio loss for congestion and slows down.
// Frames keep their order, and return to the link if datagrams do not get through.
// HAUL.md has the format.
package haul

import (
	"context"
	"encoding/binary"
	"math"
	"slices"
	"sync"
	"time"

	"outrider/mesh/cla"
	"outrider/mesh/cla/datagram"
)

// Frames of the link itself that begin with mark are ours. What follows is one
// of the kinds.
const (
	mark = 0x1e

	kindHello   = 0
	kindSegment = 1
	kindHold    = 2
)

const (
	maxUnsent = 12 << 10 // bytes of the stream, before Send waits
	maxLater  = 256 << 10
	bulkFrame = 1000             // bytes of a frame that is worth a lane
	provenFor = 10 * time.Second // that a lane is relied on after it has brought something
	holdEvery = 20 * time.Second // a frame on the link itself, or it would close as idle
	closeWait = 3 * time.Second  // for what has not arrived when the link is closed
)

// A Link is a link with a lane beside it. It implements cla.Link.
type Link struct {
	cla.Link
	lanes datagram.Lanes
	start time.Time
	ctx   context.Context // ends with Close
	stop  context.CancelFunc
	once  sync.Once

	writing chan struct{} // has one place, taken while the link itself is written to

	mu         sync.Mutex
	changed    chan struct{}
	timer      *time.Timer
	lane       lane
	out        sender
	later      [][]byte
	laterBytes int
	in         receiver
	own        [][]byte // frames of ours that wait for the link itself, before any other
	posting    bool
	plain      uint64 // frames sent over the link itself since the last by the lane
	written    time.Duration
	waiting    []byte // a frame of the link itself, for Recv
	err        error  // that it has ended with
	tx, rx     uint64
}

// New takes over a link whose other end does the same.
func New(link cla.Link, lanes datagram.Lanes) *Link {
	l := &Link{Link: link, lanes: lanes, start: time.Now().Add(-time.Hour), writing: make(chan struct{}, 1), changed: make(chan struct{})}
	l.out.size, l.out.rate = maxSegment, max(int64(min(link.Info().RateBps, 1_000_000)/8/4), slowest) // it doubles until a queue shows
	l.ctx, l.stop = context.WithCancel(context.Background())
	go l.read()
	return l
}

func (l *Link) now() time.Duration { return time.Since(l.start) }

// wake and wait are called with l.mu held.
func (l *Link) wake() {
	close(l.changed)
	l.changed = make(chan struct{})
}

func (l *Link) wait(ctx context.Context) error {
	changed := l.changed
	l.mu.Unlock()
	defer l.mu.Lock()
	select {
	case <-changed:
		return nil
	case <-l.ctx.Done():
		return cla.ErrClosed
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Counters implements cla.Link.
func (l *Link) Counters() (tx, rx uint64) {
	tx, rx = l.Link.Counters()
	l.mu.Lock()
	defer l.mu.Unlock()
	return tx + l.tx, rx + l.rx
}

// Hauling implements cla.Hauler.
func (l *Link) Hauling() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.hauling(l.now())
}

// A frame takes the link itself only when all before it has arrived, or is ahead
// of it there.
func (l *Link) hauling(now time.Duration) bool { return !l.out.empty() || now < l.lane.proven }

// Send implements cla.Link. A frame that begins with 0x1e is refused: the mesh has none.
func (l *Link) Send(ctx context.Context, frame []byte) error { return l.send(ctx, frame, false) }

// Later implements cla.Hauler.
func (l *Link) Later(ctx context.Context, frame []byte) error { return l.send(ctx, frame, true) }

func (l *Link) send(ctx context.Context, frame []byte, later bool) error {
	if len(frame) == 0 || len(frame) > cla.MaxFrame || frame[0] == mark {
		return cla.ErrFrameSize
	}
	l.mu.Lock()
	err := ctx.Err()
	for err == nil && l.err == nil && l.blocked(later) {
		err = l.wait(ctx)
	}
	if err == nil && (l.err != nil || l.ctx.Err() != nil) {
		err = cla.ErrClosed
	}
	now := l.now()
	if err == nil && !l.hauling(now) {
		return l.sendPlain(ctx, now, frame)
	}
	defer l.mu.Unlock()
	if err != nil {
		return err
	}
	if l.tx += framed(frame); later {
		l.later, l.laterBytes = append(l.later, slices.Clone(frame)), l.laterBytes+len(frame)
	} else {
		l.enqueue(frame)
	}
	if now > l.written+holdEvery {
		l.post(now, []byte{mark, kindHold})
	}
	l.pump(now)
	return nil
}

func framed(frame []byte) uint64 {
	return uint64(len(frame) + len(binary.AppendUvarint(nil, uint64(len(frame)))))
}

func (l *Link) blocked(later bool) bool {
	switch {
	case !l.hauling(l.now()):
		return l.posting
	case later:
		return l.laterBytes > maxLater
	}
	return len(l.out.unsent) > maxUnsent
}

// enqueue gives a frame its place in the stream.
func (l *Link) enqueue(frame []byte) {
	l.out.unsent = append(binary.AppendUvarint(binary.AppendUvarint(l.out.unsent, l.plain), uint64(len(frame))), frame...)
	l.plain = 0
}

// refill enqueues frames that were left for later, until so many bytes are unsent.
func (l *Link) refill(bytes int) {
	for len(l.later) > 0 && len(l.out.unsent) < bytes {
		l.enqueue(l.later[0])
		l.laterBytes -= len(l.later[0])
		l.later[0], l.later = nil, l.later[1:]
	}
}

// sendPlain gives up l.mu.
func (l *Link) sendPlain(ctx context.Context, now time.Duration, frame []byte) error {
	if len(frame) >= bulkFrame {
		l.consider(now)
	}
	l.plain, l.written = l.plain+1, now
	l.mu.Unlock()
	l.writing <- struct{}{}
	before, _ := l.Link.Counters()
	err := l.Link.Send(ctx, frame)
	after, _ := l.Link.Counters()
	<-l.writing
	if err != nil && after == before { // it has not begun, and nothing may wait for it
		l.mu.Lock()
		l.plain--
		l.mu.Unlock()
	}
	return err
}

// post has a frame of ours sent over the link itself. l.mu is held.
func (l *Link) post(now time.Duration, frame []byte) {
	l.own, l.written = append(l.own, frame), now
	if !l.posting {
		l.posting = true
		go l.writeOwn()
	}
}

func (l *Link) writeOwn() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for len(l.own) > 0 {
		frame := l.own[0]
		l.own = l.own[1:]
		l.mu.Unlock()
		l.writing <- struct{}{}
		_ = l.Link.Send(context.Background(), frame) // the link ends, and the reader says so
		<-l.writing
		l.mu.Lock()
	}
	l.posting, l.own = false, nil
	l.wake()
}

// giveUp sends over the link itself what the lane has not brought through.
func (l *Link) giveUp(now time.Duration) {
	l.refill(math.MaxInt)
	l.out.drain(func(seq uint16, data []byte) {
		l.post(now, append(binary.BigEndian.AppendUint16([]byte{mark, kindSegment}, seq), data...))
	})
	l.lane.proven, l.lane.barred = 0, now+3*provenFor
	l.wake()
}

// read takes the frames of the link itself.
func (l *Link) read() {
	for {
		frame, err := l.Link.Recv(context.Background())
		l.mu.Lock()
		if err == nil {
			err = l.take(frame)
		}
		l.err = err
		l.wake()
		l.mu.Unlock()
		if err != nil {
			return
		}
	}
}

func (l *Link) take(frame []byte) error {
	for l.waiting != nil || frame[0] == mark && l.in.full() {
		if err := l.wait(context.Background()); err != nil {
			return err
		}
	}
	if frame[0] != mark {
		l.waiting = frame
		return nil
	}
	switch r := (datagram.Reader{Rest: frame[1:]}); r.Fixed(1) {
	case kindHello:
		if port, index, key := uint16(r.Fixed(2)), uint16(r.Fixed(2)), r.Bytes(datagram.KeySize); !r.Bad {
			l.greeted(l.now(), port, index, key)
		}
	case kindSegment:
		if seq := uint16(r.Fixed(2)); len(r.Rest) <= maxSegment {
			l.in.take(seq, r.Rest)
		}
	}
	return nil
}

// Recv implements cla.Link.
func (l *Link) Recv(ctx context.Context) ([]byte, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for l.ctx.Err() == nil {
		frame, err := l.in.frame()
		switch {
		case err != nil:
			return nil, err
		case frame != nil:
			l.rx += framed(frame)
			l.wake()
			return frame, nil
		case l.waiting != nil:
			frame, l.waiting = l.waiting, nil
			l.in.plain++
			l.wake()
			return frame, nil
		case l.err != nil:
			return nil, l.err
		}
		if err := l.wait(ctx); err != nil {
			return nil, err
		}
	}
	return nil, cla.ErrClosed
}

// Close implements cla.Link.
func (l *Link) Close() (err error) {
	l.once.Do(func() {
		l.mu.Lock()
		l.stop()
		if l.timer != nil {
			l.timer.Stop()
		}
		l.giveUp(l.now())
		lane, owed := l.lane.Lane, l.posting && l.err == nil
		changed := l.changed
		l.mu.Unlock()
		if lane != nil {
			lane.Close()
		}
		if !owed {
			err = l.Link.Close()
			return
		}
		go l.closeAfter(changed)
	})
	return err
}

// closeAfter closes the link itself when it has taken what the lane left.
func (l *Link) closeAfter(changed <-chan struct{}) {
	defer l.Link.Close()
	limit := time.NewTimer(closeWait)
	defer limit.Stop()
	for posting := true; posting; {
		select {
		case <-changed:
		case <-limit.C:
			return
		}
		l.mu.Lock()
		posting, changed = l.posting, l.changed
		l.mu.Unlock()
	}
}
