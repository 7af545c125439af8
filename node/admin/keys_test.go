package admin

import (
	"bytes"
	"os"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/node/config"
	"outrider/node/home"
	"outrider/node/internal/httpapi/apierr"
	"outrider/offline/deeplink"
	"outrider/offline/roster"
)

func TestCreateNetwork(t *testing.T) {
	h := newHome(t)
	for _, weak := range []string{"", "eleven char"} {
		_, err := Of(h).CreateNetwork(t.Context(), networkName, identity.PresetLean, []byte(weak))
		wantError(t, err, deeplink.ErrWeakPassword, "12 characters")
	}
	_, err := Of(h).CreateNetwork(t.Context(), strings.Repeat("n", identity.MaxNetworkName+1), identity.PresetLean, []byte(adminPassword))
	wantError(t, err, identity.ErrMalformed)
	if h.Network() != nil || h.IsAdmin() {
		t.Fatal("a refused network left something behind")
	}
	root, err := Of(h).CreateNetwork(t.Context(), strings.Repeat("n", identity.MaxNetworkName), identity.PresetOpsec, []byte(adminPassword))
	if err != nil {
		t.Fatal(err)
	}
	keys := readFile(t, h.Path("admin", "keys"))
	_, err = Of(h).CreateNetwork(t.Context(), "other", identity.PresetLean, []byte("another password"))
	wantError(t, err, home.ErrHasNetwork, root.Name())
	if !bytes.Equal(keys, readFile(t, h.Path("admin", "keys"))) {
		t.Error("the second network took the first one's admin keys")
	}
	h.Close()
	again := reopen(t, h.Dir())
	m := again.Network()
	if m == nil || m.ID != root.ID() || !again.IsAdmin() {
		t.Fatal("the network was forgotten")
	}
	chain, err := identity.ParseChain(m.Chain)
	if err != nil {
		t.Fatal(err)
	}
	if err := chain.Verify(root, today()); err != nil {
		t.Errorf("the founder's own certificate: %v", err)
	}
}

func readFile(t *testing.T, path string) []byte {
	t.Helper()
	raw, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return raw
}

func TestInviteUserLimits(t *testing.T) {
	t.Parallel()
	h, _, _ := founded(t)
	before := readState(t, h.Dir())
	good := UserRequest{Name: bobName, AdminPassword: []byte(adminPassword), Addrs: []string{"192.0.2.1:7410"}}
	with := func(change func(*UserRequest)) UserRequest {
		q := good
		change(&q)
		return q
	}
	for _, c := range []struct {
		name  string
		q     UserRequest
		is    error
		words []string
	}{
		{"shorter than a minute", with(func(q *UserRequest) { q.TTL = time.Minute - 1 }), nil, []string{"1 minute", "30 days"}},
		{"negative", with(func(q *UserRequest) { q.TTL = -time.Hour }), nil, []string{"1 minute"}},
		{"longer than a month", with(func(q *UserRequest) { q.TTL = MaxLinkTTL + 1 }), nil, []string{"30 days"}},
		{"no address", with(func(q *UserRequest) { q.Addrs = nil }), ErrLoopback, []string{"--address", "gossip.listen"}},
		{"four addresses", with(func(q *UserRequest) { q.Addrs = []string{"192.0.2.1:1", "192.0.2.2:1", "192.0.2.3:1", "192.0.2.4:1"} }), deeplink.ErrTooLarge, []string{"at most 3"}},
		{"no address at all", with(func(q *UserRequest) { q.Addrs = []string{"nonsense"} }), nil, []string{"host:port"}},
		{"name too long", with(func(q *UserRequest) { q.Name = strings.Repeat("b", roster.MaxName+1) }), nil, []string{"at most 64"}},
		{"wrong admin password", with(func(q *UserRequest) { q.AdminPassword = []byte("wrong") }), apierr.ErrAdminPassword, nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			_, err := Of(h).InviteUser(t.Context(), c.q)
			wantError(t, err, c.is, c.words...)
			if !bytes.Equal(before, readState(t, h.Dir())) {
				t.Error("a refused invitation was published")
			}
		})
	}
	for _, ttl := range []time.Duration{MinLinkTTL, 90 * time.Second, 90 * time.Minute, MaxLinkTTL} {
		before := time.Now()
		l, err := Of(h).InviteUser(t.Context(), with(func(q *UserRequest) { q.TTL = ttl }))
		if err != nil {
			t.Fatalf("%v: %v", ttl, err)
		}
		if l.Expires.Before(before.Add(ttl)) || l.Expires.After(time.Now().Add(ttl+time.Minute)) {
			t.Errorf("a link of %v, made between %v and now, ends %v", ttl, before, l.Expires)
		}
	}
	other := newHome(t)
	_, err := Of(other).InviteUser(t.Context(), good)
	wantError(t, err, home.ErrNoNetwork)
}

