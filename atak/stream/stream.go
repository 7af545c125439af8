// Package stream implements either end of a TAK connection: a reader for XML and
// protobuf, a bounded queue that drops stale positions, and a writer that encodes
// each event once.
//
// Guarantees:
//
//   - A reader that keeps up loses nothing and gets everything in order.
//   - A reader that lags loses positions only: first those that a newer one has
//     overtaken, then the oldest. Each is counted, and the reader is told.
//   - Enqueuing never blocks. A queue that fills with events that cannot be dropped is
//     closed. Under a small memory cap all queues also share one limit, at which the
//     longest counts as full.
package stream

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"outrider/atak/cot"
	"outrider/atak/tak"
	"outrider/mesh/egress"
	"outrider/mesh/memory"
)

// A Packet is an event that is queued for any number of readers. Each of its encodings is computed
// once, when the first reader needs it.
type Packet struct {
	Event cot.Event // must not be modified
	// Written, if not nil, is called when the packet has been written to a connection. It must not
	// block.
	Written func()

	size     int
	position bool
	switches bool // later packets are written as frames of TAK protocol version 1 (protobuf)
	forms    [2]struct {
		once  sync.Once
		bytes []byte
	}

	queued, cost int // number of queue entries, and bytes, that the shared memory pool counts for it; guarded by the pool's lock
}

// Pack returns a Packet for an event.
func Pack(e cot.Event) *Packet {
	return &Packet{Event: e, size: 512 + len(e.UID) + sizeOf(e.Detail), position: IsPosition(&e)}
}

// Switch returns the last packet that a connection writes in TAK protocol version 0 (XML). All
// later packets are written as version 1 (protobuf) frames.
func Switch(e cot.Event) *Packet {
	p := Pack(e)
	p.switches = true
	return p
}

// Shifted returns the packet for a reader whose clock is d ahead.
func (p *Packet) Shifted(d time.Duration) *Packet {
	if d == 0 {
		return p
	}
	shifted := Pack(p.Event.Shifted(d))
	shifted.Written = p.Written
	shifted.switches = p.switches
	return shifted
}

// IsPosition reports whether an event is a live position, which a newer one will replace. A marker
// is sent only once, and is recognised by <archive/> or a link to its creator.
func IsPosition(e *cot.Event) bool {
	return strings.HasPrefix(e.Type, "a-") && e.Find("archive") == nil && e.Find("link").Attr("relation") != "p-p"
}

// sizeOf estimates the memory that elements need.
func sizeOf(list []cot.Element) (n int) {
	for _, d := range list {
		n += 32 + len(d.Text) + sizeOf(d.Children)
		for _, a := range d.Attrs {
			n += 32 + len(a.Value)
		}
	}
	return n
}

func (p *Packet) document() []byte {
	f := &p.forms[0]
	f.once.Do(func() { f.bytes = tak.AppendDocument(nil, p.Event.XML()) })
	return f.bytes
}

func (p *Packet) frame() []byte {
	f := &p.forms[1]
	f.once.Do(func() { f.bytes = tak.AppendFrame(nil, p.Event.Proto()) })
	return f.bytes
}

// Parse decodes a message. If the message is a client's <auth> element, the boolean result is
// true and the event holds only the device's uid.
func Parse(m tak.Message) (e cot.Event, auth bool, err error) {
	if len(m.Data) > 8<<10 {
		defer memory.Job(32 * int64(len(m.Data)))() // a tag's attributes are decoded before they can be counted
	}
	if m.Proto {
		e, err = cot.ParseProto(m.Data)
		return e, false, err
	}
	if e, err = cot.ParseXML(m.Data); err == nil {
		return e, false, nil
	}
	if root, rerr := cot.ParseElement(m.Data); rerr == nil && root.Name == "auth" {
		return cot.Event{UID: root.Child("cot").Attr("uid")}, true, nil
	}
	return e, false, err
}

// Patient returns a message reader for c that fails if nothing arrives for the given duration.
func Patient(c net.Conn, idle time.Duration) *tak.Reader {
	return tak.NewReader(idleTimeoutConn{c, idle})
}

type idleTimeoutConn struct {
	net.Conn
	idle time.Duration
}

func (p idleTimeoutConn) Read(b []byte) (int, error) {
	if err := p.SetReadDeadline(time.Now().Add(p.idle)); err != nil {
		return 0, err
	}
	return p.Conn.Read(b)
}

// DeafTime is how long a connection stays open after its device has vanished without closing it.
// The kernel's default is about a quarter of an hour.
const DeafTime = 45 * time.Second

// maxUnsent limits the bytes that wait in the kernel, where positions cannot be dropped.
const maxUnsent = 64 << 10

// Listen opens a TCP listener whose connections detect a vanished device within DeafTime.
func Listen(addr string) (net.Listener, error) {
	conf := net.ListenConfig{
		KeepAliveConfig: net.KeepAliveConfig{Enable: true, Idle: DeafTime / 3, Interval: DeafTime / 3, Count: 2},
		Control: func(_, _ string, raw syscall.RawConn) error {
			var set error
			err := raw.Control(func(fd uintptr) { // accepted connections inherit these options
				set = errors.Join(
					unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(DeafTime.Milliseconds())),
					unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, maxUnsent))
			})
			return errors.Join(err, set)
		},
	}
	l, err := egress.Listen(context.Background(), conf, addr)
	if err != nil {
		return nil, fmt.Errorf("atak: listen: %w", err)
	}
	return l, nil
}

// Serve calls serve for each connection of l until ctx ends or l fails. When it
// returns, l and every connection are closed and every call has returned.
func Serve(ctx context.Context, l net.Listener, serve func(context.Context, net.Conn)) error {
	var all sync.WaitGroup
	defer all.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	defer l.Close()
	context.AfterFunc(ctx, func() { l.Close() })
	for {
		conn, err := l.Accept()
		if ctx.Err() != nil && err != nil {
			return nil
		}
		if err != nil {
			return fmt.Errorf("atak: accept: %w", err)
		}
		all.Go(func() {
			defer conn.Close()
			defer context.AfterFunc(ctx, func() { conn.Close() })()
			serve(ctx, conn)
		})
	}
}
