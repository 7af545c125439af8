package mdns

import (
	"log/slog"
	"net"
	"net/netip"
	"testing"
	"time"
)

const secondAddr = "10.78.0.3"

// holder is a responder that has its name with two addresses, and that the test steps.
func holder(t *testing.T) (r *Responder, p *phone, now time.Time) {
	t.Helper()
	p = newPhone(t)
	run(t, "ip address add "+secondAddr+"/24 dev v0")
	w, err := wire4(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { w.conn.Close() })
	now = time.Now()
	r = &Responder{Name: name, Log: slog.New(slog.DiscardHandler), wires: []*wire{w}, claim: newClaim(name, now)}
	r.look(now)
	_, now = walk(r.claim, now, time.Minute)
	return r, p, now
}

// The kernel tells of a carrier up to a second late, and the name is then probed for again.
func TestN04AnAddressIsTakenBackAmidProbes(t *testing.T) {
	r, p, now := holder(t)
	r.claim.restart(now)
	run(t, "ip address del "+secondAddr+"/24 dev v0")
	r.look(now)
	p.next(t, "that it is gone", answers("gone "+secondAddr))
}

func TestN04OwnWordsWithAGoneAddressAreNoConflict(t *testing.T) {
	r, _, now := holder(t)
	v0, err := net.InterfaceByName("v0")
	if err != nil {
		t.Fatal(err)
	}
	from := netip.MustParseAddr(nodeAddr)
	echo := receivedPacket{announcement(name, []netip.Addr{from, netip.MustParseAddr(secondAddr)}), r.wires[0], v0.Index, netip.AddrPortFrom(from, port)}
	run(t, "ip address del "+secondAddr+"/24 dev v0")
	if r.hear(echo, now); len(r.claim.lost) > 0 {
		t.Fatal("a conflict before the look")
	}
	r.look(now)
	_, now = walk(r.claim, now, time.Second) // should the carrier have come meanwhile
	if r.hear(echo, now); len(r.claim.lost) > 0 {
		t.Fatal("a conflict after the look")
	}
	if r.hear(echo, now.Add(time.Minute)); len(r.claim.lost) == 0 {
		t.Error("who has the address a minute later may use the name too")
	}
}
