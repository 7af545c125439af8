package gossip

import (
	"net/netip"
	"slices"
	"sync"
	"testing"
	"time"

	"outrider/field-tests/wait"
	"outrider/mesh/cla"
	"outrider/mesh/identity"
)

// Who says goodbye is gone at once, however seldom the profile gossips.
func TestGoodbyes(t *testing.T) {
	var all sync.WaitGroup
	for _, class := range []cla.Class{cla.LAN, cla.WiFi, cla.Radio} {
		for try := range 2 {
			all.Go(func() {
				n, with := 10*int(class)+2*try, func(c *Config) {
					c.Profile = ProfileOf(class)
					c.Profile.ProbeInterval = 24 * time.Hour // no probe gives b up, so only its goodbye removes it
				}
				a := start(t, n, with)
				b := start(t, n+1, func(c *Config) { with(c); c.Seeds = []string{a.Addr()} })
				wait.Until(t, "they meet", func() bool { return a.knows(n+1) && b.knows(n) })
				b.stop(t)
				wait.Until(t, "the goodbye on "+class.String(), func() bool { return !a.knows(n + 1) })
			})
		}
	}
	all.Wait()
}

// A node that crashed comes back elsewhere before anybody has given it up.
func TestLiveMemberMoves(t *testing.T) {
	a := start(t, 1, calmly)
	book := newBook()
	before := start(t, 2, with(calmly, seeds(a), func(c *Config) { c.Book = book }))
	wait.Until(t, "they meet", func() bool { return a.sees(2) && before.sees(1) })
	before.gate.set(id(1), false) // the goodbye gets nowhere
	before.stop(t)
	if !a.knows(2) {
		t.Fatal("given up already")
	}
	after := start(t, 2, with(calmly, seeds(a), func(c *Config) { c.Book, c.MeshPort = book, 7999 }))
	wait.Until(t, "it is taken at its new address", func() bool {
		a.Gossip.mu.Lock()
		defer a.Gossip.mu.Unlock()
		m := a.members[id(2)]
		return m.live && m.at.String() == after.Addr()
	})
	if got := a.Members(); len(got) != 1 || got[0].Addrs[0] != "127.0.0.1:7999" {
		t.Errorf("links are made to %+v", got)
	}
}

// Somebody with an older secret cannot read our gossip, and is told where links
// are taken.
func TestDirections(t *testing.T) {
	older, newer := slices.Repeat([]byte{1}, 32), slices.Repeat([]byte{2}, 32)
	for what, change := range map[string]func(*Config){
		"still opened":     func(c *Config) { c.SecretKeys = [][]byte{newer, older} },
		"opened no longer": func(c *Config) { c.SecretKeys, c.FormerKeys = [][]byte{newer}, [][]byte{older} },
	} {
		a := start(t, 1, with(calmly, change))
		told := make(chan netip.AddrPort, 100)
		start(t, 2, with(calmly, seeds(a), func(c *Config) {
			c.Directed = func(who identity.NodeID, at netip.AddrPort) {
				if who == id(1) {
					told <- at
				}
			}
		}))
		select {
		case at := <-told:
			if at.String() != "127.0.0.1:7001" {
				t.Errorf("%s: directed to %v", what, at)
			}
		case <-time.After(patience):
			t.Errorf("%s: no directions", what)
		}
		if n, _ := a.Foreign(); n > 0 {
			t.Errorf("%s: a member is counted as foreign", what)
		}
	}
	stranger := start(t, 3, with(calmly, func(c *Config) { c.SecretKeys = [][]byte{newer} }))
	start(t, 4, with(calmly, seeds(stranger), func(c *Config) {
		c.Directed = func(identity.NodeID, netip.AddrPort) { t.Error("a stranger is directed") }
	}))
	wait.Until(t, "the stranger is turned away", func() bool { n, _ := stranger.Foreign(); return n > 0 })
}

// What memberlist sends to a member goes where that was heard, and by turns
// elsewhere while it is silent.
func TestRoute(t *testing.T) {
	a := start(t, 1, nil)
	ap := netip.MustParseAddrPort
	private, common, docker := ap("10.2.0.1:7410"), ap("192.168.77.2:7410"), ap("172.17.0.1:7410")
	meta := signed(t, 2, metadata{Epoch: 1, MeshPort: 7411, More: [][]byte{docker.Addr().AsSlice(), common.Addr().AsSlice()}})(private)
	if err := a.vouched(id(2), private, meta); err != nil {
		t.Fatal(err)
	}
	a.Gossip.mu.Lock()
	a.at = docker // ours as well
	a.Gossip.mu.Unlock()
	next := func() netip.AddrPort { return a.route(id(2).String(), private) }
	var before []netip.AddrPort
	for range 6 {
		before = append(before, next())
	}
	if !slices.Contains(before, private) || !slices.Contains(before, common) || slices.Contains(before, docker) {
		t.Errorf("before anything was heard: %v", before)
	}
	a.heard(common)
	if x, y := next(), next(); x != common || y != common {
		t.Errorf("after it was heard at %v: %v, %v", common, x, y)
	}
	a.Gossip.mu.Lock()
	first := a.members[id(2)].meshAddrs()[0]
	a.Gossip.mu.Unlock()
	if first != "192.168.77.2:7411" {
		t.Errorf("links are made to %s", first)
	}
	if got := a.route(id(3).String(), private); got != private {
		t.Errorf("a node we do not know: %v", got)
	}
}
