package cursor

import (
	"net"
	"slices"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const (
	readTime  = 500 * time.Millisecond // within which a running client reads what its kernel has
	resetTime = 20 * time.Millisecond  // within which a TCP reset follows the end of TLS
)

// A Tracker advances a device's cursor for one connection. TAK has no acknowledgement for most
// events. An event counts as received when TCP has acknowledged it and the client has afterwards
// either sent something or closed the connection without a reset. A reset would mean unread data.
type Tracker struct {
	store  *Store
	socket syscall.RawConn // nil for a pipe, where a write returns when it was read
	wrote  chan struct{}

	mu      sync.Mutex
	table   string
	certain bool              // the table is this device's, not a guess
	queued  map[string]string // not yet confirmed
	written []write           // the queued events that were written, in order
	acked   uint64            // bytes that TCP had acknowledged at the last poll

	expected []arrival
}

type write struct {
	key, value string
	end        uint64 // offset in the stream
	at         time.Time
}

// Track returns a Tracker for conn. presumed is the table of the device that is probably connected;
// until Bind is called, the Tracker only reads it.
func (s *Store) Track(conn net.Conn, presumed string) *Tracker {
	s.closing.Lock() // the device's last connection may be about to confirm events
	defer s.closing.Unlock()
	t := &Tracker{store: s, wrote: make(chan struct{}, 1), table: presumed, queued: map[string]string{}}
	for {
		wrapper, ok := conn.(interface{ NetConn() net.Conn })
		if !ok {
			break
		}
		conn = wrapper.NetConn()
	}
	if tcp, ok := conn.(*net.TCPConn); ok {
		t.socket, _ = tcp.SyscallConn() // fails only for a nil connection
	}
	return t
}

// Bind sets the device's table, and reports whether a different one was in use before.
func (t *Tracker) Bind(table string) (wasWrong bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	wasWrong = t.table != "" && t.table != table
	if wasWrong && t.certain {
		t.queued, t.written = map[string]string{}, nil
	}
	t.table, t.certain = table, true
	return wasWrong
}

// Get returns the value of a key that the device has received or is being sent, or "".
func (t *Tracker) Get(key string) string {
	t.mu.Lock()
	defer t.mu.Unlock()
	if v, ok := t.queued[key]; ok {
		return v
	}
	return t.store.Get(t.table, key)
}

// Queue records an event that is about to be sent. Call written when it has been written to the
// connection.
func (t *Tracker) Queue(key, value string) (written func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if max(len(t.queued), len(t.written)) >= maxEntries {
		return func() {}
	}
	t.queued[key] = value
	return func() {
		if acked, waiting, ok := t.progress(); ok {
			t.mu.Lock()
			defer t.mu.Unlock()
			if _, current := t.queued[key]; current {
				t.written = append(t.written, write{key, value, acked + waiting, time.Now()})
				t.signalWrite()
			}
		}
	}
}

// Confirm records a key that the device has acknowledged itself.
func (t *Tracker) Confirm(key, value string) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.certain {
		return nil
	}
	delete(t.queued, key)
	t.written = slices.DeleteFunc(t.written, func(w write) bool { return w.key == key })
	return t.store.Set(t.table, key, value)
}

// progress reads the socket's counters. ok is false after a reset or a close.
func (t *Tracker) progress() (acked, waiting uint64, ok bool) {
	if t.socket == nil {
		return 0, 0, true
	}
	err := t.socket.Control(func(fd uintptr) { // in this order, their sum is never too small
		n, err1 := unix.IoctlGetUint32(int(fd), unix.SIOCOUTQ)
		info, err2 := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
		if ok = err1 == nil && err2 == nil && info.State != unix.BPF_TCP_CLOSE; ok {
			acked, waiting = info.Bytes_acked, uint64(n)
		}
	})
	return acked, waiting, ok && err == nil
}

// Poll reads how much TCP has acknowledged. It reports whether the connection is healthy and has
// unconfirmed events.
func (t *Tracker) Poll() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.written) == 0 || !t.certain {
		return false
	}
	acked, waiting, ok := t.progress()
	if ok {
		t.acked = acked
		if waiting == 0 {
			for i := range t.written {
				t.written[i].end = 0
			}
		}
	}
	return ok
}

// InFlight reports whether Poll or Arrived still waits for TCP to acknowledge an event.
func (t *Tracker) InFlight() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.expected) > 0 || slices.ContainsFunc(t.written, func(w write) bool { return w.end > t.acked })
}

// Wrote signals to one receiver that InFlight may have become true.
func (t *Tracker) Wrote() <-chan struct{} { return t.wrote }

func (t *Tracker) signalWrite() {
	select {
	case t.wrote <- struct{}{}:
	default:
	}
}

// Heard is called for each event that the client sends.
func (t *Tracker) Heard() error {
	if !t.Poll() {
		return nil
	}
	return t.commit(readTime)
}

// Closed is called when the client has ended its stream, while the socket is still open.
func (t *Tracker) Closed() error {
	t.store.closing.RLock()
	defer t.store.closing.RUnlock()
	if t.socket != nil && t.Poll() {
		time.Sleep(resetTime)
	}
	if !t.Poll() {
		return nil
	}
	return t.commit(0)
}

// Stopped is called when the node has closed a healthy connection. The client can still read what
// its kernel had acknowledged.
func (t *Tracker) Stopped() error { return t.commit(0) }

// commit stores the events that TCP has acknowledged and that were written at least age ago.
func (t *Tracker) commit(age time.Duration) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	values := map[string]string{}
	for t.certain && len(t.written) > 0 && t.written[0].end <= t.acked && time.Since(t.written[0].at) >= age {
		w := t.written[0]
		values[w.key], t.written = w.value, t.written[1:]
		if t.queued[w.key] == w.value {
			delete(t.queued, w.key)
		}
	}
	return t.store.SetAll(t.table, values)
}
