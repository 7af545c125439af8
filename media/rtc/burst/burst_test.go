package burst

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func listen(t *testing.T, host string) (*net.UDPConn, syscall.RawConn, netip.AddrPort) {
	t.Helper()
	conn, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.ParseIP(host)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	raw, err := conn.SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	return conn, raw, conn.LocalAddr().(*net.UDPAddr).AddrPort()
}

func TestPacketsArriveInOrderWithTheirSender(t *testing.T) {
	for _, host := range []string{"127.0.0.1", "::1"} {
		sender, out, from := listen(t, host)
		receiver, in, to := listen(t, host)
		r := NewReader(in)
		var w Writer
		const n = writes + 3
		for i := range n {
			w.Add(append(w.Room(out), bytes.Repeat([]byte{byte(i)}, i+1)...), to)
			if i == 5 {
				w.Add(append(w.Room(out), 1), netip.AddrPortFrom(to.Addr(), 0)) // the kernel refuses it
			}
		}
		if w.Flush(); w.Failed != 1 {
			t.Errorf("%s: %d failed", host, w.Failed)
		}
		got := 0
		_ = receiver.SetReadDeadline(time.Now().Add(time.Minute))
		for buf := make([]byte, MaxPacket); got < n; got++ {
			size, a, err := r.Read(buf)
			if err != nil || a != from || !bytes.Equal(buf[:size], bytes.Repeat([]byte{byte(got)}, got+1)) {
				t.Fatalf("packet %d is %x from %v: %v", got, buf[:size], a, err)
			}
		}
		_ = receiver.SetReadDeadline(time.Now().Add(time.Millisecond))
		if _, _, err := r.Read(make([]byte, 1)); !os.IsTimeout(err) {
			t.Errorf("%s: an empty socket: %v", host, err)
		}
		receiver.Close()
		if _, _, err := r.Read(make([]byte, 1)); !errors.Is(err, net.ErrClosed) {
			t.Errorf("%s: a closed socket: %v", host, err)
		}
		sender.Close()
		w.Add(append(w.Room(out), 1), to)
		if w.Flush(); got != n || w.Failed != 2 {
			t.Errorf("%s: %d came, %d failed", host, got, w.Failed)
		}
	}
}

// However packets are put together on the way, each arrives by itself, whole and in order.
func TestRunsOfPacketsArriveApart(t *testing.T) {
	for _, refuses := range []bool{false, true} {
		_, out, _ := listen(t, "127.0.0.1")
		if refuses { // the kernel cuts no message for a socket without checksums
			_ = out.Control(func(fd uintptr) {
				if err := unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_NO_CHECK, 1); err != nil {
					t.Error(err)
				}
			})
		}
		var receivers [2]*net.UDPConn
		var to [2]netip.AddrPort
		for i := range receivers {
			receivers[i], _, to[i] = listen(t, "127.0.0.1")
		}
		var w Writer
		dice, joined := rand.New(rand.NewPCG(1, 2)), 0
		for range 200 {
			var want [2][][]byte
			who, size := 0, 100
			for i := range 1 + dice.IntN(writes+5) {
				if dice.IntN(12) == 0 {
					who = 1 - who
				}
				if dice.IntN(12) == 0 {
					size = []int{1, 99, 100, 101, 700}[dice.IntN(5)]
				}
				packet := bytes.Repeat([]byte{byte(i)}, size)
				want[who] = append(want[who], packet)
				w.Add(append(w.Room(out), packet...), to[who])
			}
			joined += w.packets - w.n
			w.Flush()
			buf := make([]byte, 1<<16)
			for who, receiver := range receivers {
				_ = receiver.SetReadDeadline(time.Now().Add(time.Minute))
				for _, packet := range want[who] {
					if n, err := receiver.Read(buf); err != nil || !bytes.Equal(buf[:n], packet) {
						t.Fatalf("refuses %v: %d bytes came for %d: %v", refuses, n, len(packet), err)
					}
				}
			}
		}
		if w.Failed != 0 || kernelCuts() && (joined == 0 || w.single != refuses) {
			t.Errorf("refuses %v: %d failed, %d were joined, single %v", refuses, w.Failed, joined, w.single)
		}
	}
}
