package datagram

import (
	"encoding/binary"
	"net"
	"net/netip"
	"testing"
	"time"

	"outrider/mesh/cla"
)

type sideAt struct{ addr string }

func (s sideAt) Info() cla.Info { return cla.Info{Addr: s.addr} }

func TestLanesOverUDP(t *testing.T) {
	other, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	taken := other.LocalAddr().(*net.UDPAddr).AddrPort()
	lanes, heard := UDP([]netip.AddrPort{taken}), make(chan string, 4)
	if _, err := lanes.Open(sideAt{addr: "mem:abc"}, nil); err == nil {
		t.Error("a lane to a link without an address")
	}
	lane, err := lanes.Open(sideAt{addr: taken.String()}, func(p []byte) bool { heard <- string(p); return true })
	if err != nil {
		t.Fatal(err)
	}
	port, index := lane.Here()
	here := netip.AddrPortFrom(taken.Addr(), port)
	lane.There(taken.Port(), 0x6162)
	lane.Send([]byte("out"))
	buf := make([]byte, 100)
	_ = other.SetReadDeadline(time.Now().Add(time.Minute))
	if n, from, err := other.ReadFromUDPAddrPort(buf); err != nil || string(buf[:n]) != "about" || from != here {
		t.Fatalf("%q from %v, %v", buf[:n], from, err)
	}
	for _, p := range [][]byte{{1}, append(binary.BigEndian.AppendUint16(nil, index+1), "astray"...), append(binary.BigEndian.AppendUint16(nil, index), "in"...)} {
		_, _ = other.WriteToUDPAddrPort(p, here)
	}
	if got := <-heard; got != "in" {
		t.Errorf("heard %q", got)
	}
	if lane.Close(); len(lanes.(*udp).sockets) != 0 {
		t.Error("the port stays open")
	}
}