// TestInviteLargest: a name that does not fit beside the addresses is left out
// of the link before an address is; the network tells it later.
func TestInviteLargest(t *testing.T) {
	h, _, _ := founded(t)
	addrs := []string{"[2001:db8:ffff:ffff:ffff:ffff:ffff:fff1]:65535", "[2001:db8:ffff:ffff:ffff:ffff:ffff:fff2]:65535", "192.0.2.200:65535"}
	l, err := Of(h).InviteUser(t.Context(), UserRequest{Name: strings.Repeat("n", deeplink.MaxUser), AdminPassword: []byte(adminPassword), Addrs: addrs})
	if err != nil {
		t.Fatal(err)
	}
	j, _, err := deeplink.OpenJoin(t.Context(), deeplink.Link(l.Frame), []byte(l.Password), today())
	if err != nil {
		t.Fatal(err)
	}
	if len(j.Addrs) != 3 || j.User != "" || len(l.Frame) > deeplink.MaxJoin {
		t.Errorf("%d addresses and the name %q in %d bytes", len(j.Addrs), j.User, len(l.Frame))
	}
	if _, err := deeplink.QR(deeplink.Link(l.Frame)); err != nil {
		t.Errorf("the largest link fits no code: %v", err)
	}
}

func TestHostUser(t *testing.T) {
	h, _, link := founded(t)
	before := readState(t, h.Dir())
	q := UserRequest{Name: bobName, AdminPassword: []byte("wrong")}
	_, err := Of(h).HostUser(t.Context(), q, []byte(bobPassword))
	wantError(t, err, apierr.ErrAdminPassword)
	q.AdminPassword = []byte(adminPassword)
	_, err = Of(h).HostUser(t.Context(), q, nil)
	wantError(t, err, deeplink.ErrWeakPassword)
	if users, _ := h.Accounts.Users(); len(users) != 1 || !bytes.Equal(before, readState(t, h.Dir())) {
		t.Fatal("a refused user left something behind")
	}
	_, err = Of(newHome(t)).HostUser(t.Context(), q, []byte(bobPassword))
	wantError(t, err, home.ErrNoNetwork)

	guest := newHome(t)
	if _, _, err := guest.Join(t.Context(), joinRequest(link), today()); err != nil {
		t.Fatal(err)
	}
	_, err = Of(guest).HostUser(t.Context(), q, []byte(bobPassword))
	wantError(t, err, apierr.ErrNotAdmin, "on an admin's node")

	id, err := Of(h).HostUser(t.Context(), q, []byte(bobPassword))
	if err != nil {
		t.Fatal(err)
	}
	sealed, err := h.Accounts.Keystore(id)
	if err != nil {
		t.Fatal(err)
	}
	keys, err := chat.OpenKeys(t.Context(), id, []byte(bobPassword), sealed)
	if err != nil {
		t.Fatal(err)
	}
	root, err := identity.ParseRoot(h.Network().Root)
	if err != nil {
		t.Fatal(err)
	}
	if err := keys.Chain.Verify(root, today()); err != nil {
		t.Errorf("the user's chain: %v", err)
	}
}

// TestHostUserDiskFull: what does not reach the disk is not there, and the
// next try makes it whole.
func TestHostUserDiskFull(t *testing.T) {
	h, _, _ := founded(t)
	if err := os.Symlink("/dev/full", h.Path("state.new")); err != nil {
		t.Fatal(err)
	}
	add := NewUser{Name: carolName, Here: true, AdminPassword: []byte(adminPassword), Password: []byte(bobPassword)}
	_, err := Of(h).AddUser(t.Context(), config.Default(), add, UserRequest{})
	wantError(t, err, chat.ErrFull)
	wantError(t, err, unix.ENOSPC)
	if users, _ := h.Accounts.Users(); len(users) != 1 {
		t.Errorf("%d users are hosted in memory, 1 in the file", len(users))
	}
	if _, err := Of(h).AddUser(t.Context(), config.Default(), add, UserRequest{}); err != nil {
		t.Fatal(err)
	}
	h.Close()
	if users, _ := reopen(t, h.Dir()).Accounts.Users(); len(users) != 2 {
		t.Errorf("%d users after reopening, want 2", len(users))
	}
}

