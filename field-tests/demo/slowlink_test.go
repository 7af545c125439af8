package main

import (
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"
)

func TestSlowLinkRate(t *testing.T) {
	const size = 11 * linkRate // the first second's worth is the burst
	for unlimited, want := range map[bool]time.Duration{false: 10 * time.Second, true: 0} {
		synctest.Test(t, func(t *testing.T) {
			var l slowLink
			l.unlimited.Store(unlimited)
			sender, in := net.Pipe()
			out, receiver := net.Pipe()
			go l.copy(out, in)
			go func() {
				_, _ = sender.Write(make([]byte, size))
				sender.Close()
			}()
			start := time.Now()
			n, err := io.Copy(io.Discard, receiver)
			must(t, err)
			if got := time.Since(start).Round(time.Second); n != size || got != want {
				t.Errorf("got %d bytes in %v, want %d in %v", n, got, size, want)
			}
		})
	}
}
