package node

import (
	"testing"
	"time"

	"outrider/node/api/wire"
	"outrider/node/clocks"
	"outrider/node/internal/httpapi/httpd"
)

// restartUnconfirmed restarts the node like a board without NTP, whose clock has stood still.
func (b *botNode) restartUnconfirmed() *clocks.Clock {
	b.must(b.down())
	b.home = reopened(b.t, b.home)
	stopped := func() time.Time { return time.Now().Add(-time.Minute) }
	clock := clocks.New(b.home.Clock(stopped), func() bool { return false }, clocks.Look)
	b.start(func(n *Node) { n.clock = clock })
	return clock
}

func TestOnlyConfirmedDowntimeEndsARememberedBrowser(t *testing.T) {
	t.Parallel()
	b := newBotNode(t)
	b.must(b.ask("POST", "/v1/clock/confirm", wire.ClockConfirmation{Now: time.Now()}, nil))
	early, late := b.rememberedCookie(), b.rememberedCookie()
	b.rememberedCookie() // never returns
	clock := b.restartUnconfirmed()
	right := func() time.Time { return time.Now().AddDate(0, 0, 8) }
	clock.Show(right, true)
	b.phone(early).wants(t, "", "GET /v1/conversations", nil)
	if !clock.Adopt(right()) {
		t.Fatal("the clock refuses the network's time")
	}
	b.phone(early).wants(t, "page_locked", "GET /v1/conversations", nil)
	b.phone(late).wants(t, "page_locked", "GET /v1/conversations", nil)
	var list wire.Credentials
	b.owner().must(t, "GET /v1/credentials", nil, &list)
	for _, c := range list.Credentials {
		if c.Kind == wire.CredentialBrowser {
			t.Errorf("a browser is remembered until %v, want none", c.Expires)
		}
	}
}

func TestTheAdminPageInvitesFromABoardThatIsBehind(t *testing.T) {
	t.Parallel()
	b := newBotNode(t)
	clock := b.restartUnconfirmed()
	right, addrs := time.Now().AddDate(0, 0, 20), []string{"127.0.0.1"}
	page, socket := logInAs(t, b.server, persona{kind: httpd.AdminPage}), logInAs(t, b.server, persona{kind: httpd.Operator})
	page.header.Set("Outrider-Time", right.Format(time.RFC3339))
	socket.header.Set("Outrider-Time", right.Format(time.RFC3339)) // counts only in the admin's session
	clock.Show(func() time.Time { return right }, false)

	dora := wire.NewUser{Name: "dora", AdminPassword: adminPassword, Addrs: addrs}
	socket.wants(t, "wrong_state", "POST /v1/network/users", dora)
	var one wire.AddedUser
	var team wire.TeamLink
	var guests wire.AddedUsers
	page.must(t, "POST /v1/network/users", dora, &one)
	page.must(t, "POST /v1/network/teams", wire.NewTeam{Name: "patrol", Uses: 2, AdminPassword: adminPassword, Addrs: addrs}, &team)
	page.must(t, "POST /v1/network/users/batch", wire.NewUsers{People: []wire.Invitee{{Name: "emil", Guest: true}}, AdminPassword: adminPassword, Addrs: addrs}, &guests)
	guest := guests.Users[0]
	for kind, end := range map[string]wire.Time{"one": one.Expires, "team": team.Expires, "guest": guest.Expires} {
		if left := end.Sub(right).Round(4 * time.Hour); left != 7*24*time.Hour {
			t.Errorf("%s: the link lasts %v by the right time, want a week", kind, left)
		}
	}
	clock.SetByOperator(right)
	b.presents(testInvitation{Link: one.Link, Password: *one.Password}, "", false, "")
	b.presents(testInvitation{Link: guest.Link, Password: *guest.Password}, "", false, "")
}