// TestHostUserWeakPassword: nobody is made whose keys a guess would open.
func TestHostUserWeakPassword(t *testing.T) {
	h, _, _ := founded(t)
	before := readState(t, h.Dir())
	_, err := Of(h).AddUser(t.Context(), config.Default(), NewUser{Name: carolName, Here: true, AdminPassword: []byte(adminPassword), Password: []byte("eleven char")}, UserRequest{})
	wantError(t, err, deeplink.ErrWeakPassword, "12 characters")
	if !bytes.Equal(before, readState(t, h.Dir())) {
		t.Error("a refused user changed the node")
	}
}

func TestAddUserAddresses(t *testing.T) {
	h, _, _ := founded(t)
	c := config.Default()
	c.Gossip.Listen = "127.0.0.1:7410"
	add := NewUser{Name: carolName, AdminPassword: []byte(adminPassword)}
	_, err := Of(h).AddUser(t.Context(), c, add, UserRequest{})
	wantError(t, err, ErrLoopback, "--address")
	c.Gossip.Listen = "192.0.2.7:7999"
	u, err := Of(h).AddUser(t.Context(), c, add, UserRequest{})
	if err != nil {
		t.Fatal(err)
	}
	if len(u.Addrs) != 1 || u.Addrs[0] != "192.0.2.7:7999" {
		t.Errorf("addresses in the link: %v", u.Addrs)
	}
	if !strings.HasPrefix(u.PageLink, "https://192.0.2.7:7443/c/#") || !strings.HasPrefix(u.Link, deeplink.Scheme) {
		t.Errorf("links: %s %s", u.PageLink, u.Link)
	}
	c.Page.Listen = []string{"127.0.0.1", "192.0.2.7:8443"}
	add.Name += " the second"
	if u, err = Of(h).AddUser(t.Context(), c, add, UserRequest{}); err != nil || !strings.HasPrefix(u.PageLink, "https://192.0.2.7:8443/c/#") {
		t.Errorf("with another port: %s, %v", u.PageLink, err)
	}
	c.Mesh.Advertise = []string{"198.51.100.1", "198.51.100.2:7000"}
	if got := c.Reachable(); strings.Join(got, " ") != "198.51.100.1:7999 198.51.100.2:7999" {
		t.Errorf("advertised addresses give %v", got)
	}
	add.Roles = []string{"king"}
	_, err = Of(h).AddUser(t.Context(), c, add, UserRequest{})
	wantError(t, err, chat.ErrInvalid, "king", "guest")
}

func TestJoin(t *testing.T) {
	admin, _, link := founded(t)
	h := newHome(t)
	user, name, err := h.Join(t.Context(), joinRequest(link), today())
	if err != nil {
		t.Fatal(err)
	}
	if user != link.User || name != bobName {
		t.Errorf("joined as %v %q", user, name)
	}
	m := h.Network()
	if m == nil || m.ID != admin.Network().ID || m.Root != nil || len(m.Seeds) != 1 {
		t.Fatalf("membership: %+v", m)
	}
	chain, err := identity.ParseChain(m.Chain)
	if err != nil {
		t.Fatal(err)
	}
	root, err := identity.ParseRoot(admin.Network().Root)
	if err != nil {
		t.Fatal(err)
	}
	if err := chain.Verify(root, today()); err != nil || chain.Leaf().Class != identity.ClassNode {
		t.Errorf("the node's chain: %v", err)
	}
	before := readState(t, h.Dir())
	_, _, err = h.Join(t.Context(), joinRequest(link), today())
	wantError(t, err, nil, "on this node already")
	if !bytes.Equal(before, readState(t, h.Dir())) {
		t.Error("the second use changed the node")
	}
	h.Close()
	if users, _ := reopen(t, h.Dir()).Accounts.Users(); len(users) != 1 || users[0] != link.User {
		t.Errorf("users after reopening: %v", users)
	}
}

