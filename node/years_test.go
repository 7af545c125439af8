package node

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"outrider/field-tests/tier"
	"outrider/field-tests/wait"
	"outrider/mesh/identity"
	"outrider/node/admin"
	"outrider/node/clocks"
	"outrider/node/stick"
	"outrider/offline/carry"
)

// in makes a node live so much later than it is, and lets the admin's desk look
// without a pause. It tells which node that is.
func in(d time.Duration, which **Node) func(*Node) {
	return func(n *Node) {
		later(d)(n)
		n.adminInterval = 20 * time.Millisecond
		*which = n
	}
}

// loginAs logs in by name, and has one try.
func (r *running) loginAs(name, password string) {
	r.t.Helper()
	var s struct{ Token string }
	if err := r.do("POST", "/v1/session", map[string]string{"user": name, "password": password}, &s); err != nil {
		r.t.Fatal(err)
	}
	r.token = s.Token
}

// TestNobodyTypesAnything is the path of the README, 80 days and three years on:
// the link was used once, and after the first day no admin password was typed.
// Bob's name is his from the first moment, before his node has met anybody.
func TestNobodyTypesAnything(t *testing.T) {
	t.Parallel()
	s, link := newSquad(t)
	bob := s.join(joinRequest(link).Link, link.Password)
	b := up(t, bob, s.settings())
	s.admin.awaitEnrolment(bobName, 1, 1)
	down(t, s.admin, b)
	for _, days := range []int{80, 3 * 365} {
		later := in(time.Duration(days)*24*time.Hour, new(*Node))
		b = upWith(t, bob, s.settings(), later)
		b.loginAs(bobName, bobPassword)
		s.admin = upWith(t, s.admin.home, s.cfg, later)
		s.admin.loginAs(aliceName, alicePassword)
		s.admin.awaitLink(bob.ID(), true)
		for from, to := range map[*running]identity.UserID{b: s.alice, s.admin: link.User} {
			m := from.send(to, fmt.Sprintf("day %d", days))
			from.awaitState(m.ID, "delivered")
		}
		down(t, s.admin, b)
	}
	if bob.Network() == nil || !s.admin.home.IsAdmin() {
		t.Error("a node has forgotten who it is")
	}
}

// meetStick lets a node and a folder that stands for a stick give each other what
// they have.
func meetStick(t *testing.T, n *Node, dir string) {
	t.Helper()
	terms := n.member.drives.CarryTerms()
	terms.Node = n.home.ID()
	m, err := carry.Open(dir, terms.Network)
	if err != nil {
		t.Fatal(err)
	}
	ours, theirs := socketPair(t)
	served := make(chan error, 1)
	go func() { served <- n.member.drives.Carry(t.Context(), ours, m.ID()) }()
	_, err = stick.Contact(t.Context(), m, terms, theirs, nil, slog.New(slog.DiscardHandler), nil)
	theirs.Close() // if the contact has not done it
	if err := errors.Join(err, <-served, m.Close()); err != nil {
		t.Fatal(err)
	}
}

func socketPair(t *testing.T) (a, b *net.UnixConn) {
	t.Helper()
	fds, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	var ends [2]*net.UnixConn
	for i, fd := range fds {
		f := os.NewFile(uintptr(fd), "")
		c, err := net.FileConn(f)
		if err := errors.Join(err, f.Close()); err != nil {
			t.Fatal(err)
		}
		ends[i] = c.(*net.UnixConn)
	}
	return ends[0], ends[1]
}

// TestRenewalByStick: a node that ended while it was away, and that nobody can
// reach, comes back by what a stick brings.
func TestRenewalByStick(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	s, link := newSquad(t)
	bob := s.join(joinRequest(link).Link, link.Password)
	b := up(t, bob, s.settings())
	s.admin.awaitEnrolment(bobName, 1, 1)
	down(t, s.admin, b)

	s.cfg = onLoopback(t) // where bob's node does not look
	var alices, bobs *Node
	const days = 80 * 24 * time.Hour
	s.admin = upWith(t, s.admin.home, s.cfg, in(days, &alices))
	b = upWith(t, bob, onLoopback(t), in(days, &bobs))
	ends := func() time.Time {
		chain, err := identity.ParseChain(bobs.member.roster.Hello())
		if err != nil {
			t.Fatal(err)
		}
		return chain.Until()
	}
	if was := ends(); !was.Before(time.Now().Add(days)) {
		t.Fatalf("bob's node ends on %v: too late for this test", was)
	}
	stick := t.TempDir()
	wait.NoError(t, "a renewal on the stick", func() error {
		meetStick(t, alices, stick)
		meetStick(t, bobs, stick)
		if until := ends(); until.Before(time.Now().Add(days)) {
			return fmt.Errorf("bob's node still ends on %v", until)
		}
		return nil
	})
	down(t, b)
	b = upWith(t, bob, s.settings(), in(days, &bobs))
	s.admin.awaitLink(bob.ID(), true)
	down(t, s.admin, b)
}

