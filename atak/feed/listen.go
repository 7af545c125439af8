package feed

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"outrider/atak/stream"
	"outrider/atak/tak"
	"outrider/mesh/egress"
)

// Limits of a listening feed.
const (
	maxConns       = 32
	maxSourceConns = 16 // connections per source address
	maxHolders     = 8  // client certificates in use at once
	idleTime       = 30 * time.Minute
	handshakeTime  = 10 * time.Second
	lingerTime     = 5 * time.Second // extra time for a closed connection's last event to be forwarded
)

// listen serves a feed whose senders connect to the node. Their events go into an intake, which
// queues them for the feed's group.
func (f *Feed) listen(ctx context.Context) error {
	var workers sync.WaitGroup
	defer workers.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	start := func(ctx context.Context, g Group) *intake {
		in := f.newIntake(g)
		workers.Go(func() { defer g.Close(); in.run(ctx) })
		return in
	}
	gateway := func() *intake {
		g := f.Node.Gateway(f.Group, nil)
		workers.Go(func() { f.reportFaults(ctx, g) })
		return start(ctx, g)
	}
	if f.Way == UDP {
		conn, err := net.ListenPacket("udp", f.Listen.String())
		if err != nil {
			return err
		}
		context.AfterFunc(ctx, func() { conn.Close() })
		return gateway().datagrams(conn)
	}
	l, err := stream.Listen(f.Listen.String())
	if err != nil {
		return err
	}
	l = stream.Guard(l, maxConns, maxSourceConns, func() { f.Losses.Add(stream.Connection, stream.TooMany, 1) })
	var serve func(context.Context, net.Conn)
	if f.Way == TLS {
		f.note(nil)
		serve = (&holders{Feed: f, start: start, by: make(map[string]*holder)}).serve
	} else {
		serve = gateway().serve
	}
	return stream.Serve(ctx, l, func(ctx context.Context, conn net.Conn) {
		if f.hears(conn.RemoteAddr()) {
			serve(ctx, conn)
		} else {
			f.Losses.Add(stream.Connection, stream.Forbidden, 1)
		}
	})
}

// datagrams serves UDP. Only a sender on this machine is told when its event is refused. Any
// other source address may be forged, and a notice is larger than the datagram that caused it,
// so the node could be used to flood a third party with unencrypted notices.
func (in *intake) datagrams(conn net.PacketConn) error {
	refrain := stream.NewRefrain()
	for buf := make([]byte, maxEvent); ; {
		n, from, err := conn.ReadFrom(buf)
		if err != nil {
			return err
		}
		var tell func(string)
		if udp, ok := from.(*net.UDPAddr); ok && udp.IP.IsLoopback() {
			tell = func(text string) {
				if egress.AllowedAddr(from) {
					_, _ = conn.WriteTo(refrain.Notice(text+".").Event.XML(), from) // the sender may have gone
				}
			}
		}
		if j, ok := in.datagram(buf[:n], from, tell); ok {
			in.take(j)
		}
	}
}

// datagram reads the one event of a datagram. The callback "tell", which reports a refusal to
// the sender, may be nil.
func (in *intake) datagram(b []byte, from net.Addr, tell func(string)) (job, bool) {
	if !in.hears(from) {
		in.Losses.Add(stream.Other, stream.Forbidden, 1)
		return job{}, false
	}
	m, has := tak.Datagram(bytes.Clone(b))
	if !has {
		return job{}, false
	}
	return in.read(m, tell)
}

// serve serves one connection.
func (in *intake) serve(ctx context.Context, conn net.Conn) {
	var writer sync.WaitGroup
	defer writer.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	defer conn.Close()
	var queue *stream.Queue
	refrain := stream.NewRefrain()
	queue = stream.NewQueue(in.Losses, func(text string) { queue.Put(refrain.Notice(text)) })
	put := func(p *stream.Packet) {
		if queue.Put(p) {
			conn.Close()
		}
	}
	writer.Go(func() { _ = queue.Write(ctx, conn) }) // a sender that never reads is still served
	tell := func(text string) { queue.Answer(refrain.Notice(text + ".")) }
	err := in.events(stream.Patient(conn, idleTime), tell, func(j job) {
		if answer := stream.Answer(&j.Event); answer != nil {
			put(answer)
		} else {
			in.take(j)
		}
	})
	if errors.Is(err, tak.ErrJunk) || errors.Is(err, tak.ErrTooLarge) {
		tell("Feed " + in.Name + " ends the connection: it received an invalid event, or one of more than 16 MiB")
		if conn.SetReadDeadline(time.Now().Add(time.Second)) == nil {
			_, _ = io.Copy(io.Discard, conn) // closing with unread input would lose the notice
		}
	}
}

