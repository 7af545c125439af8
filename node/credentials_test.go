package node

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"outrider/field-tests/tier"
	"outrider/field-tests/wait"
	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/store/keep"
)

// takCertificate enrols a TAK client.
func (r *running) takCertificate(user identity.UserID, password string) tls.Certificate {
	r.t.Helper()
	code, pkg := r.post("/v1/atak/clients", fmt.Sprintf(`{"name":%q,"password":%q,"host":"127.0.0.1"}`, user, password))
	if code != http.StatusCreated {
		r.t.Fatalf("%d %s", code, pkg)
	}
	return certificateIn(r.t, pkg)
}

func (r *running) wantAdmitted(cert tls.Certificate, want bool) {
	r.t.Helper()
	conn, err := r.connected(cert)
	if err == nil {
		conn.Close()
	}
	if (err == nil) != want {
		r.t.Fatalf("a TAK client should be admitted: %v; got %v", want, err)
	}
}

// awaitCredentials waits until a user's list has exactly these kinds.
func (r *running) awaitCredentials(user identity.UserID, want string) (list []wire.Credential) {
	r.t.Helper()
	wait.NoError(r.t, "the credentials "+want, func() error {
		var out wire.Credentials
		err := r.do("GET", "/v1/accounts/"+user.String()+"/credentials", nil, &out)
		var kinds []string
		for _, c := range out.Credentials {
			kinds = append(kinds, c.Kind)
		}
		if list = out.Credentials; strings.Join(kinds, " ") != want {
			return fmt.Errorf("%v, %v", kinds, err)
		}
		return nil
	})
	return list
}

func TestEachCredentialEndsAndSignOutEndsAll(t *testing.T) {
	t.Parallel()
	h, alice, _ := founded(t)
	cfg := withBridge(t)
	cfg.ATAK.ListenEnroll = freeAddr(t)
	r := up(t, h, cfg)
	r.awaitCredentials(alice, "device")
	_, err := r.redeem(r.code(carolName).Code, carolPassword, false)
	r.must(err)
	carols := r.token

	for _, all := range []bool{false, true} {
		r.login(alice, alicePassword)
		own := r.token
		cert, code := r.takCertificate(alice, alicePassword), r.code(aliceName).Code
		var invited wire.TAKInvitation
		r.must(r.ask("POST", "/v1/atak/devices/invite", wire.NewTAKClient{Password: alicePassword, Host: "127.0.0.1"}, &invited))
		r.must(r.ask("POST", "/v1/recovery", wire.Password{Password: alicePassword}, nil))
		r.wantAdmitted(cert, true)
		list := r.awaitCredentials(alice, "token tak_enrolment tak setup_code recovery device")

		r.token = carols
		for _, c := range list {
			wantCode(t, r.ask("DELETE", "/v1/credentials/"+c.ID, nil, nil), "not_found")
		}
		if r.token = own; all {
			r.must(r.ask("DELETE", "/v1/credentials", nil, nil))
			r.awaitCredentials(alice, "recovery device")
		} else {
			if err := r.ask("DELETE", "/v1/credentials/"+list[5].ID, nil, nil); err == nil || !contains(err.Error(), "revoke device") {
				t.Errorf("a user ends a device: %v", err)
			}
			for _, c := range slices.Backward(list[:5]) {
				r.must(r.ask("DELETE", "/v1/credentials/"+c.ID, nil, nil))
			}
			r.awaitCredentials(alice, "device")
		}
		wantCode(t, r.ask("GET", "/v1/credentials", nil, nil), "no_session")
		if _, err := r.redeem(code, carolPassword, true); err == nil {
			t.Fatal("the setup code works")
		}
		if status := enrolWith(t, invited); status != http.StatusUnauthorized {
			t.Errorf("the one-time password gets status %d", status)
		}
		r.login(alice, alicePassword)
		r.wantAdmitted(cert, false)
		r.must(r.ask("DELETE", "/v1/session", nil, nil))
	}
	r.token = carols
	r.must(r.ask("GET", "/v1/credentials", nil, nil))
}

// enrolWith asks for a certificate as a TAK client does.
func enrolWith(t *testing.T, inv wire.TAKInvitation) int {
	t.Helper()
	key, _ := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	csr, _ := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{}, key)
	url := fmt.Sprintf("https://user:%s@127.0.0.1:%d/Marti/api/tls/signClient/v2", inv.Token, inv.Port)
	status, _ := takRequest(t, nil, "POST", url, base64.StdEncoding.EncodeToString(csr))
	return status
}

func TestAnAdminsSignOutEndsTAKCertificatesOnce(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	s, link := newSquad(t)
	h, bob, cfg := s.join(joinRequest(link).Link, link.Password), link.User, withBridge(t)
	cfg.Gossip.Seeds = s.settings().Gossip.Seeds
	b := up(t, h, cfg)
	restart := func(bridge bool, meanwhile func()) {
		b.must(b.down())
		meanwhile()
		h, cfg.ATAK.Enabled = reopened(t, h), bridge
		b = up(t, h, cfg)
	}
	signOut := func() {
		s.admin.must(s.admin.ask("POST", "/v1/admin/signout", wire.AdminAct{Who: bob.String(), AdminPassword: adminPassword}, nil))
	}
	s.admin.awaitCredentials(bob, "device")
	lost := b.takCertificate(bob, bobPassword)
	b.wantAdmitted(lost, true)
	b.login(bob, bobPassword)
	signOut()
	b.awaitCredentials(bob, "device")
	b.login(bob, bobPassword)
	b.wantAdmitted(lost, false)

	next := b.takCertificate(bob, bobPassword)
	restart(true, func() {})
	b.wantAdmitted(next, true)

	// The node is off at the time, and returns without its bridge.
	restart(false, signOut)
	b.awaitCredentials(bob, "device")
	restart(true, func() {})
	b.wantAdmitted(next, false)

	// As after a power cut between storing the order and applying it.
	last := b.takCertificate(bob, bobPassword)
	restart(true, func() { b.must(keep.Remove(h.Path("signouts"))) })
	b.wantAdmitted(last, false)
}