// TestRenewingBoardRevoked: a board with the admin's keys is taken and revoked
// from another one. Whom it had renewed stays, by the admin's own word.
func TestRenewingBoardRevoked(t *testing.T) {
	t.Parallel()
	s, link := newSquad(t)
	bob := s.join(joinRequest(link).Link, link.Password)
	b := up(t, bob, s.settings())
	s.admin.awaitEnrolment(bobName, 1, 1)
	down(t, s.admin, b)
	const days = 80 * 24 * time.Hour
	var bobs *Node
	s.admin = upWith(t, s.admin.home, s.cfg, in(days, new(*Node)))
	b = upWith(t, bob, s.settings(), in(days, &bobs))
	s.admin.awaitLink(bob.ID(), true)
	taken := s.admin.home
	renewed := func(by identity.KeyID, want bool) {
		t.Helper()
		wait.NoError(t, "who vouches for bob", func() error {
			chain, err := identity.ParseChain(bobs.member.roster.Hello())
			if err == nil && (chain.Leaf().Issuer == by) != want {
				err = errors.New("it is " + chain.Leaf().Issuer.String())
			}
			return err
		})
	}
	renewed(taken.Key().Public().ID(), true)

	if err := os.CopyFS(bob.Path("admin"), os.DirFS(taken.Path("admin"))); err != nil {
		t.Fatal(err)
	}
	err := b.do("POST", "/v1/network/revocations", map[string]string{"kind": "node", "who": taken.ID().String(), "admin_password": adminPassword}, &struct{}{})
	if err != nil {
		t.Fatal(err)
	}
	renewed(taken.Key().Public().ID(), false)
	s.admin.awaitLink(bob.ID(), false)
	if u, ok := bobs.member.roster.User(link.User); !ok || u.Ended {
		t.Errorf("bob after the revocation of the board that renewed him: %+v, %v", u, ok)
	}
	if u, ok := bobs.member.roster.User(s.alice); !ok || u.Ended {
		t.Errorf("alice after the revocation of the board that renewed her: %+v, %v", u, ok)
	}
	down(t, s.admin, b)
}

// TestGuest: a guest's link brings a guest in, who ends with it, as does the
// guest's node, and whom nobody renews.
func TestGuest(t *testing.T) {
	t.Parallel()
	h, _, _ := founded(t)
	ask := admin.UserRequest{Name: "guest", AdminPassword: []byte(adminPassword), Guest: true, Addrs: []string{"127.0.0.1:9"}}
	for _, ttl := range []time.Duration{0, 48 * time.Hour, 30 * 24 * time.Hour} {
		ask.TTL = ttl
		link, err := admin.Of(h).InviteUser(t.Context(), ask)
		if err != nil {
			t.Fatal(err)
		}
		guest := newHome(t)
		if _, _, err := guest.Join(t.Context(), joinRequest(link), today()); err != nil {
			t.Fatal(err)
		}
		chain, err := identity.ParseChain(guest.Network().Chain)
		if err != nil {
			t.Fatal(err)
		}
		left := time.Until(chain.Until())
		if !chain.Until().Equal(link.Expires) || left > identity.GuestLease || ttl == 48*time.Hour && left > ttl+time.Minute {
			t.Errorf("with a link of %v, until %v, a guest's node ends %v", ttl, link.Expires, chain.Until())
		}
	}
}

// TestNameOfAnEnded: the name stays theirs, and who asks for it hears why.
func TestNameOfAnEnded(t *testing.T) {
	t.Parallel()
	h, _, link := founded(t)
	bob := newHome(t)
	if _, _, err := bob.Join(t.Context(), joinRequest(link), today()); err != nil {
		t.Fatal(err)
	}
	c := onLoopback(t)
	r := up(t, h, c)
	with := onLoopback(t)
	with.Gossip.Seeds = []string{c.Gossip.Listen}
	b := up(t, bob, with)
	r.awaitEnrolment(bobName, 1, 1)
	down(t, r, b)
	r = upWith(t, h, c, func(n *Node) {
		in(80*24*time.Hour, new(*Node))(n)
		n.clock = clocks.New(n.clock.Clock, func() bool { return false }, clocks.Look) // so it does not renew at once
	})
	err := r.do("POST", "/v1/network/users", map[string]any{"name": bobName, "admin_password": adminPassword, "addrs": []string{"127.0.0.1:9"}}, &struct{}{})
	wantError(t, err, nil, "409", "is in the network")
	r.awaitWarning("members_end", true)
	r.loginAs(aliceName, alicePassword)
	m := r.send(link.User, "for whom it waits")
	r.awaitState(m.ID, "waiting-for-keys")
	down(t, r)
}

// foundedBefore is a network as an earlier version founded it: with nothing signed ahead.
func foundedBefore(t *testing.T) *Home {
	t.Helper()
	h, _, _ := founded(t)
	for _, name := range []string{"ahead", "ahead.copy"} {
		if err := os.Remove(h.Path("admin", name)); err != nil {
			t.Fatal(err)
		}
	}
	return h
}

// TestNetworkFromBefore: what an earlier version founded renews itself once the
// admin password was typed, for whatever.
func TestNetworkFromBefore(t *testing.T) {
	t.Parallel()
	r := upWith(t, foundedBefore(t), onLoopback(t), in(0, new(*Node)))
	r.awaitWarning("renewal_off", true)
	body := map[string]any{"name": "charlie", "admin_password": adminPassword, "addrs": []string{"127.0.0.1:9"}}
	if err := r.do("POST", "/v1/network/users", body, &struct{}{}); err != nil {
		t.Fatal(err)
	}
	r.awaitWarning("renewal_off", false)
	down(t, r)
}
