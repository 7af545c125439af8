package stream

import (
	"context"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"outrider/mesh/memory"
)

// Limits of a Queue.
const (
	MaxQueue = 4096    // events that wait for one reader
	MaxBytes = 4 << 20 // bytes of those events

	maxAnswers = MaxQueue / 4 // how many of the events may be notices added by Answer

	lagTime      = 2 * time.Second       // a reader lags once its oldest event has waited this long
	gatherTime   = 10 * time.Millisecond // pause after a partial batch, to gather more events: one write costs more than many events in a batch
	burst        = 8                     // writes that may skip gatherTime after an idle period
	batchBytes   = 32 << 10
	writeTime    = 20 * time.Second // timeout of a write, plus the time for its bytes at minWriteRate
	minWriteRate = 256              // bytes a second
)

// A Queue is the bounded send queue of one connection. Any goroutine may add packets, and one
// goroutine runs Write. When the reader (the connection's other end) lags, the queue drops
// positions: first superseded ones, then the oldest. If that is not enough, the queue overflows
// and the connection is closed.
type Queue struct {
	losses *Losses
	tell   func(text string)
	wake   chan struct{}
	pool   *pool // memory limit that all queues share; nil unless the process has a small memory cap

	mu             sync.Mutex
	list           []waiting
	bytes          int
	writing        []*Packet // taken from list, and still counted by the pool
	conn           net.Conn  // nil before Write
	ended          bool
	thinned        time.Time     // when superseded positions were last dropped
	shedPositions  int           // positions dropped since the last report
	answers        int           // notices from Answer in list
	droppedAnswers int           // notices from Answer dropped since the last report
	room           chan struct{} // closed when there is room again; nil while nobody waits
}

type waiting struct {
	*Packet
	since  time.Time
	answer bool // added by Answer
}

// NewQueue returns an empty Queue. Write calls tell with notices for the reader about dropped events.
func NewQueue(losses *Losses, tell func(text string)) *Queue {
	q := &Queue{losses: losses, tell: tell, wake: make(chan struct{}, 1)}
	if memory.Small() {
		q.pool = smallPool
	}
	return q
}

// Put adds a packet. It returns true for the one packet that makes the queue overflow, and the
// caller must then close the connection.
func (q *Queue) Put(p *Packet) (overflow bool) {
	defer q.pool.trim()
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.put(p, false)
}

// Answer adds a notice that an event was refused. A program may cause a thousand refusals a
// second, so such notices never overflow the queue or displace a chat. Beyond a limit they are
// only counted, and the reader is told their number.
func (q *Queue) Answer(p *Packet) {
	defer q.pool.trim()
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.answers >= maxAnswers || q.over(3) {
		q.droppedAnswers++
		return
	}
	q.answers++
	q.put(p, true)
}

func (q *Queue) put(p *Packet, answer bool) (overflow bool) {
	if q.ended {
		return false
	}
	q.list = append(q.list, waiting{p, time.Now(), answer})
	q.bytes = q.bytes + p.size
	q.pool.add(q, p)
	if q.over(4) {
		q.thin()
		q.shed(func(w waiting) bool { return q.over(3) })
	}
	if q.over(4) {
		q.losses.Add(Connection, Slow, 1)
		q.end()
		return true
	}
	if len(q.list) == 1 {
		select {
		case q.wake <- struct{}{}:
		default:
		}
	}
	return false
}

// over reports whether the queue is more than the given number of quarters full.
func (q *Queue) over(quarters int) bool {
	return len(q.list) > MaxQueue/4*quarters || q.bytes > MaxBytes/4*quarters
}

// thin drops the positions that a later one with the same uid has superseded.
func (q *Queue) thin() {
	last := make(map[string]*Packet)
	for _, w := range q.list {
		if w.position {
			last[w.Event.UID] = w.Packet
		}
	}
	q.shed(func(w waiting) bool { return last[w.Event.UID] != w.Packet })
	q.thinned = time.Now()
}

// shed visits the positions, oldest first, and removes those for which drop returns true. The
// queue's size is updated after each removal, so drop can test it.
func (q *Queue) shed(drop func(waiting) bool) {
	all, kept := q.list, q.list[:0]
	for _, w := range all {
		if w.position && drop(w) {
			q.list, q.bytes = q.list[:len(q.list)-1], q.bytes-w.size
			q.pool.remove(q, w.Packet)
		} else {
			kept = append(kept, w)
		}
	}
	clear(all[len(kept):])
	if n := len(all) - len(kept); n > 0 {
		q.shedPositions += n
		q.losses.Add(Position, Slow, n)
	}
}

// shrink frees memory for the shared pool. It drops old positions or, if there are none, closes
// the connection.
func (q *Queue) shrink() {
	q.mu.Lock()
	defer q.mu.Unlock()
	before := len(q.list)
	if before+len(q.writing) == 0 {
		return // it has caught up or ended meanwhile
	}
	q.thin()
	q.shed(func(waiting) bool { return len(q.list) > before/2 })
	if len(q.list) < before {
		q.list = slices.Clone(q.list)
		q.release()
		return
	}
	q.losses.Add(Connection, Slow, 1)
	q.end()
	if q.conn != nil {
		go q.conn.Close() // closing TLS can block
	}
}