// events reads a stream to its end.
func (in *intake) events(r *tak.Reader, tell func(string), each func(job)) error {
	defer r.Release()
	for {
		m, err := r.Next()
		switch {
		case errors.Is(err, tak.ErrSkipped):
			in.refuse(job{tell: tell}, stream.TooLarge, "it has more than 64 KiB")
		case errors.Is(err, tak.ErrJunk), errors.Is(err, tak.ErrTooLarge), errors.Is(err, io.ErrUnexpectedEOF):
			in.Losses.Add(stream.Connection, stream.Malformed, 1)
			return err
		case err != nil:
			return err
		default:
			if j, ok := in.read(m, tell); ok {
				each(j)
			}
		}
	}
}

// A holders tracks the client certificates in use at a TLS feed. All connections with one
// certificate share one intake, which queues their events for the group. The intake outlives
// the connections until its queues are empty.
type holders struct {
	*Feed
	start func(context.Context, Group) *intake

	mu sync.Mutex
	by map[string]*holder // by serial number
}

// A holder is the intake of one client certificate, with a count of its connections.
type holder struct {
	*intake
	conns  int         // open connections
	linger *time.Timer // closes the intake after the last connection has ended
	stop   func()
}

func (h *holders) serve(ctx context.Context, raw net.Conn) {
	conn := tls.Server(raw, h.TLS)
	hand, cancel := context.WithTimeout(ctx, handshakeTime)
	defer cancel()
	if conn.HandshakeContext(hand) != nil || len(conn.ConnectionState().PeerCertificates) == 0 {
		h.Losses.Add(stream.Connection, stream.Certificate, 1)
		return
	}
	refuse := func(reason stream.Reason, why string) {
		h.Losses.Add(stream.Connection, reason, 1)
		notice := stream.Notice(fmt.Sprintf("Feed %s rejects your events: %s.", h.Name, why))
		_ = conn.SetDeadline(time.Now().Add(time.Second))
		_, _ = conn.Write(tak.AppendDocument(nil, notice.Event.XML()))
	}
	serial := conn.ConnectionState().PeerCertificates[0].SerialNumber.String()
	in := h.enter(ctx, serial, conn.ConnectionState())
	if in == nil {
		refuse(stream.TooMany, "too many senders at once")
		_, _ = io.Copy(io.Discard, conn) // closing with unread input would lose the notice
		return
	}
	defer h.leave(serial, in)
	if _, _, err := in.group.Look(ctx); err != nil {
		refuse(in.group.Reason(err), err.Error())
		_, _ = io.Copy(io.Discard, conn)
		return
	}
	var watch sync.WaitGroup
	defer watch.Wait()
	served, stop := context.WithCancel(ctx)
	defer stop()
	watch.Go(func() { // close the connection if its certificate is withdrawn
		follow(served, in.group, func() error {
			_, _, err := in.group.Look(served)
			if err != nil && served.Err() == nil {
				refuse(in.group.Reason(err), err.Error())
				raw.Close()
			}
			return err
		})
	})
	in.serve(served, conn)
}

// enter counts a connection, and returns its certificate's holder. It returns nil if too many
// certificates are in use.
func (h *holders) enter(ctx context.Context, serial string, state tls.ConnectionState) *holder {
	h.mu.Lock()
	defer h.mu.Unlock()
	in := h.by[serial]
	if in == nil {
		if len(h.by) >= maxHolders {
			return nil
		}
		ctx, stop := context.WithCancel(ctx)
		in = &holder{intake: h.start(ctx, h.Node.Holder(state, h.Group)), stop: stop}
		h.by[serial] = in
	}
	in.conns++
	return in
}

// leave ends one connection. After the last one, it closes the intake when the queues have had
// time to drain.
func (h *holders) leave(serial string, in *holder) {
	h.mu.Lock()
	defer h.mu.Unlock()
	in.conns--
	if in.conns > 0 {
		return
	}
	wait := in.chatLane.round()
	if in.meshLane != nil {
		wait = max(wait, in.meshLane.round())
	}
	if in.linger != nil {
		in.linger.Stop()
	}
	in.linger = time.AfterFunc(wait+lingerTime, func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		if in.conns == 0 && h.by[serial] == in {
			delete(h.by, serial)
			in.stop()
		}
	})
}
