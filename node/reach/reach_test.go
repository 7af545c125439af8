package reach

import (
	"context"
	"encoding/binary"
	"errors"
	"log/slog"
	"net/netip"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"outrider/mesh/announce"
	"outrider/mesh/gossip"
	"outrider/mesh/identity"
	"outrider/node/config"
)

func node(n byte) identity.NodeID { return identity.NodeID{n, 1} }

func madeUpNode(i int) (id identity.NodeID) {
	id[0] = 0xee
	binary.BigEndian.PutUint32(id[28:], uint32(i))
	return id
}

// members is gossip that knows these, and what it was told.
type members struct {
	all     []gossip.Neighbour
	sighted []netip.AddrPort
}

func (m *members) Members() []gossip.Neighbour                 { return slices.Clone(m.all) }
func (m *members) Around() int                                 { return len(m.all) }
func (m *members) Sees(id identity.NodeID) bool                { return len(addrs(m.all, id)) > 0 }
func (m *members) Sighted(_ identity.NodeID, a netip.AddrPort) { m.sighted = append(m.sighted, a) }

func addrs(all []gossip.Neighbour, id identity.NodeID) []string {
	for _, nb := range all {
		if nb.ID == id {
			return nb.Addrs
		}
	}
	return nil
}

func TestNear(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, ap := NewNear(), netip.MustParseAddrPort
		n.Found(node(1), ap("192.0.2.1:7411"))
		if got := addrs(n.Members(), node(1)); !slices.Equal(got, []string{"192.0.2.1:7411"}) {
			t.Errorf("before there is gossip: %v", got)
		}
		select {
		case <-n.News():
		default:
			t.Error("nobody is told")
		}
		g := &members{all: []gossip.Neighbour{{ID: node(2), Addrs: []string{"10.0.0.2:7411", "192.0.2.2:7411"}}}}
		n.Follow(g)
		n.announced(announce.Found{Node: node(2), Mesh: ap("192.0.2.2:7411"), Gossip: ap("192.0.2.2:7410")})
		if got := addrs(n.Members(), node(2)); !slices.Equal(got, []string{"192.0.2.2:7411", "10.0.0.2:7411"}) {
			t.Errorf("where it was found does not come first: %v", got)
		}
		if len(g.sighted) != 1 || g.sighted[0] != ap("192.0.2.2:7410") {
			t.Errorf("gossip was told %v", g.sighted)
		}
		if n.memberCount() != 1 || !n.member(node(2)) || n.member(node(1)) {
			t.Error("who was only found counts as a neighbour")
		}
		time.Sleep(foundTime)
		if got := n.Members(); len(got) != 1 || got[0].ID != node(2) {
			t.Errorf("later: %v", got)
		}
		for i := range maxFound + 5 {
			time.Sleep(time.Millisecond)
			n.Found(node(byte(10+i)), ap("192.0.2.9:7411"))
		}
		if addrs(n.Members(), node(10)) != nil || addrs(n.Members(), node(byte(14+maxFound))) == nil || len(n.found) != maxFound {
			t.Errorf("%d are kept", len(n.found))
		}
	})
}

// Only nodes of our own network are taken from the addresses of a link, and
// nobody asks while there is contact.
func TestAsker(t *testing.T) {
	root, _, err := identity.CreateRoot("eagle", identity.PresetStandard, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	other, _, err := identity.CreateRoot("hawk", identity.PresetStandard, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		var asked []string
		var alone atomic.Bool
		alone.Store(true)
		near := NewNear()
		ctx, cancel := context.WithCancel(t.Context())
		a := Asker{
			Network: root.ID(), Seeds: []string{"192.0.2.1:7410", "192.0.2.2:7410", "192.0.2.3:7410", "192.0.2.4:9000", "[fd00::5]:7410"}, Pause: time.Second,
			Alone: alone.Load, Near: near, Log: slog.New(slog.DiscardHandler),
			Ask: func(_ context.Context, addr string) (identity.NodeID, []byte, error) {
				asked = append(asked, addr)
				switch addr {
				case "192.0.2.1:7411":
					return node(1), other.Raw(), nil
				case "192.0.2.2:7411":
					return node(2), root.Raw(), nil
				case "192.0.2.3:7411":
					return node(3), []byte("rubbish"), nil
				}
				return identity.NodeID{}, nil, errors.New("nobody there")
			},
		}
		done := make(chan error)
		go func() { done <- a.Run(ctx) }()
		time.Sleep(a.Pause + 1)
		synctest.Wait()
		if want := []string{"192.0.2.1:7411", "192.0.2.2:7411", "192.0.2.3:7411", "[fd00::5]:7411"}; !slices.Equal(asked, want) {
			t.Errorf("asked %v", asked)
		}
		if got := near.Members(); len(got) != 1 || got[0].ID != node(2) {
			t.Errorf("found %v", got)
		}
		alone.Store(false)
		asked = nil
		time.Sleep(5 * a.Pause)
		synctest.Wait()
		if len(asked) > 0 {
			t.Errorf("asked %v while there was contact", asked)
		}
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}

func TestListening(t *testing.T) {
	ip := netip.MustParseAddr
	c := config.Default()
	for _, x := range []struct {
		listen []string
		ip     string
		want   bool
	}{
		{[]string{"0.0.0.0"}, "192.0.2.1", true}, {[]string{"0.0.0.0"}, "fe80::1", false}, {[]string{"0.0.0.0", "[::]"}, "fe80::1", true},
		{[]string{"192.0.2.1"}, "192.0.2.1", true}, {[]string{"192.0.2.1"}, "192.0.2.2", false},
		{[]string{"192.0.2.1:7411", "192.0.2.2:9000"}, "192.0.2.2", false}, // on another port than is announced
	} {
		c.Mesh.Listen = x.listen
		if got := listensOn(announcedListeners(c), ip(x.ip)); got != x.want {
			t.Errorf("%v, %s: %v", x.listen, x.ip, got)
		}
	}
	c.Mesh.Listen = []string{"127.0.0.1"}
	if run := Announce(c, node(1), NewNear(), slog.New(slog.DiscardHandler)); run(t.Context()) != nil {
		t.Error("a node that only this machine reaches announces itself")
	}
}