// attach records the connection, so that shrink can close it.
func (q *Queue) attach(conn net.Conn) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.conn = conn
	if q.ended {
		go conn.Close()
	}
}

// written releases the batch that was taken last.
func (q *Queue) written() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.pool.remove(q, q.writing...)
	q.writing = nil
	q.release()
}

// busy reports whether Pace has to wait.
func (q *Queue) busy() bool {
	return q.over(2) || q.pool.crowded(q)
}

func (q *Queue) end() {
	for _, w := range q.list {
		q.pool.remove(q, w.Packet)
	}
	q.pool.remove(q, q.writing...)
	q.ended = true
	q.list = nil
	q.writing = nil
	q.bytes = 0
	q.release()
}

// release wakes the callers of Pace if the queue has room again.
func (q *Queue) release() {
	if q.room != nil && !q.busy() {
		close(q.room)
		q.room = nil
	}
}

// Pace waits until the queue is half empty. Call it between the events of a burst, or a reader that
// keeps up would seem to lag.
func (q *Queue) Pace(ctx context.Context) {
	q.mu.Lock()
	if q.room == nil && q.busy() {
		q.room = make(chan struct{})
	}
	room := q.room
	q.mu.Unlock()
	if room != nil {
		select {
		case <-room:
		case <-ctx.Done():
		}
	}
}

// take moves the next packets to batch, and reports whether more are waiting.
func (q *Queue) take(batch []*Packet) (_ []*Packet, more bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if now := time.Now(); len(q.list) > 0 && now.Sub(q.list[0].since) >= lagTime && now.Sub(q.thinned) >= lagTime {
		q.thin()
	}
	n := 0
	for size := 0; n < len(q.list) && size < 2*batchBytes; n++ { // an event is about half its size when written
		batch = append(batch, q.list[n].Packet)
		size = size + q.list[n].size
		q.bytes = q.bytes - q.list[n].size
		if q.list[n].answer {
			q.answers--
		}
	}
	q.list = slices.Delete(q.list, 0, n)
	if len(q.list) == 0 && cap(q.list) > MaxQueue/8 {
		q.list = nil
	}
	q.writing = batch
	q.release()
	return batch, len(q.list) > 0
}

// report tells the reader how many events were dropped since the last write.
func (q *Queue) report() {
	q.mu.Lock()
	shed, droppedAnswers := q.shedPositions, q.droppedAnswers
	q.shedPositions, q.droppedAnswers = 0, 0
	q.mu.Unlock()
	if shed > 0 {
		q.tell(fmt.Sprintf("Your connection is too slow: %d old positions were left out. No chat was.", shed))
	}
	if droppedAnswers > 0 {
		q.tell(fmt.Sprintf("%d further events were refused or shed while your connection did not take the notices.", droppedAnswers))
	}
}

var buffers = sync.Pool{New: func() any { b := make([]byte, 0, 2*batchBytes); return &b }}

// Write writes the queued packets to conn in order, until ctx ends or a write fails. Afterwards the
// queue discards new packets.
func (q *Queue) Write(ctx context.Context, conn net.Conn) error {
	q.attach(conn)
	defer func() {
		q.mu.Lock()
		defer q.mu.Unlock()
		q.end()
	}()
	var (
		batch        []*Packet
		frames, more bool
		next         time.Time // earliest time of the next write
	)
	for ctx.Err() == nil {
		q.report()
		batch, more = q.take(batch[:0])
		if len(batch) == 0 {
			select {
			case <-q.wake:
			case <-ctx.Done():
			}
			continue
		}
		if err := write(conn, batch, &frames); err != nil {
			return err
		}
		for _, p := range batch {
			if p.Written != nil {
				p.Written()
			}
		}
		q.written()
		clear(batch)
		if rested := time.Now().Add(-burst * gatherTime); next.Before(rested) {
			next = rested
		}
		if !more {
			next = next.Add(gatherTime)
			time.Sleep(time.Until(next))
		}
	}
	return nil
}

func write(conn net.Conn, batch []*Packet, frames *bool) error {
	buffer := buffers.Get().(*[]byte)
	defer buffers.Put(buffer)
	b := *buffer
	for _, p := range batch {
		var form []byte
		if *frames {
			form = p.frame()
		} else {
			form = p.document()
		}
		*frames = *frames || p.switches
		if len(b)+len(form) <= cap(b) {
			b = append(b, form...)
			continue
		}
		// A large event is not copied, or every stalled reader would keep its own copy.
		if err := send(conn, b); err != nil {
			return err
		}
		if err := send(conn, form); err != nil {
			return err
		}
		b = b[:0]
	}
	return send(conn, b)
}

func send(conn net.Conn, b []byte) error {
	if len(b) == 0 {
		return nil
	}
	if err := conn.SetWriteDeadline(time.Now().Add(writeTime + time.Duration(len(b)/minWriteRate)*time.Second)); err != nil {
		return err
	}
	_, err := conn.Write(b)
	return err
}
