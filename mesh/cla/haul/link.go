// Package haul implements ARQ (reliable delivery by retransmission) over UDP. It carries a
// link's frames as datagrams while the path loses packets, because TCP mistakes radio loss for
// congestion and slows down. Frames keep their order, and return to the underlying link if
// datagrams do not get through.
//
// New wraps a link. HAUL.md has the format.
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

// A frame on the underlying link that starts with controlMark is a control frame of this
// package. Its second byte is one of the kinds.
const (
	controlMark = 0x1e

	kindHello   = 0 // offers the UDP port, index and key
	kindSegment = 1 // a segment that the lane failed to deliver
	kindHold    = 2 // keeps the underlying link open
)

const (
	maxUnsent = 12 << 10         // unsent bytes above which Send blocks
	maxLater  = 256 << 10        // deferred bytes above which Later blocks
	bulkFrame = 1000             // smallest frame, in bytes, that justifies a lane
	provenFor = 10 * time.Second // how long a lane is used after it last worked
	holdEvery = 20 * time.Second // keepalive interval, so that the underlying link does not close as idle
	closeWait = 3 * time.Second  // how long Close lets undelivered data drain
)

// A Link wraps a cla.Link and adds a lane, a UDP path that carries its frames while the
// underlying link is lossy. On the lane, frames form a byte stream that is cut into segments.
// Link implements cla.Link and cla.Hauler.
type Link struct {
	cla.Link
	lanes datagram.Lanes
	start time.Time       // origin of all times; in the past, so that 0 can mean never
	ctx   context.Context // ends with Close
	stop  context.CancelFunc
	once  sync.Once

	writing chan struct{} // a semaphore, held while writing to the underlying link

	mu         sync.Mutex
	changed    chan struct{} // closed and replaced by wake
	timer      *time.Timer
	lane       lane
	out        sender
	later      [][]byte // low-priority frames from Later that are not in the stream yet
	laterBytes int
	in         receiver
	control    [][]byte      // control frames queued for the underlying link, ahead of all others
	posting    bool          // writeControl is running
	plain      uint64        // frames sent on the underlying link since a frame was last put into the stream
	written    time.Duration // time of the last write to the underlying link
	waiting    []byte        // a frame from the underlying link that Recv has not returned yet
	err        error         // the error that ended the underlying link
	tx, rx     uint64        // bytes of the frames that used the stream
}

// New wraps link, which the caller must no longer use. The other end must do the same.
func New(link cla.Link, lanes datagram.Lanes) *Link {
	l := &Link{Link: link, lanes: lanes, start: time.Now().Add(-time.Hour), writing: make(chan struct{}, 1), changed: make(chan struct{})}
	l.out.size, l.out.rate = maxSegment, max(int64(min(link.Info().RateBps, 1_000_000)/8/4), minRate) // the rate doubles until a queue builds
	l.ctx, l.stop = context.WithCancel(context.Background())
	go l.read()
	return l
}

func (l *Link) now() time.Duration { return time.Since(l.start) }

// wake resumes all goroutines that are blocked in Link.wait. The caller holds l.mu.
func (l *Link) wake() {
	close(l.changed)
	l.changed = make(chan struct{})
}

// wait blocks until the next call of Link.wake. The caller holds l.mu, which is released meanwhile.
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

// Hauling implements cla.Hauler: it reports whether frames currently use the lane.
func (l *Link) Hauling() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.hauling(l.now())
}

// hauling reports whether frames go into the lane's stream. To keep their order, frames return
// to the underlying link only once the stream is empty.
func (l *Link) hauling(now time.Duration) bool { return !l.out.empty() || now < l.lane.workingUntil }

// Send implements cla.Link. It refuses a frame that starts with 0x1e, which no mesh frame does.
func (l *Link) Send(ctx context.Context, frame []byte) error { return l.send(ctx, frame, false) }

// Later implements cla.Hauler. It is like Send, but frames from Send may overtake this one on
// the lane.
func (l *Link) Later(ctx context.Context, frame []byte) error { return l.send(ctx, frame, true) }

