package burst

import (
	"bytes"
	"net"
	"net/netip"
	"syscall"
	"testing"
	"time"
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
		if _, err := sender.WriteToUDPAddrPort(make([]byte, MaxPacket+1), to); err != nil {
			t.Fatal(err)
		}
		var w Writer
		const n = writes + reads + 3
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
		Read(in, func(b []byte, a netip.AddrPort, _ time.Time) {
			if a != from || !bytes.Equal(b, bytes.Repeat([]byte{byte(got)}, got+1)) {
				t.Errorf("packet %d is %x from %v", got, b, a)
			}
			if got++; got == n {
				go receiver.Close()
			}
		})
		sender.Close()
		w.Add(append(w.Room(out), 1), to)
		if w.Flush(); got != n || w.Failed != 2 {
			t.Errorf("%s: %d came, %d failed", host, got, w.Failed)
		}
	}
}

func TestTimeOfArrivalIsNotThatOfReading(t *testing.T) {
	sender, _, _ := listen(t, "127.0.0.1")
	receiver, in, to := listen(t, "127.0.0.1")
	var sent time.Time
	send := func() {
		_, _ = sender.WriteToUDPAddrPort([]byte{1}, to)
		sent = time.Now()
	}
	send()
	early := false
	_ = receiver.SetReadDeadline(time.Now().Add(time.Minute))
	Read(in, func(_ []byte, _ netip.AddrPort, came time.Time) { // the kernel takes a moment to begin with its stamps
		if early = came.Before(sent); early {
			go receiver.Close()
		} else {
			send()
		}
	})
	if !early {
		t.Error("no packet came before it was read")
	}
}
