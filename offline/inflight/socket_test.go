package inflight

import (
	"io"
	"net"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"
)

// Loopback has the largest segments and the shortest round trip. field-tests/longhaul has the slow paths.
func TestSocketsLetAFastPathFlowAndEndWithIt(t *testing.T) {
	const part, parts = 16 << 10, 1000
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	dialer := net.Dialer{Control: StartSmall}
	receiver, err := dialer.Dial("tcp", ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer receiver.Close()
	sender, err := ln.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer sender.Close()
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for s, data := SocketOf(sender), make([]byte, part); t.Context().Err() == nil; {
			if pause := s.Pause(part); pause > 0 {
				time.Sleep(pause)
				continue
			}
			if _, err := sender.Write(data); err != nil {
				return
			}
		}
	}()
	_ = receiver.SetDeadline(time.Now().Add(time.Minute))
	go SocketOf(receiver).LimitPeer()
	buf := make([]byte, part)
	for i := range parts {
		if _, err := io.ReadFull(receiver, buf); err != nil {
			t.Fatalf("part %d of %d: %v", i, parts, err)
		}
	}
	receiver.Close()
	select {
	case <-ended:
	case <-time.After(time.Minute):
		t.Error("the sender still waits for room on a connection that was reset")
	}
}

func TestLimitPeerClampsTheWindowOfAnIdleConnection(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	ethernetSegments := func(_, _ string, raw syscall.RawConn) error {
		return raw.Control(func(fd uintptr) { _ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_MAXSEG, 1460) })
	}
	conn, err := (&net.Dialer{Control: ethernetSegments}).Dial("tcp", ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	s := SocketOf(conn)
	window := func() (bytes int) {
		_ = s.raw.Control(func(fd uintptr) { bytes, _ = unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_WINDOW_CLAMP) })
		return bytes
	}
	if got := window(); got <= 2*Step {
		t.Fatalf("window without a limit = %d, want more than %d", got, 2*Step)
	}
	go s.LimitPeer()
	for deadline := time.Now().Add(time.Minute); window() != Step; time.Sleep(clampEvery) {
		if time.Now().After(deadline) {
			t.Fatalf("window = %d, want %d", window(), Step)
		}
	}
}

func TestSmallMessagesShareARoundTrip(t *testing.T) {
	s := &Socket{drain: drain{endedAt: time.Now()}}
	if got := s.pauseFor(0, &unix.TCPInfo{}, Step); got != 0 {
		t.Errorf("pause with %d bytes in flight = %v, want 0", Step, got)
	}
	if s.pauseFor(0, &unix.TCPInfo{}, Step+1) == 0 {
		t.Error("no pause beyond the limit, want one")
	}
}

// Replies need no room, so a busy peer can keep the queue from ever being empty.
func TestDrainEndsThoughTheQueueIsNeverEmpty(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &Socket{drain: drain{endedAt: time.Now()}}
		for range 2 {
			time.Sleep(DrainEvery)
			before := s.sent.total
			for _, acknowledged := range []uint64{0, 99, 100, 101} {
				paused := s.pauseFor(0, &unix.TCPInfo{Bytes_acked: before + acknowledged}, 100) > 0
				if want := acknowledged < 100; paused != want {
					t.Errorf("after %d of 100 bytes: paused = %v, want %v", acknowledged, paused, want)
				}
			}
		}
	})
}