// TestJoinRefusals: each refusal says what is the matter and leaves the node
// as it was, so that the right link still works.
func TestJoinRefusals(t *testing.T) {
	_, _, link := founded(t)
	good := joinRequest(link)
	flipped := bytes.Clone(link.Frame)
	flipped[len(flipped)/2] ^= 1
	h := newHome(t)
	before := readState(t, h.Dir())
	for _, c := range []struct {
		name  string
		q     home.JoinRequest
		clock identity.Clock
		is    error
	}{
		{"wrong password", home.JoinRequest{Link: good.Link, LinkPassword: []byte("wrong"), Password: good.Password}, today(), deeplink.ErrPassword},
		{"expired", good, fixedClock(link.Expires), deeplink.ErrExpired},
		{"flipped bit", home.JoinRequest{Link: deeplink.Link(flipped), LinkPassword: good.LinkPassword, Password: good.Password}, today(), deeplink.ErrDamaged},
		{"cut", home.JoinRequest{Link: good.Link[:len(good.Link)/2], LinkPassword: good.LinkPassword, Password: good.Password}, today(), deeplink.ErrDamaged},
		{"no link", home.JoinRequest{Link: "https://example.org/", LinkPassword: good.LinkPassword, Password: good.Password}, today(), deeplink.ErrDamaged},
		{"empty", home.JoinRequest{Link: "", LinkPassword: good.LinkPassword, Password: good.Password}, today(), deeplink.ErrDamaged},
		{"too long", home.JoinRequest{Link: deeplink.Scheme + strings.Repeat("A", 1<<20), LinkPassword: good.LinkPassword, Password: good.Password}, today(), deeplink.ErrTooLarge},
		{"no password for the user", home.JoinRequest{Link: good.Link, LinkPassword: good.LinkPassword, Password: nil}, today(), deeplink.ErrWeakPassword},
		{"weak password for the user", home.JoinRequest{Link: good.Link, LinkPassword: good.LinkPassword, Password: []byte("eleven char")}, today(), deeplink.ErrWeakPassword},
	} {
		t.Run(c.name, func(t *testing.T) {
			_, _, err := h.Join(t.Context(), c.q, c.clock)
			wantError(t, err, c.is)
			if h.Network() != nil || !bytes.Equal(before, readState(t, h.Dir())) {
				t.Error("a refused link changed the node")
			}
		})
	}
	if _, _, err := h.Join(t.Context(), good, fixedClock(link.Expires.Add(-time.Second))); err != nil {
		t.Errorf("in its last second: %v", err)
	}
}

func TestJoinForeign(t *testing.T) {
	admin, alice, link := founded(t)
	other := newHome(t)
	if _, err := Of(other).CreateNetwork(t.Context(), "hawk", identity.PresetLean, []byte(adminPassword)); err != nil {
		t.Fatal(err)
	}
	before := readState(t, other.Dir())
	_, _, err := other.Join(t.Context(), home.JoinRequest{Link: joinRequest(link).Link, LinkPassword: []byte("wrong")}, today())
	wantError(t, Sorted(err), apierr.ErrLink)
	_, _, err = other.Join(t.Context(), joinRequest(link), today())
	wantError(t, err, home.ErrHasNetwork, "hawk", networkName, "--dir")
	wantError(t, Sorted(err), apierr.ErrConflict)
	if !bytes.Equal(before, readState(t, other.Dir())) {
		t.Error("a foreign link changed the node")
	}

	// A second user on a node that is in the network already.
	chain := admin.Network().Chain
	if _, _, err := admin.Join(t.Context(), joinRequest(link), today()); err != nil {
		t.Fatal(err)
	}
	if users, _ := admin.Accounts.Users(); len(users) != 2 || users[0] != alice || users[1] != link.User {
		t.Errorf("users: %v", users)
	}
	if !bytes.Equal(chain, admin.Network().Chain) {
		t.Error("the second user's link replaced the node's final certificate by a provisional one")
	}
}

// A link at whose addresses nobody can be reached is not made. Loopback is made
// if it was asked for by name, and never otherwise.
func TestAddUserRefusesUselessAddresses(t *testing.T) {
	h, _, _ := founded(t)
	before := readState(t, h.Dir())
	c := config.Default()
	add := NewUser{Name: carolName, AdminPassword: []byte(adminPassword)}
	for _, a := range []string{"0.0.0.0", "0.0.0.0:7410", "::", "[::]", "[::]:7410", "224.0.0.1", "[ff02::1]:7410", "::ffff:0.0.0.0"} {
		add.Addrs = []string{"192.0.2.1", a}
		_, err := Of(h).AddUser(t.Context(), c, add, UserRequest{})
		wantError(t, err, chat.ErrInvalid, "nobody can be reached at")
	}
	c.Mesh.Advertise, add.Addrs = []string{"127.0.0.1"}, nil
	_, err := Of(h).AddUser(t.Context(), c, add, UserRequest{})
	wantError(t, err, ErrLoopback, "--address")
	if !bytes.Equal(before, readState(t, h.Dir())) {
		t.Error("a refused link changed the node")
	}
	add.Addrs = []string{"127.0.0.71"}
	if u, err := Of(h).AddUser(t.Context(), c, add, UserRequest{}); err != nil || len(u.Addrs) != 1 || u.Addrs[0] != "127.0.0.71:7410" {
		t.Errorf("loopback by name: %v, %v", u.Addrs, err)
	}
}
