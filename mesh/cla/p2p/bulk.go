package p2p

import (
	"context"
	"encoding/binary"
	"io"
	"sync/atomic"
	"time"

	"outrider/mesh/cla"
)

// outLanes is the sending side of a link's lanes. Whoever has the link's place in
// sending may use it.
type outLanes struct {
	lane    *lane // all frames take it while there is one
	number  uint64
	writing atomic.Pointer[lane] // for finish, which puts the writer out
	busy    bool                 // a lane is being made or in use, or the last has just failed
	broken  bool                 // a record was cut: the link is over
	since   time.Time
	bytes   int // of bulk since then
}

var _ cla.Batcher = (*link)(nil)

// Hold implements cla.Batcher. Without a lane it is Send.
func (k *link) Hold(ctx context.Context, frame []byte) error { return k.send(ctx, frame, true) }

// Flush implements cla.Batcher.
func (k *link) Flush(ctx context.Context) error {
	if !k.takeTurn() {
		return cla.ErrClosed
	}
	defer k.endTurn()
	if n := k.out.lane; n == nil || len(n.plain) == 0 {
		return nil
	}
	return k.flushLane(ctx)
}

// takeTurn waits for the place in sending; false if the link was closed.
func (k *link) takeTurn() bool {
	select {
	case k.sending <- struct{}{}:
		return true
	case <-k.closed:
		return false
	}
}

func (k *link) endTurn() { <-k.sending }

// noteBulk has a lane made when bulk goes fast.
func (k *link) noteBulk(n int) {
	o := &k.out
	if !o.busy && time.Since(o.since) > laneSpan {
		o.since, o.bytes = time.Now(), 0
	}
	if o.bytes = min(o.bytes+n, laneFrom); o.busy || o.bytes < laneFrom {
		return
	}
	o.busy = true
	o.number++
	s, ok := k.laneSecrets(k.conn.layer.self, o.number)
	if !ok {
		return // never, on this link
	}
	ctx, leave, err := k.conn.layer.enter()
	if err != nil {
		return
	}
	go func(number uint64) {
		defer leave()
		k.tendLane(ctx, s, number)
		if k.takeTurn() {
			o.busy, o.bytes = false, 0
			k.endTurn()
		}
	}(o.number)
}

// tendLane makes a lane and ends it when no more bulk comes.
func (k *link) tendLane(ctx context.Context, s laneSecrets, number uint64) {
	l := k.conn.layer
	n, err := k.dialLane(ctx, s, number)
	if err != nil {
		l.log.Debug("no lane", "peer", k.Peer().Short(), "err", err)
		k.stay(laneRest)
		return
	}
	if !k.enterLane(ctx, n) {
		n.close()
		return
	}
	// The lane may be held up for long by a slow disk; whether the peer is
	// there, its connection tells.
	probes := time.NewTicker(laneSpan)
	defer probes.Stop()
	for {
		select {
		case <-probes.C:
		case <-k.closed:
			return
		case <-k.Done():
			return
		}
		l.Probe(k.Peer())
		if k.leaveIdleLane() {
			return
		}
	}
}

// stay waits, but no longer than the link lasts.
func (k *link) stay(d time.Duration) {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
	case <-k.closed:
	case <-k.Done():
	}
}

// enterLane tells the peer where the next frames come.
func (k *link) enterLane(ctx context.Context, n *lane) bool {
	if !k.takeTurn() {
		return false
	}
	defer k.endTurn()
	if k.flushRest(ctx) != nil {
		return false
	}
	if written, _ := k.write(ctx, []byte{laneMark}); written == 0 {
		return false
	}
	k.out.lane = n
	return true
}

// leaveIdleLane ends the lane unless bulk has come since the last call.
func (k *link) leaveIdleLane() bool {
	select {
	case k.sending <- struct{}{}:
		defer k.endTurn()
	default:
		return false
	}
	if k.out.bytes > 0 {
		k.out.bytes = 0
		return false
	}
	if !k.leaveLane(k.conn.profile.WriteTimeout) {
		k.cut()
	}
	return true
}

// leaveLane writes what is held and the last record, if there is a lane, and reports
// whether all went.
func (k *link) leaveLane(limit time.Duration) bool {
	n := k.out.lane
	if n == nil {
		return true
	}
	defer n.close()
	k.out.lane = nil
	_ = n.conn.SetWriteDeadline(time.Now().Add(limit))
	return !k.out.broken && (len(n.plain) == 0 || n.writeRecord() == nil) && n.writeRecord() == nil
}

// sendByLane adds a frame to the next record.
func (k *link) sendByLane(ctx context.Context, frame []byte, hold bool) error {
	if err := k.over(); err != nil {
		return err
	}
	n := k.out.lane
	n.plain = append(binary.AppendUvarint(n.plain, uint64(len(frame))), frame...)
	k.tx.Add(uint64(framed(len(frame))))
	k.touch()
	if hold && len(n.plain) < laneBatch {
		return nil
	}
	return k.flushLane(ctx)
}

// flushLane writes a record. If that fails, or ctx ends meanwhile, the link ends.
func (k *link) flushLane(ctx context.Context) error {
	n := k.out.lane
	_ = n.conn.SetWriteDeadline(time.Now().Add(k.conn.profile.WriteTimeout))
	stop := context.AfterFunc(ctx, func() { _ = n.conn.SetWriteDeadline(longAgo) })
	defer stop()
	k.out.writing.Store(n)
	defer k.out.writing.Store(nil)
	if err := k.over(); err != nil { // only now, as in write
		return err
	}
	if !k.out.broken && n.writeRecord() == nil {
		return nil
	}
	k.out.broken = true
	_ = k.Close()
	if err := ctx.Err(); err != nil {
		return err
	}
	return cla.ErrClosed
}

// A frameReader reads a link's frames from where they come.
type frameReader struct {
	k    *link
	lane *lane
}

// next returns io.EOF when the stream has ended between two frames.
func (r *frameReader) next() ([]byte, error) {
	for {
		if r.lane != nil {
			frame, err := readBlock(r.lane, cla.MaxFrame)
			if err == nil {
				return frame, nil
			}
			r.lane.close()
			if r.lane = nil; err != io.EOF {
				return nil, err
			}
		}
		if b, err := r.k.r.Peek(1); err != nil {
			return nil, err
		} else if b[0] == laneMark {
			r.lane = r.k.inbound.take()
		}
		if r.lane == nil {
			return readBlock(r.k.r, cla.MaxFrame) // which refuses a mark without a lane
		}
		_, _ = r.k.r.Discard(1) // it is in the buffer
	}
}