func (l *Link) send(ctx context.Context, frame []byte, later bool) error {
	if len(frame) == 0 || len(frame) > cla.MaxFrame || frame[0] == controlMark {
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
	l.tx += framed(frame)
	if later {
		l.later = append(l.later, slices.Clone(frame))
		l.laterBytes += len(frame)
	} else {
		l.enqueue(frame)
	}
	if now > l.written+holdEvery {
		l.post(now, []byte{controlMark, kindHold})
	}
	l.pump(now)
	return nil
}

// framed returns the size of a frame with its length prefix.
func framed(frame []byte) uint64 {
	return uint64(len(frame) + len(binary.AppendUvarint(nil, uint64(len(frame)))))
}

// blocked reports whether a sender must wait before it queues a frame.
func (l *Link) blocked(later bool) bool {
	switch {
	case !l.hauling(l.now()):
		return l.posting
	case later:
		return l.laterBytes > maxLater
	}
	return len(l.out.unsent) > maxUnsent
}

// enqueue appends a frame to the stream. The frame gets two prefixes: the number of frames sent
// on the underlying link since the previous frame in the stream, and then its length.
func (l *Link) enqueue(frame []byte) {
	l.out.unsent = append(binary.AppendUvarint(binary.AppendUvarint(l.out.unsent, l.plain), uint64(len(frame))), frame...)
	l.plain = 0
}

// refill enqueues deferred frames until at least the given number of bytes is unsent.
func (l *Link) refill(bytes int) {
	for len(l.later) > 0 && len(l.out.unsent) < bytes {
		l.enqueue(l.later[0])
		l.laterBytes -= len(l.later[0])
		l.later[0], l.later = nil, l.later[1:]
	}
}

// sendPlain sends a frame on the underlying link. It is called with l.mu held, and unlocks it.
func (l *Link) sendPlain(ctx context.Context, now time.Duration, frame []byte) error {
	if len(frame) >= bulkFrame {
		l.probeIfLossy(now)
	}
	l.plain, l.written = l.plain+1, now
	l.mu.Unlock()
	l.writing <- struct{}{}
	before, _ := l.Link.Counters()
	err := l.Link.Send(ctx, frame)
	after, _ := l.Link.Counters()
	<-l.writing
	if err != nil && after == before { // nothing was sent, so the receiver must not wait for this frame
		l.mu.Lock()
		l.plain--
		l.mu.Unlock()
	}
	return err
}

// post queues a control frame for the underlying link. The caller holds l.mu.
func (l *Link) post(now time.Duration, frame []byte) {
	l.control = append(l.control, frame)
	l.written = now
	if !l.posting {
		l.posting = true
		go l.writeControl()
	}
}

func (l *Link) writeControl() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for len(l.control) > 0 {
		frame := l.control[0]
		l.control = l.control[1:]
		l.mu.Unlock()
		l.writing <- struct{}{}
		_ = l.Link.Send(context.Background(), frame) // after an error the link ends, and read reports that
		<-l.writing
		l.mu.Lock()
	}
	l.posting, l.control = false, nil
	l.wake()
}

// giveUp suspends the lane, and sends all undelivered segments on the underlying link.
func (l *Link) giveUp(now time.Duration) {
	l.refill(math.MaxInt)
	l.out.drain(func(seq uint16, data []byte) {
		l.post(now, append(binary.BigEndian.AppendUint16([]byte{controlMark, kindSegment}, seq), data...))
	})
	l.lane.workingUntil, l.lane.suspendedUntil = 0, now+3*provenFor
	l.wake()
}

// read receives frames from the underlying link until it ends.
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

// take handles a frame from the underlying link. It blocks while the previous frame is unread,
// or the stream's buffer is full.
func (l *Link) take(frame []byte) error {
	for l.waiting != nil || frame[0] == controlMark && l.in.full() {
		if err := l.wait(context.Background()); err != nil {
			return err
		}
	}
	if frame[0] != controlMark {
		l.waiting = frame
		return nil
	}
	switch r := (datagram.Reader{Rest: frame[1:]}); r.Fixed(1) {
	case kindHello:
		port := uint16(r.Fixed(2))
		index := uint16(r.Fixed(2))
		key := r.Bytes(datagram.KeySize)
		if !r.Bad {
			l.receivedHello(l.now(), port, index, key)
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
		lane, draining := l.lane.Lane, l.posting && l.err == nil
		changed := l.changed
		l.mu.Unlock()
		if lane != nil {
			lane.Close()
		}
		if !draining {
			err = l.Link.Close()
			return
		}
		go l.closeAfter(changed)
	})
	return err
}

// closeAfter closes the underlying link once the undelivered segments have been written to it,
// or after closeWait.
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
