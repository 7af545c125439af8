package node

import (
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"outrider/mesh/identity"
	"outrider/node/admin"
	"outrider/node/chat"
	"outrider/node/clocks"
	"outrider/node/config"
	"outrider/node/internal/httpapi/apierr"
	"outrider/node/rules"
	"outrider/offline/deeplink"
	"outrider/offline/policy"
	"outrider/offline/roster"
)

// TestIssue goes through an admin's verbs on a folder whose node does not
// run: numbers never repeat, links come again, a withdrawal ends them.
func TestIssue(t *testing.T) {
	h, alice, _ := founded(t)
	open := func() (rules.Configs, func() error) {
		t.Helper()
		d, shut, err := OfflineConfigs(h, config.Default(), slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		return d, shut
	}
	d, shut := open()
	no, pw := false, []byte(adminPassword)
	_, err := d.IssueConfig(t.Context(), rules.NewConfig{Group: "convoy", AdminPassword: []byte("not the admin's password")})
	wantError(t, err, apierr.ErrAdminPassword)
	_, err = d.IssueConfig(t.Context(), rules.NewConfig{Group: "convoy", Members: []string{"nobody"}, AdminPassword: pw})
	wantError(t, err, chat.ErrNotFound, "nobody")
	_, err = d.IssueConfig(t.Context(), rules.NewConfig{Group: "../x", AdminPassword: pw})
	wantError(t, err, chat.ErrInvalid, "lowercase letters")
	first, err := d.IssueConfig(t.Context(), rules.NewConfig{Group: "convoy", Members: []string{aliceName}, Files: &no, AdminPassword: pw})
	if err != nil {
		t.Fatal(err)
	}
	if first.Sequence != 1 || first.Password == "" || !first.NeedsPassword || first.Files || !first.Location || len(first.Members) != 1 || first.Members[0].User != alice {
		t.Fatalf("issued %+v", first)
	}
	again, err := d.IssueConfig(t.Context(), rules.NewConfig{Group: "convoy", Again: true})
	if err != nil || again.Link != first.Link || again.Password != "" {
		t.Errorf("again: %+v, %v", again, err)
	}
	out, err := d.ApplyConfig(t.Context(), rules.GivenConfig{Link: first.Link, Password: []byte(first.Password)})
	if err != nil || !out.InForce {
		t.Fatalf("%+v, %v", out, err)
	}
	if err := shut(); err != nil {
		t.Fatal(err)
	}

	d, shut = open()
	defer shut()
	reader := alice.String()
	_, err = d.IssueConfig(t.Context(), rules.NewConfig{Group: "convoy", Open: true, Compliance: &reader, TTL: 25 * time.Hour, AdminPassword: pw})
	wantError(t, err, policy.ErrWindow, "24h")
	second, err := d.IssueConfig(t.Context(), rules.NewConfig{Group: "convoy", Open: true, Compliance: &reader, AdminPassword: pw})
	if err != nil || second.Sequence != 2 || second.NeedsPassword || second.Files || second.Expires.Sub(second.Issued) != 24*time.Hour || second.Compliance != alice || second.ComplianceName != aliceName {
		t.Fatalf("with a reader: %+v, %v", second, err)
	}
	gone, err := d.IssueConfig(t.Context(), rules.NewConfig{Group: "convoy", Withdraw: true, AdminPassword: pw})
	if err != nil || gone.Sequence != 3 || !gone.Pushed || !gone.Withdrawn {
		t.Fatalf("withdrawn: %+v, %v", gone, err)
	}
	if err := shut(); err != nil {
		t.Fatal(err)
	}
	d, shut = open()
	defer shut()
	_, err = d.ApplyConfig(t.Context(), rules.GivenConfig{Link: second.Link})
	wantError(t, err, rules.ErrConfigWithdrawn)
	p, err := d.Policy(t.Context(), identity.UserID{})
	if err != nil || len(p.Configs) != 0 {
		t.Errorf("in force: %+v, %v", p.Configs, err)
	}
	list, err := d.Issued(t.Context())
	if err != nil || len(list) != 3 || slices.ContainsFunc(list, func(c rules.IssuedConfig) bool { return c.Live }) {
		t.Errorf("issued: %+v, %v", list, err)
	}
	fourth, err := d.IssueConfig(t.Context(), rules.NewConfig{Group: "convoy", Open: true, AdminPassword: pw})
	if err != nil || fourth.Sequence != 4 || !fourth.Files {
		t.Errorf("after the withdrawal: %+v, %v", fourth, err)
	}
}

// TestJoinClock: a link that has ended is refused by a clock that was set,
// confirmed or not, and the refusal shows that clock. One below its floor
// cannot tell.
func TestJoinClock(t *testing.T) {
	h, _, _ := founded(t)
	l, err := admin.Of(h).InviteUser(t.Context(), admin.UserRequest{Name: bobName, AdminPassword: []byte(adminPassword), TTL: time.Minute, Addrs: []string{"192.0.2.1:1"}})
	if err != nil {
		t.Fatal(err)
	}
	q := joinRequest(l)
	late := func() time.Time { return l.Expires.Add(time.Hour) }
	clock := clocks.Set{Clock: roster.NewClock(late, time.Time{})}
	_, _, err = newHome(t).Join(t.Context(), q, clock)
	wantError(t, err, deeplink.ErrExpired)
	below := clocks.Set{Clock: roster.NewClock(late, late().Add(time.Hour))}
	if _, _, err := newHome(t).Join(t.Context(), q, below); err != nil {
		t.Errorf("a clock below its floor: %v", err)
	}
}

// TestNothingReadable issues and joins, then looks through both folders for
// every secret and name there was, in the forms that programs leave them in.
// What a node needs to come back alone (its own key, the network secret) is
// found by the same search, which shows that it searches.
func TestNothingReadable(t *testing.T) {
	founder, alice, link := founded(t)
	h := newHome(t)
	if _, _, err := h.Join(t.Context(), joinRequest(link), today()); err != nil {
		t.Fatal(err)
	}
	secret := map[string][]byte{
		"admin password": []byte(adminPassword), "alice's password": []byte(alicePassword), "bob's password": []byte(bobPassword),
		"the link's password": []byte(link.Password), "alice's name": []byte(aliceName), "bob's name": []byte(bobName), "the link": link.Frame[40:],
	}
	a, err := admin.Of(founder).Open(t.Context(), []byte(adminPassword))
	if err != nil {
		t.Fatal(err)
	}
	seed := a.Key.Seed()
	secret["the admin's key"] = seed[:]
	j, _, err := deeplink.OpenJoin(t.Context(), deeplink.Link(link.Frame), []byte(link.Password), today())
	if err != nil {
		t.Fatal(err)
	}
	secret["the delegate's key"], secret["the ticket"] = j.DelegateSeed[:], j.TicketSecret[:]
	addKeys(t, secret, founder, "alice", alice, alicePassword)
	addKeys(t, secret, h, "bob", link.User, bobPassword)
	for _, h := range []*Home{founder, h} {
		for what, n := range secret {
			for _, where := range search(t, h.Dir(), n) {
				t.Errorf("%s is readable in %s", what, where)
			}
		}
		own, network := h.Key().Seed(), h.Network().Newest()
		for what, n := range map[string][]byte{"the node's own key": own[:], "the network secret": network.Secret[:]} {
			if len(search(t, h.Dir(), n)) == 0 {
				t.Errorf("the search does not find %s, which is there", what)
			}
		}
	}
	checkSearch(t)
}

func addKeys(t *testing.T, secret map[string][]byte, h *Home, name string, user identity.UserID, password string) {
	t.Helper()
	sealed, err := h.Accounts.Keystore(user)
	if err != nil {
		t.Fatal(err)
	}
	keys, err := chat.OpenKeys(t.Context(), user, []byte(password), sealed)
	if err != nil {
		t.Fatal(err)
	}
	us, ds := keys.User.Seed(), keys.Device.Seed()
	secret[name+"'s user key"], secret[name+"'s device key"], secret[name+"'s vault key"] = us[:], ds[:], keys.KEK[:]
}

// checkSearch is the positive control: every form must be found.
func checkSearch(t *testing.T) {
	t.Helper()
	needle := []byte("a needle of some length")
	for i, form := range forms(needle) {
		dir := t.TempDir()
		padded := append(append(randomBytes(1000+i), form...), randomBytes(1000)...)
		if err := os.WriteFile(filepath.Join(dir, "hay"), padded, 0o600); err != nil {
			t.Fatal(err)
		}
		if len(search(t, dir, needle)) != 1 {
			t.Errorf("the search does not find form %d, %q", i, form)
		}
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
