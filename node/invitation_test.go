package node

import (
	"fmt"
	"testing"
	"time"

	"outrider/field-tests/wait"
	"outrider/mesh/identity"
	"outrider/node/home"
	"outrider/offline/deeplink"
)

type testInvitation struct {
	Link, Password string
	User           string `json:"user_id"`
}

func (r *running) invitationFor(name string, again bool) (v testInvitation) {
	r.t.Helper()
	r.must(r.ask("POST", "/v1/network/users", map[string]any{"name": name, "again": again, "admin_password": adminPassword, "addrs": []string{"127.0.0.1"}}, &v))
	return v
}

// presents expects the refusal with that code, or none.
func (r *running) presents(v testInvitation, name string, newKey bool, code string) {
	r.t.Helper()
	err := r.ask("POST", "/v1/invitations/accept", map[string]any{"link": v.Link, "link_password": v.Password, "name": name, "password": carolPassword, "new_key": newKey}, nil)
	if (err == nil) != (code == "") || !contains(fmt.Sprint(err), code) {
		r.t.Fatalf("got %v, want %q", err, code)
	}
}

func TestInvitationWorksOnce(t *testing.T) {
	h, _, _ := founded(t)
	r := up(t, h, onLoopback(t))
	v := r.invitationFor("dora", false)
	r.presents(testInvitation{Link: v.Link, Password: "other words"}, "", false, "invitation_password")
	r.presents(testInvitation{Link: v.Link[:200], Password: v.Password}, "", false, "link_damaged")
	r.presents(v, "", false, "")
	r.presents(v, "", true, "invitation_used")

	next := r.invitationFor("dora", true)
	r.presents(next, "", false, "new_key")
	r.presents(next, "", true, "")

	cancelled := r.invitationFor("emil", false)
	r.must(r.ask("POST", "/v1/network/revocations", map[string]any{"kind": "user", "who": "emil", "admin_password": adminPassword}, nil))
	r.presents(cancelled, "", false, "invitation_used")

	var team testInvitation
	r.must(r.ask("POST", "/v1/network/teams", map[string]any{"name": "patrol", "uses": 2, "admin_password": adminPassword, "addrs": []string{"127.0.0.1"}}, &team))
	r.presents(team, "", false, "invitation_team")
	r.presents(team, "Patrol-2", false, "")
}

// The link names this network and its user, but another root key certified its admin.
func TestForgedInvitationReplacesNoKeys(t *testing.T) {
	h, alice, _ := founded(t)
	r := up(t, h, onLoopback(t))
	genuine := r.invitationFor(alice.String(), true)
	j, _, err := deeplink.OpenJoin(t.Context(), genuine.Link, []byte(genuine.Password), today())
	r.must(err)
	_, root, err := identity.CreateRoot("eagle", identity.PresetStandard, time.Now())
	r.must(err)
	key, err := identity.NewPrivateKey()
	r.must(err)
	j.Admin, err = root.IssueAdmin(j.Network, identity.Certificate{Key: key.Public(), Roles: j.Admin.Roles, NotBefore: j.Admin.NotBefore, NotAfter: j.Admin.NotAfter})
	r.must(err)
	d := j.Delegate
	j.Delegate, err = identity.Issue(j.Network, key, identity.Certificate{Class: d.Class, Subject: d.Subject, Key: d.Key, Roles: d.Roles, Generation: d.Generation, NotBefore: d.NotBefore, NotAfter: d.NotAfter})
	r.must(err)
	content, err := deeplink.NewJoin(j)
	r.must(err)
	frame, err := deeplink.Seal(t.Context(), content, key, []byte(genuine.Password), home.KeyCost())
	r.must(err)
	forged := testInvitation{Link: deeplink.Link(frame), Password: genuine.Password}
	_, _, err = deeplink.OpenJoin(t.Context(), forged.Link, []byte(forged.Password), today())
	r.must(err) // only the roster can tell

	r.presents(forged, "", true, "invitation_foreign")
	r.login(alice, alicePassword)
	wait.Until(t, "the rate limit", func() bool {
		return contains(fmt.Sprint(r.ask("POST", "/v1/invitations/accept", map[string]any{"link": forged.Link, "link_password": forged.Password, "password": carolPassword}, nil)), "too_many_attempts")
	})
}
