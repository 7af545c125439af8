package rtc

import (
	"errors"
	"net"
	"os"
	"time"

	"golang.org/x/net/ipv4"
)

const (
	batchSize = 64                    // packets of one system call
	maxSealed = maxPacket + 32        // bytes: a packet with the tag and index of SRTP
	writeTime = 20 * time.Millisecond // for a full socket to drain; then packets are dropped
)

// readUDP serves the door's UDP port until it is closed.
func (d *door) readUDP() {
	buf := make([]byte, maxPacket)
	for {
		n, from, err := d.udp.ReadFromUDPAddrPort(buf)
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil {
			continue
		}
		d.so.mu.Lock()
		way := d.paths[from]
		d.so.mu.Unlock()
		if isSTUN(buf[:n]) {
			if c, ok := d.so.check(buf[:n]); ok {
				if way == nil || way.to != c.to {
					way = &path{to: c.to, door: d, addr: from, udp: net.UDPAddrFromAddrPort(from)}
				}
				c.answer(way)
			}
		} else if way != nil {
			way.to.receive(way, buf[:n])
		}
	}
}

// A batch gathers the UDP packets of one door, so that a packet for many
// listeners costs few system calls.
type batch struct {
	door     *door
	n        int
	messages [batchSize]ipv4.Message
	vectors  [batchSize][1][]byte
	space    [batchSize][maxSealed]byte
	failed   int
}

// room is where the next packet for the door is to be built.
func (b *batch) room(d *door) []byte {
	if b.n == batchSize || b.door != d {
		b.flush()
		b.door = d
	}
	return b.space[b.n][:0]
}

// add takes the packet that was built in room.
func (b *batch) add(packet []byte, to *net.UDPAddr) {
	b.vectors[b.n][0] = packet
	b.messages[b.n] = ipv4.Message{Buffers: b.vectors[b.n][:], Addr: to}
	b.n++
}

// flush sends what was gathered. An address that takes nothing costs only its
// own packet.
func (b *batch) flush() {
	rest := b.messages[:b.n]
	b.n = 0
	if len(rest) > 0 {
		_ = b.door.udp.SetWriteDeadline(time.Now().Add(writeTime)) // a closed socket fails below
	}
	for len(rest) > 0 {
		n, err := b.door.many.WriteBatch(rest, 0)
		if errors.Is(err, os.ErrDeadlineExceeded) || errors.Is(err, net.ErrClosed) {
			b.failed += len(rest)
			return
		}
		if n <= 0 {
			n = 1
			b.failed++
		}
		rest = rest[n:]
	}
}
