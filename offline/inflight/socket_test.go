package inflight

import (
	"io"
	"net"
	"testing"
	"time"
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
		for s, data := SocketOf(sender), make([]byte, part); s.Wait(t.Context(), part) == nil; {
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
