package node

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"outrider/field-tests/wait"
	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/offline/roster"
)

// awaitPreview waits until a dry run names these users and consequences.
func (s *squad) awaitPreview(q wire.Loss, want string) {
	s.t.Helper()
	q.DryRun = true
	wait.NoError(s.t, "the preview "+want, func() error {
		var out wire.LossReport
		err := s.admin.do("POST", "/v1/admin/lost", q, &out)
		got := out.Names
		for _, c := range out.Consequences {
			got = append(got, c.Code)
		}
		if strings.Join(got, " ") != want {
			return fmt.Errorf("%+v, %v", out, err)
		}
		return nil
	})
}

func (s *squad) lose(q wire.Loss) error {
	q.AdminPassword = adminPassword
	return s.admin.ask("POST", "/v1/admin/lost", q, nil)
}

func TestALostNodeIsPreviewedAndRevokedWithItsUsers(t *testing.T) {
	t.Parallel()
	s, _ := newSquad(t)
	link, password, keeper := s.invite("keeper")
	h := s.join(link, password)
	lost := up(t, h, s.settings())
	s.admin.awaitCredentials(keeper, "device")
	link, password, mora := s.invite("mora")
	var code wire.Code
	lost.must(lost.ask("POST", "/v1/codes", wire.NewCode{Link: link, LinkPassword: password}, &code))
	_, err := lost.redeem(code.Code, carolPassword, false)
	lost.must(err)
	s.admin.must(s.admin.ask("POST", "/v1/configs", map[string]any{
		"group": "default", "push": true, "compliance": "keeper", "rooms": []string{"Command"}, "admin_password": adminPassword,
	}, nil))

	s.awaitPreview(wire.Loss{Node: "keeper"}, "keeper archive rooms user held_back node core phone_cas held unplaced")
	both := wire.Loss{Node: "keeper", Users: []string{"mora"}}
	s.awaitPreview(both, "keeper mora archive rooms user rooms user held_back node core phone_cas held")
	s.awaitPreview(wire.Loss{Users: []string{aliceName}}, aliceName+" own_user rooms user held_back")
	wantCode(t, s.lose(wire.Loss{Node: "keeper", Users: []string{"nobody"}}), "not_found")

	var out wire.LossReport
	both.AdminPassword = adminPassword
	if s.admin.must(s.admin.ask("POST", "/v1/admin/lost", both, &out)); out.Generation != 2 {
		t.Errorf("the network secret is of generation %d: only the last request may rotate it, and once", out.Generation)
	}
	s.admin.awaitLink(h.ID(), false)
	s.admin.awaitCredentials(keeper, "")
	s.admin.awaitCredentials(mora, "")
}

func TestANodeKeepsTheNameOfItsRevokedUser(t *testing.T) {
	t.Parallel()
	s, _ := newSquad(t)
	link, password, delta := s.invite("delta")
	h := s.join(link, password)
	up(t, h, s.settings())
	s.admin.awaitCredentials(delta, "device")
	s.awaitPreview(wire.Loss{Node: "delta"}, "delta user held_back node core phone_cas held")
	s.revoke("user", "delta")
	s.awaitPreview(wire.Loss{Node: "delta"}, "node core phone_cas held")
	s.revoke("node", "delta")
	s.admin.awaitLink(h.ID(), false)
}

// Bob moves to the admin's node with his recovery phrase. His old node stays in the mesh.
func TestNothingIsEncryptedForARevokedDevice(t *testing.T) {
	t.Parallel()
	s, link := newSquad(t)
	a, bob := s.admin, link.User
	old := up(t, s.join(joinRequest(link).Link, link.Password), s.settings())
	device := wire.Loss{Devices: []string{a.awaitCredentials(bob, "device")[0].ID}}
	old.login(bob, bobPassword)
	a.login(s.alice, alicePassword)
	a.awaitState(a.send(bob, "before").ID, "delivered")
	if err := s.lose(device); err == nil || !contains(err.Error(), "last device") {
		t.Fatalf("revoking the only device: %v", err)
	}

	var sheet wire.Sheet
	var moved wire.Session
	old.must(old.ask("POST", "/v1/recovery", wire.Password{Password: bobPassword}, &sheet))
	a.must(a.ask("POST", "/v1/recovery/restore", wire.Restore{Words: sheet.Words, Password: bobPassword}, &moved))
	a.awaitCredentials(bob, "token device device")
	a.must(s.lose(device))
	if left := a.awaitCredentials(bob, "token device")[1]; !left.Current {
		t.Fatalf("the wrong device is left: %+v", left)
	}
	a.awaitState(a.send(bob, "after").ID, "delivered") // to every device that it was encrypted for
	if a.token = moved.Token; !slices.Contains(a.texts(), "after") {
		t.Error("the new device lacks the message")
	}
	old.await("before")
}

func TestThePreviewNamesTheAgreementsOfALostGateway(t *testing.T) {
	t.Parallel()
	h, _, _ := founded(t)
	var n *Node
	upWith(t, h, onLoopback(t), func(of *Node) { n = of })
	l, lost := n.member.losses(), newHome(t).ID().String()
	l.Agreements = func(context.Context) wire.Agreements {
		return wire.Agreements{Agreements: []wire.Agreement{
			{Name: "hawk", Ours: wire.AgreementSide{Border: lost}}, {Name: "kite", Ours: wire.AgreementSide{Border: h.ID().String()}},
		}}
	}
	out, err := l.Revoke(t.Context(), wire.Loss{Node: lost, DryRun: true})
	if text := fmt.Sprint(out.Consequences); err != nil || !contains(text, "hawk") || contains(text, "kite") {
		t.Errorf("%s, %v", text, err)
	}
}

func TestThePreviewNamesTheOnlyGateway(t *testing.T) {
	t.Parallel()
	h, _, _ := founded(t)
	var n *Node
	upWith(t, h, onLoopback(t), func(of *Node) { n = of })
	l, lost := n.member.losses(), newHome(t).ID()
	for want, gateways := range map[string][]identity.NodeID{"only_gateway": {lost}, "gateway": {h.ID(), lost}, "core": {h.ID()}} {
		l.Gateways = func() []identity.NodeID { return gateways }
		out, err := l.Revoke(t.Context(), wire.Loss{Node: lost.String(), DryRun: true})
		if err != nil || out.Consequences[1].Code != want {
			t.Errorf("consequences = %v, %v; want %s in the second place", out.Consequences, err, want)
		}
	}
}

func TestAnExpiredCertificateIsNotSaidToExpireSoon(t *testing.T) {
	t.Parallel()
	r := upWith(t, foundedBefore(t), onLoopback(t), later(roster.NodeLease+100*24*time.Hour))
	r.awaitWarning("node_expired", true)
	r.awaitWarning("node_ends", false)
	r.awaitWarning("user_ends", false)
}
