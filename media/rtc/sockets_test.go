package rtc

import (
	"log/slog"
	"net/netip"
	"runtime"
	"testing"

	"golang.org/x/sys/unix"
)

func TestLocalOnlyAddressOpensWithoutCapabilities(t *testing.T) {
	runtime.LockOSThread() // never unlocked, so the thread ends with the test
	var none [2]unix.CapUserData
	if err := unix.Capset(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &none[0]); err != nil {
		t.Fatal(err)
	}
	addr := netip.MustParseAddr("127.0.0.1")
	so := &sockets{log: slog.New(slog.DiscardHandler), batch: &batch{}}
	d, err := so.open(site{addr: addr, inner: true})
	if err != nil {
		t.Fatal(err)
	}
	defer d.close()
	ports := tcpMux{addr: d}
	defer ports.RemoveConnByUfrag("client")
	if _, err := ports.GetConnByUfrag("client", false, addr.AsSlice()); (err == nil) != (d.tcp != nil) {
		t.Errorf("TCP is open: %v, but asking for it gives: %v", d.tcp != nil, err)
	}
}
