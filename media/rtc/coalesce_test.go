package rtc

import (
	"net"
	"sync/atomic"
	"testing"
	"time"
)

func TestSocketIsBusyWithMuchAudioAndNoVideo(t *testing.T) {
	now := time.Unix(0, 0)
	load := socketLoad{since: now}
	for i, step := range []struct {
		packets, size int
		takes         time.Duration
		busy          bool
	}{
		{busyRate - 1, 150, time.Second, false},
		{busyRate, 150, 2 * time.Second, false},
		{busyRate, 150, time.Second, true},
		{1, 1100, 0, false},
		{busyRate, 150, time.Second, false}, // the video packet was in this second
		{busyRate, 150, time.Second, true},
		{0, 0, time.Second, false},
	} {
		for range step.packets {
			load.count(step.size)
		}
		if now = now.Add(step.takes); load.isBusy(now) != step.busy {
			t.Errorf("step %d: busy is %v", i, !step.busy)
		}
	}
}

func TestSocketKeepsPacketsAcrossModesAndClosesInBoth(t *testing.T) {
	for _, modes := range [][]bool{{false, true, false}, {true, false, true}} {
		conn, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
		if err != nil {
			t.Fatal(err)
		}
		c, err := newBatched(conn, &batch{failed: new(atomic.Uint64)})
		if err != nil {
			t.Fatal(err)
		}
		buf := make([]byte, maxPacket)
		for i, busy := range modes {
			if _, err := c.WriteTo([]byte{byte(i)}, c.LocalAddr()); err != nil {
				t.Fatal(err)
			}
			c.load = socketLoad{since: time.Now().Add(time.Hour), busy: busy}
			if n, from, err := c.ReadFrom(buf); err != nil || n != 1 || buf[0] != byte(i) || from.String() != c.LocalAddr().String() {
				t.Fatalf("packet %d: %v from %v, %v", i, buf[:n], from, err)
			}
			if polled := c.polled != nil; polled == busy {
				t.Errorf("busy is %v, and in the poller is %v", busy, polled)
			}
		}
		go c.Close()
		if _, _, err := c.ReadFrom(buf); err == nil {
			t.Error("a closed socket returned a packet")
		}
	}
}
