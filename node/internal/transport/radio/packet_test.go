package radio

import (
	"bytes"
	"context"
	"encoding/hex"
	"log/slog"
	"net"
	"net/netip"
	"testing"
	"time"
)

var testBeacon = beacon{64000, 7411, []uint32{5}, [][4]byte{{192, 0, 2, 9}}, []advert{{6, 7, 1, 100}}, pairPart{2, 8}}

func TestFormat(t *testing.T) {
	h := header{kindBeacon, flagAsks | flagRoot, thin, 2, 3, 4}
	const want = "012101" + "0000000000000002" + "00000003" + "00000004" + "0000fa00" + "1cf3" + "010101" + "00000005" + "c0000209" + "00000006" + "0000000000000007" + "0164" + "0200000008"
	if got := hex.EncodeToString(encode(h, testBeacon.encode())); got != want {
		t.Errorf("got %s", got)
	}
	b, _ := seal(oldKey, addrOf(0), h, nil)
	if got, _, key := open([][]byte{newKey, oldKey}, addrOf(0), b); got != h || !bytes.Equal(key, oldKey) || len(b) != emptySize {
		t.Errorf("%d bytes open as %+v", len(b), got)
	}
	if _, _, key := open([][]byte{oldKey}, addrOf(1), b); key != nil {
		t.Error("opens from another address")
	}
	if _, _, key := open([][]byte{newKey}, addrOf(0), b); key != nil {
		t.Error("opens without its key")
	}
}

type sink struct {
	Socket
	sent [][]byte
}

func (s *sink) Send(b []byte, _ netip.AddrPort) error {
	s.sent = append(s.sent, b)
	return nil
}

// FuzzReceive gives a station any bytes: as a datagram, as an authentic body, and that again.
func FuzzReceive(f *testing.F) {
	for i, body := range [][]byte{testBeacon.encode(), encode(trainRequest{1, 200}), encode(trainPart{1, 3, 0}), {0}, {0, 1, 9}} {
		f.Add(uint8(i+1), uint8(flagAsks), body)
	}
	f.Add(uint8(kindTrainRequest), uint8(flagPing), encode(trainRequest{1, 200}, checkPing{bySubnet, []askedNode{{1, byMulticast, true}}}.encode()))
	f.Fuzz(func(t *testing.T, k, flags uint8, body []byte) {
		out, from := &sink{}, netip.AddrPortFrom(addrOf(1), Port)
		c := Config{Self: 1, Always: true, Keys: func() [][]byte { return [][]byte{newKey} }, Log: slog.New(slog.DiscardHandler)}
		s := newStation(Interface{Addr: netip.PrefixFrom(addrOf(0), 24), MTU: 1500}, out, c, &shared{})
		if kind(k) != kindRoot {
			s.shared.root.Store(&testRoot)
		}
		s.hold = time.Time{}
		s.step()
		s.channel.Contact(2, true)
		s.survey.trains[1] = &train{size: emptySize + len(body)}
		b, _ := seal(newKey, from.Addr(), header{kind(k), flags, thin, 2, 2, 1}, body)
		s.receive(body, from, time.Now())
		s.receive(b, from, time.Now())
		s.step()
		sent := len(out.sent)
		if s.receive(b, from, time.Now()); len(out.sent) != sent {
			t.Error("a replay is answered")
		}
		for _, b := range out.sent {
			if len(b) > maxFrame {
				t.Errorf("a datagram of %d bytes", len(b))
			}
		}
	})
}

func TestNodesOfOneHostShareThePort(t *testing.T) {
	lo, err := net.InterfaceByName("lo")
	if err != nil {
		t.Fatal(err)
	}
	var nodes [2]Socket
	for i := range nodes {
		if nodes[i], err = openUDP(netip.MustParsePrefix("127.0.0.1/8"), lo.Index); err != nil {
			t.Fatal(err)
		}
		defer nodes[i].Close()
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	pass := func(from, to Socket, dst netip.AddrPort) netip.AddrPort {
		text := []byte(time.Now().String()) // another run of this test may use the port too
		if err := from.Send(text, dst); err != nil {
			t.Fatal(err)
		}
		for {
			b, source, _, err := to.Recv(ctx)
			if err != nil {
				t.Fatalf("to %s: %v", dst, err)
			}
			if bytes.Equal(b, text) {
				return source
			}
		}
	}
	for _, all := range []netip.AddrPort{group, netip.MustParseAddrPort("127.255.255.255:7414")} {
		if source := pass(nodes[1], nodes[0], pass(nodes[0], nodes[1], all)); source.Port() != Port {
			t.Errorf("a reply from %s", source)
		}
	}
}
