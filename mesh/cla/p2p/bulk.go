package p2p

import (
	"context"
	"encoding/binary"
	"io"
	"sync/atomic"
	"time"

	"outrider/mesh/cla"
)

// outLanes is the sending side of a link's lanes: extra TCP connections that carry fast bulk
// data in place of QUIC (see lane.go). It is guarded by the semaphore link.sending.
type outLanes struct {
	lane    *lane                // while it is set, all frames use it
	number  uint64               // number of the latest lane
	writing atomic.Pointer[lane] // the lane being written to, so that finish can interrupt the write
	busy    bool                 // a lane is being opened, is in use, or has just failed
	broken  bool                 // a record was written partly, which ends the link
	since   time.Time            // start of the period in which bulk bytes are counted
	bytes   int                  // bulk bytes sent since that time
}

var _ cla.Batcher = (*link)(nil)

// Hold implements cla.Batcher: it may buffer the frame until Flush. Without a lane it is the
// same as Send.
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

// takeTurn acquires the semaphore for sending. It returns false if the link was closed.
func (k *link) takeTurn() bool {
	select {
	case k.sending <- struct{}{}:
		return true
	case <-k.closed:
		return false
	}
}

func (k *link) endTurn() { <-k.sending }

// noteBulk counts n bytes of bulk data, and opens a lane once their rate is high enough.
func (k *link) noteBulk(n int) {
	o := &k.out
	if !o.busy && time.Since(o.since) > laneSpan {
		o.since, o.bytes = time.Now(), 0
	}
	o.bytes = min(o.bytes+n, laneFrom)
	if o.busy || o.bytes < laneFrom {
		return
	}
	o.busy = true
	o.number++
	s, ok := k.laneSecrets(k.conn.layer.self, o.number)
	if !ok {
		return // this link cannot have lanes; busy stays set
	}
	ctx, leave, err := k.conn.layer.enter()
	if err != nil {
		return
	}
	go func(number uint64) {
		defer leave()
		k.runLane(ctx, s, number)
		if k.takeTurn() {
			o.busy, o.bytes = false, 0
			k.endTurn()
		}
	}(o.number)
}

// runLane opens a lane, and closes it when the bulk data stops.
func (k *link) runLane(ctx context.Context, s laneSecrets, number uint64) {
	l := k.conn.layer
	n, err := k.dialLane(ctx, s, number)
	if err != nil {
		l.log.Debug("no lane", "peer", k.Peer().Short(), "err", err)
		k.sleep(laneRest)
		return
	}
	if !k.enterLane(ctx, n) {
		n.close()
		return
	}
	// A slow disk at the peer can stall the lane for long, so the main connection is probed to
	// learn whether the peer is alive.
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

// sleep waits for d, or until the link ends.
func (k *link) sleep(d time.Duration) {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
	case <-k.closed:
	case <-k.Done():
	}
}

// enterLane tells the peer that the following frames use lane n, and switches to it.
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

// leaveIdleLane closes the lane unless bulk data was sent since the last call, and reports
// whether it did.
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

// leaveLane writes the buffered frames and the final record, and closes the lane, if there is
// one. It reports whether everything was written.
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
	if err := k.over(); err != nil { // checked only after setting the deadline, as in write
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

// A frameReader reads a link's frames from its main stream, or from a lane while the peer uses one.
type frameReader struct {
	k    *link
	lane *lane
}

// next reads one frame. It returns io.EOF when the stream has ended between two frames.
func (r *frameReader) next() ([]byte, error) {
	for {
		if r.lane != nil {
			frame, err := readBlock(r.lane, cla.MaxFrame)
			if err == nil {
				return frame, nil
			}
			r.lane.close()
			r.lane = nil
			if err != io.EOF {
				return nil, err
			}
		}
		if b, err := r.k.r.Peek(1); err != nil {
			return nil, err
		} else if b[0] == laneMark {
			r.lane = r.k.inbound.take()
		}
		if r.lane == nil {
			return readBlock(r.k.r, cla.MaxFrame) // readBlock refuses a laneMark for which there is no lane
		}
		_, _ = r.k.r.Discard(1) // it is in the buffer
	}
}
