package mdns

import (
	"context"
	"net"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"
)

func TestAFloodIsReadAtAPace(t *testing.T) {
	for size, want := range map[int]int{12: 1000, 5000: 100} {
		synctest.Test(t, func(t *testing.T) {
			ctx, stop := context.WithCancel(t.Context())
			time.AfterFunc(10*time.Second, stop)
			read := 0
			w := &wire{read: func([]byte) (int, int, net.Addr, error) {
				if read++; read > 20*want {
					return 0, 0, nil, net.ErrClosed
				}
				return size, 1, &net.UDPAddr{}, nil
			}}
			_ = w.listenTo(ctx, make(chan receivedPacket, 20*want))
			if read < 10*want || read > 11*want {
				t.Errorf("%d packets of %d bytes in 10 s", read, size)
			}
		})
	}
}

func TestAPacketCostsNoQuestionToTheKernel(t *testing.T) {
	lo, err := net.InterfaceByName("lo")
	if err != nil {
		t.Fatal(err)
	}
	var o addresses
	loopback := netip.MustParseAddr("127.0.0.1")
	allocs := testing.AllocsPerRun(10, func() {
		if !near(o.networks(lo.Index), loopback) || !o.has(loopback) || o.has(loopback.Next()) {
			t.Error("loopback is not known as it is")
		}
	})
	if allocs > 0 {
		t.Errorf("%.0f allocations for each packet", allocs)
	}
}
