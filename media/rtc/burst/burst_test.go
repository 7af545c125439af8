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
		receiver, _, to := listen(t, host)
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
			size, a, err := receiver.ReadFromUDPAddrPort(buf)
			if err != nil || a != from || !bytes.Equal(buf[:size], bytes.Repeat([]byte{byte(got)}, got+1)) {
				t.Fatalf("packet %d is %x from %v: %v", got, buf[:size], a, err)
			}
		}
		sender.Close()
		w.Add(append(w.Room(out), 1), to)
		if w.Flush(); got != n || w.Failed != 2 {
			t.Errorf("%s: %d came, %d failed", host, got, w.Failed)
		}
	}
}
