package rtc

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"sync"
	"time"
)

// Limits of TCP connections.
const (
	waitingSpeech = 32 << 10  // bytes that wait for one slow client, about four seconds of one voice; then packets are dropped
	waitingVideo  = 256 << 10 // the same for video, which so cannot take the place of speech
	kernelBuffer  = 64 << 10  // what the kernel holds is late and cannot be dropped
	strangerTime  = 10 * time.Second
	maxStrangers  = 256
	farewellTime  = 50 * time.Millisecond // for the last word of DTLS to leave
	idleTime      = time.Minute           // browsers check a path that they keep in reserve every 25 s
)

// A stream is a client's TCP connection, with packets framed as in RFC 4571.
// Who forwards never waits for it.
type stream struct {
	conn *net.TCPConn
	wake chan struct{}

	mu            sync.Mutex
	waiting       []byte
	speech, video int // bytes of waiting
}

// accept serves the door's TCP port until it is closed.
func (d *door) accept(ctx context.Context) {
	for {
		conn, err := d.tcp.AcceptTCP()
		if err != nil {
			select {
			case <-ctx.Done():
				return
			case <-time.After(100 * time.Millisecond): // out of files, probably
				continue
			}
		}
		if d.so.strangers.Add(1) > maxStrangers {
			d.so.strangers.Add(-1)
			_ = conn.Close()
			continue
		}
		d.readers.Go(func() { d.serve(ctx, conn) })
	}
}

// serve reads a connection. Its first packet must be a check with a password.
func (d *door) serve(ctx context.Context, conn *net.TCPConn) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	context.AfterFunc(ctx, func() { _ = conn.Close() })
	in, buf := bufio.NewReader(conn), make([]byte, maxPacket)
	_ = conn.SetReadDeadline(time.Now().Add(strangerTime))
	packet, err := readFrame(in, buf)
	c, ok := d.so.check(packet)
	d.so.strangers.Add(-1)
	if err != nil || !ok {
		return
	}
	_ = conn.SetWriteBuffer(kernelBuffer)
	way := &path{to: c.to, door: d, addr: conn.RemoteAddr().(*net.TCPAddr).AddrPort(), stream: &stream{conn: conn, wake: make(chan struct{}, 1)}}
	d.readers.Go(func() { way.stream.drain(ctx) })
	if !c.answer(way) {
		return
	}
	for {
		_ = conn.SetReadDeadline(time.Now().Add(idleTime))
		if packet, err = readFrame(in, buf); err != nil {
			return
		}
		if !isSTUN(packet) {
			way.to.receive(way, packet, time.Now())
		} else if c, ok := d.so.check(packet); ok && c.to == way.to {
			c.answer(way)
		}
	}
}

// readFrame reads one packet into buf.
func readFrame(r io.Reader, buf []byte) ([]byte, error) {
	if _, err := io.ReadFull(r, buf[:2]); err != nil {
		return nil, err
	}
	n := int(binary.BigEndian.Uint16(buf))
	if n > len(buf) {
		return nil, errors.New("a packet is too long")
	}
	if _, err := io.ReadFull(r, buf[:n]); err != nil {
		return nil, err
	}
	return buf[:n], nil
}

// put queues a packet, unless too much of its kind waits.
func (s *stream) put(packet []byte, video bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	count, limit := &s.speech, waitingSpeech
	if video {
		count, limit = &s.video, waitingVideo
	}
	if *count+len(packet) > limit {
		return false
	}
	*count += len(packet)
	s.waiting = append(binary.BigEndian.AppendUint16(s.waiting, uint16(len(packet))), packet...)
	select {
	case s.wake <- struct{}{}:
	default:
	}
	return true
}

// drain writes what waits, until the connection ends.
func (s *stream) drain(ctx context.Context) {
	var out []byte
	for {
		select {
		case <-s.wake:
		case <-ctx.Done():
			return
		}
		s.mu.Lock()
		out, s.waiting, s.speech, s.video = s.waiting, out[:0], 0, 0
		s.mu.Unlock()
		if _, err := s.conn.Write(out); err != nil {
			_ = s.conn.Close()
			return
		}
	}
}
