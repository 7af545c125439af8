package node

import (
	"slices"
	"testing"

	"outrider/field-tests/tier"
	"outrider/field-tests/wait"
	"outrider/node/api/wire"
)

func (r *running) linkCode() string {
	r.t.Helper()
	var c wire.LinkCode
	r.must(r.ask("POST", "/v1/linking/code", nil, &c))
	return c.Code
}

// link redeems a code, and waits for the history.
func (r *running) link(code, password string) error {
	r.t.Helper()
	var s wire.Session
	if err := r.ask("POST", "/v1/linking/redeem", wire.LinkRequest{Code: code, Password: password}, &s); err != nil {
		return err
	}
	r.token = s.Token
	wait.Until(r.t, "the history", func() bool {
		var status wire.LinkStatus
		r.must(r.ask("GET", "/v1/linking", nil, &status))
		return status.Incoming == wire.LinkDone
	})
	return nil
}

func linkingNodes(t *testing.T) (s *squad, a, b *running) {
	s, link := newSquad(t)
	cfg := withBridge(t)
	cfg.Gossip.Seeds = s.settings().Gossip.Seeds
	b = up(t, s.join(joinRequest(link).Link, link.Password), cfg)
	b.awaitCredentials(s.alice, "device")
	s.admin.login(s.alice, alicePassword)
	b.login(link.User, bobPassword)
	return s, s.admin, b
}

func TestALinkedDeviceIsListedAndEnded(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	s, a, b := linkingNodes(t)
	bob := b.token
	b.awaitState(b.send(s.alice, "before").ID, "delivered")
	code := a.linkCode()
	wantCode(t, b.link(code, bobPassword), "bad_password")
	b.must(b.link(code, alicePassword))
	b.await("before")
	wantCode(t, b.link(code, alicePassword), "bad_code")
	b.must(b.link(a.linkCode(), alicePassword)) // makes no third device
	cert := b.takCertificate(s.alice, alicePassword)
	b.wantAdmitted(cert, true)

	endOther := func(r *running, kinds string) {
		t.Helper()
		list := r.awaitCredentials(s.alice, kinds)
		r.must(r.ask("DELETE", "/v1/credentials/"+list[slices.IndexFunc(list, func(c wire.Credential) bool { return c.Linked })].ID, nil, nil))
	}
	endOther(a, "token device device")
	list := b.awaitCredentials(s.alice, "token tak device")
	wantCode(t, b.ask("POST", "/v1/messages", map[string]string{"to": bobName, "text": "lost"}, nil), "revoked")
	wantCode(t, b.ask("POST", "/v1/linking/code", nil, nil), "revoked")
	if b.ask("DELETE", "/v1/credentials/"+list[2].ID, nil, nil) == nil {
		t.Fatal("an ended device ends another")
	}
	b.must(b.ask("DELETE", "/v1/session", nil, nil))
	wait.Until(t, "the TAK client to be refused", func() bool {
		conn, err := b.connected(cert)
		return err != nil || conn.Close() != nil
	})

	// She returns, and this time gives up the old node.
	b.must(b.link(a.linkCode(), alicePassword))
	b.await("before")
	endOther(b, "token device device")
	a.awaitCredentials(s.alice, "token device")
	alice := b.token
	b.token = bob
	b.awaitState(b.send(s.alice, "after").ID, "delivered")
	b.token = alice
	b.await("before", "after")
	a.await("before")
}

func TestLinkCodesEndWithTheirUsersAccess(t *testing.T) {
	t.Parallel()
	s, a, b := linkingNodes(t)
	for _, path := range []string{"/v1/credentials/link", "/v1/credentials", "/v1/session"} {
		code := a.linkCode()
		a.must(a.ask("DELETE", path, nil, nil))
		wantCode(t, b.link(code, alicePassword), "bad_code")
		a.login(s.alice, alicePassword)
	}
	_, err := a.redeem(a.code(carolName).Code, carolPassword, false)
	a.must(err)
	code := a.linkCode()
	s.revoke("user", carolName)
	wantCode(t, b.link(code, carolPassword), "bad_code")
}

func TestAFailedLoginRevealsNoNames(t *testing.T) {
	t.Parallel()
	_, _, b := linkingNodes(t)
	var answers []string
	for _, name := range []string{aliceName, bobName, "nobody"} { // elsewhere, here, nowhere
		err := b.ask("POST", "/v1/session", wire.Login{User: name, Password: alicePassword}, nil)
		wantError(t, err, nil, "another node")
		answers = append(answers, err.Error())
	}
	if len(slices.Compact(answers)) != 1 {
		t.Errorf("%q", answers)
	}
}

func TestRoomsOutliveTheDeviceThatMadeThem(t *testing.T) {
	t.Parallel()
	s, a, b := linkingNodes(t)
	a.awaitState(a.send(templateBob.User, "keys").ID, "delivered")
	a.must(a.ask("POST", "/v1/rooms", map[string]any{"title": "Ops", "members": []string{bobName}}, nil))
	a.must(a.ask("POST", "/v1/rooms", map[string]any{"title": "Alone"}, nil))
	b.must(b.link(a.linkCode(), alicePassword))
	var list struct{ Rooms []wire.Room }
	wait.Until(t, "both rooms", func() bool { return b.ask("GET", "/v1/rooms", nil, &list) == nil && len(list.Rooms) == 2 })
	for _, c := range b.awaitCredentials(s.alice, "token device device") {
		if c.Linked {
			b.must(b.ask("DELETE", "/v1/credentials/"+c.ID, nil, nil))
		}
	}
	b.awaitCredentials(s.alice, "token device")
	var m sentMessage
	ops := list.Rooms[slices.IndexFunc(list.Rooms, func(r wire.Room) bool { return r.Title == "Ops" })]
	b.must(b.ask("POST", "/v1/messages", map[string]string{"in": ops.In, "text": "still here"}, &m))
	b.awaitState(m.ID, "delivered")
}
