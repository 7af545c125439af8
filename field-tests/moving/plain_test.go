//go:build field

package moving

// Plain UDP and TCP between the hosts show what the radio offers to any program.

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"time"

	"outrider/field-tests/exercise"
)

const (
	plainPort = 9000
	pingBytes = 108
)

// A ping is one datagram and its echo.
type ping struct {
	sent     time.Time
	answered time.Time // zero if no answer has come
}

// A pinger sends datagrams from one host to another, which echoes them.
type pinger struct {
	mu    sync.Mutex
	pings []ping // by the number in the datagram
}

// startPinger pings until the test ends.
func startPinger(t *testing.T, from, to host, every time.Duration) *pinger {
	t.Helper()
	target := netip.AddrPortFrom(to.addr, plainPort)
	server, err := to.ListenPacket("udp4", target.String())
	must(t, err)
	client, err := from.ListenPacket("udp4", netip.AddrPortFrom(from.addr, 0).String())
	must(t, err)
	p := &pinger{}
	var running sync.WaitGroup
	running.Go(func() { echo(server) })
	running.Go(func() { p.receive(client) })
	running.Go(func() {
		for pause(t.Context(), every) {
			_, _ = client.WriteTo(p.next(), net.UDPAddrFromAddrPort(target)) // a failure shows as a lost ping
		}
	})
	t.Cleanup(func() {
		server.Close()
		client.Close()
		running.Wait()
	})
	return p
}

func echo(conn net.PacketConn) {
	datagram := make([]byte, pingBytes)
	for {
		n, from, err := conn.ReadFrom(datagram)
		if err != nil {
			return
		}
		_, _ = conn.WriteTo(datagram[:n], from) // a failure shows as a lost ping
	}
}

// next notes a new ping and returns its datagram.
func (p *pinger) next() []byte {
	p.mu.Lock()
	defer p.mu.Unlock()
	datagram := make([]byte, pingBytes)
	binary.BigEndian.PutUint32(datagram, uint32(len(p.pings)))
	p.pings = append(p.pings, ping{sent: time.Now()})
	return datagram
}

func (p *pinger) receive(conn net.PacketConn) {
	datagram := make([]byte, pingBytes)
	for {
		if _, _, err := conn.ReadFrom(datagram); err != nil {
			return
		}
		p.mu.Lock()
		p.pings[binary.BigEndian.Uint32(datagram)].answered = time.Now()
		p.mu.Unlock()
	}
}

// since returns the answered pings among those sent after a time, and how many were sent.
func (p *pinger) since(start time.Time) (answered []ping, sent int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, one := range p.pings {
		if one.sent.Before(start) {
			continue
		}
		sent++
		if !one.answered.IsZero() {
			answered = append(answered, one)
		}
	}
	return answered, sent
}

// summary describes the pings sent after a time.
func (p *pinger) summary(start time.Time) string {
	answered, sent := p.since(start)
	var trips exercise.Delays
	for _, one := range answered {
		trips = append(trips, one.answered.Sub(one.sent))
	}
	slices.Sort(trips)
	return fmt.Sprintf("%d of %d pings answered, p95 %s", len(answered), sent, seconds(trips.Percentile(95)))
}

// copyByTCP returns the time from the dial until the receiver has so many bytes.
func copyByTCP(ctx context.Context, from, to host, size int, limit time.Duration) (time.Duration, error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	listener, err := to.Listen("tcp4", netip.AddrPortFrom(to.addr, 0).String())
	if err != nil {
		return 0, err
	}
	context.AfterFunc(ctx, func() { listener.Close() })
	start := time.Now()
	sender, err := from.Dial(ctx, "tcp4", listener.Addr().String())
	if err != nil {
		return 0, fmt.Errorf("plain TCP: %w", err)
	}
	context.AfterFunc(ctx, func() { sender.Close() })
	go sender.Write(make([]byte, size)) // a failure shows at the receiver
	receiver, err := listener.Accept()
	if err != nil {
		return 0, fmt.Errorf("plain TCP: %w", err)
	}
	context.AfterFunc(ctx, func() { receiver.Close() })
	if n, err := io.CopyN(io.Discard, receiver, int64(size)); err != nil {
		return 0, fmt.Errorf("plain TCP has moved %d of %d bytes in %v: %w", n, size, limit, err)
	}
	return time.Since(start), nil
}

// pause is the clock of a script, not a wait for a condition. It reports false if ctx has ended.
func pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}
