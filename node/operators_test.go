package node

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"testing"

	"outrider/field-tests/wait"
	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/home"
	"outrider/node/internal/httpapi/httpd"
	"outrider/offline/deeplink"
)

const operatorsRoute = "POST /v1/network/operators"

// awaitOperates waits until the logged-in user has, or lacks, the screen This node.
func (r *running) awaitOperates(want bool) {
	r.t.Helper()
	wait.Until(r.t, "the right to operate to change", func() bool {
		var p wire.Policy
		r.must(r.do("GET", "/v1/policy", nil, &p))
		offered := p.Switches.Settings["may-operate"].Value == "on"
		return offered == want && (r.do("GET", "/v1/this-node", nil, new(any)) == nil) == want
	})
}

func (r *running) setOperates(name, operates string) {
	r.t.Helper()
	r.mustPost("/v1/network/operators", wire.OperatorChange{Names: []string{name}, Operates: operates, AdminPassword: adminPassword})
}

// rulesOf returns a user's groups and options, except the right to operate.
func rulesOf(t *testing.T, c *apiClient) (groups []string, options map[string]wire.Setting) {
	t.Helper()
	var p wire.Policy
	c.must(t, "GET /v1/policy", nil, &p)
	delete(p.Switches.Settings, "may-operate")
	return p.Groups, p.Switches.Settings
}

func TestAnInvitationGrantsOneNodeUntilAnAdminTakesItBack(t *testing.T) {
	t.Parallel()
	adminHome, alice, link := founded(t)
	ca, cb := onLoopback(t), onLoopback(t)
	cb.Gossip.Seeds = []string{ca.Gossip.Listen}
	joined := newHome(t)
	if _, _, err := joined.Join(t.Context(), joinRequest(link), today()); err != nil {
		t.Fatal(err)
	}
	a, b := up(t, adminHome, ca), up(t, joined, cb)
	a.login(alice, alicePassword)
	b.login(link.User, bobPassword)
	b.awaitOperates(true)
	a.awaitOperates(false)

	// An invitation that is used on a running node grants nothing there, and displaces nobody.
	b.presents(a.invitationFor("carol", false), "", false, "")
	if got := joined.InvitedOperator(); got != link.User {
		t.Errorf("operator after a second invitation = %v, want %v", got, link.User)
	}

	a.mustPost("/v1/nodes/ask", wire.NodesCall{AdminPassword: adminPassword})
	wait.Until(t, "the node to report its operator", func() bool {
		var list wire.Operators
		a.must(a.ask("GET", "/v1/network/operators", nil, &list))
		return len(list.Operators) == 1 && list.Operators[0].Name == bobName && list.Operators[0].Nodes[0].Reported
	})

	restart := func(meanwhile func()) {
		down(t, b)
		meanwhile()
		joined = reopened(t, joined)
		b = up(t, joined, cb)
		b.login(link.User, bobPassword)
	}
	restart(func() { a.setOperates(bobName, wire.OperatesNone) })
	b.awaitOperates(false)
	a.setOperates(bobName, wire.OperatesInvited)
	b.awaitOperates(true)
	a.setOperates(bobName, wire.OperatesNone)
	b.awaitOperates(false)
	restart(func() { down(t, a) })
	b.awaitOperates(false)
	down(t, b)
}

func TestWhichInvitationsGrantOperation(t *testing.T) {
	t.Parallel()
	b := newBotNode(t)
	admin, token := logInAs(t, b.server, persona{kind: httpd.Operator}), b.adminToken("users")
	addrs := []string{"127.0.0.1:9"}
	check := func(what, link, password string, claimed, want bool) {
		t.Helper()
		h := newHome(t)
		_, _, err := h.Join(t.Context(), home.JoinRequest{Link: link, LinkPassword: []byte(password), Password: []byte(bobPassword)}, today())
		b.must(err)
		if got := reopened(t, h).InvitedOperator() != (identity.UserID{}); got != want || claimed != want {
			t.Errorf("%s: the node has an operator: %v, and the response says %v; want %v", what, got, claimed, want)
		}
	}
	for _, c := range []struct {
		by   *apiClient
		q    wire.NewUser
		want bool
	}{
		{admin, wire.NewUser{Name: "plain", AdminPassword: adminPassword}, true},
		{admin, wire.NewUser{Name: "declined", NoOperate: true, AdminPassword: adminPassword}, false},
		{admin, wire.NewUser{Name: "guest", Roles: []string{"guest"}, AdminPassword: adminPassword}, false},
		{token, wire.NewUser{Name: "by token", AdminPassword: "session"}, false},
	} {
		var v wire.AddedUser
		c.q.Addrs = addrs
		c.by.must(t, "POST /v1/network/users", c.q, &v)
		check(c.q.Name, v.Link, *v.Password, v.Operates, c.want)
	}
	for name, want := range map[string]bool{"with": true, "without": false} {
		var batch wire.AddedUsers
		admin.must(t, "POST /v1/network/users/batch", wire.NewUsers{People: []wire.Invitee{{Name: name}}, NoOperate: !want, Addrs: addrs, AdminPassword: adminPassword}, &batch)
		check("a list "+name, batch.Users[0].Link, *batch.Users[0].Password, batch.Users[0].Operates, want)

		var team wire.TeamLink
		admin.must(t, "POST /v1/network/teams", wire.NewTeam{Name: name, Uses: 2, NoOperate: !want, Addrs: addrs, AdminPassword: adminPassword}, &team)
		frame, err := deeplink.DecodeLink(team.Link)
		b.must(err)
		opened, err := deeplink.Open(t.Context(), frame, []byte(team.Password))
		b.must(err)
		seats, err := opened.Seats()
		b.must(err)
		check("a team "+name, deeplink.Link(seats[1].Frame), team.Password, team.Operates, want)
	}
}

func TestNamingAnOperatorChangesNothingElse(t *testing.T) {
	t.Parallel()
	b := newBotNode(t)
	b.setOptions(map[string]string{"lockout-after": "5"})
	b.awaitOption("lockout-after")
	c, admin := b.owner(), logInAs(t, b.server, persona{kind: httpd.Operator})
	groups, options := rulesOf(t, c)

	change := wire.OperatorChange{Names: []string{"Echo"}, Operates: wire.OperatesAny, AdminPassword: "session"}
	b.adminToken("users revoke policies").wants(t, "operator_only", operatorsRoute, change)
	change.AdminPassword = adminPassword
	c.wants(t, "operator_only", operatorsRoute, change)
	admin.wants(t, "not_found", operatorsRoute, wire.OperatorChange{Names: []string{"Echo", "nobody"}, Operates: wire.OperatesAny, AdminPassword: adminPassword})
	admin.wants(t, "bad_request", operatorsRoute, wire.OperatorChange{Names: []string{"Echo"}, Operates: "all", AdminPassword: adminPassword})
	admin.wants(t, "bad_request", "POST /v1/configs", wire.NewConfig{Group: "list-of-node-operators", Push: true, AdminPassword: adminPassword})
	admin.wants(t, "", operatorsRoute, wire.OperatorChange{Names: []string{"Echo"}, Operates: wire.OperatesAny, DryRun: true})
	c.wants(t, "policy", "GET /v1/this-node", nil)

	admin.wants(t, "", operatorsRoute, change)
	wait.Until(t, "the right", func() bool { return errorCode(c.call("GET /v1/this-node", nil)) == "" })
	if gotGroups, gotOptions := rulesOf(t, c); !slices.Equal(gotGroups, groups) || !maps.Equal(gotOptions, options) {
		t.Errorf("got groups %v and options %v, want %v and %v as before", gotGroups, gotOptions, groups, options)
	}
	var issued json.RawMessage
	admin.must(t, "GET /v1/configs", nil, &issued)
	if strings.Contains(string(issued), "operators") {
		t.Errorf("got the issued policies %s, want no operators among them", issued)
	}

	b.setOperates("Echo", wire.OperatesNone)
	wait.Until(t, "the open session to lose the right", func() bool { return errorCode(c.call("GET /v1/this-node", nil)) == "policy" })
}

func TestConvertingTheGroupOfOperators(t *testing.T) {
	t.Parallel()
	b := newBotNode(t)
	admin := logInAs(t, b.server, persona{kind: httpd.Operator})
	issue := func(q wire.NewConfig) {
		t.Helper()
		q.Push, q.AdminPassword = true, adminPassword
		admin.must(t, "POST /v1/configs", q, nil)
	}
	operate := map[string]string{"may-operate": "on"}
	issue(wire.NewConfig{Group: "node-operators", Members: []string{"Echo"}, Settings: operate})
	issue(wire.NewConfig{Group: "leaders", Settings: operate, Rooms: []string{"Orders"}})
	issue(wire.NewConfig{Group: "default", Settings: map[string]string{"lockout-after": "5"}, Rooms: []string{"Yard"}})
	b.awaitOption("lockout-after")
	c := b.owner()
	c.wants(t, "", "GET /v1/this-node", nil)

	admin.wants(t, "wrong_state", operatorsRoute, wire.OperatorChange{Convert: "leaders", DryRun: true})
	admin.wants(t, "wrong_state", operatorsRoute, wire.OperatorChange{Convert: "default", DryRun: true})
	var list wire.Operators
	admin.must(t, "GET /v1/network/operators", nil, &list)
	var preview wire.ChangedOperators
	admin.must(t, operatorsRoute, wire.OperatorChange{Convert: list.Convertible, DryRun: true}, &preview)
	want := []string{
		"Echo may operate every node on which they have an account, as before.",
		"Echo will leave the group node-operators.",
		"For Echo, 5 wrong passwords lock an account.",
		`Echo will join the room "Yard".`,
		"Nodes of release 4 know only the group: they lose these operators until they are updated.",
	}
	if !slices.Equal(preview.Changes, want) {
		t.Errorf("preview = %q, want %q", preview.Changes, want)
	}
	if groups, options := rulesOf(t, c); !slices.Equal(groups, []string{"node-operators"}) || len(options) > 0 {
		t.Errorf("before the conversion: got groups %v and options %v, want only the old group and no option", groups, options)
	}

	admin.must(t, operatorsRoute, wire.OperatorChange{Convert: list.Convertible, AdminPassword: adminPassword}, nil)
	wait.Until(t, "the rules of the group default", func() bool {
		_, options := rulesOf(t, c)
		return options["lockout-after"].Value == "5"
	})
	wait.Until(t, "the right by the list", func() bool { return errorCode(c.call("GET /v1/this-node", nil)) == "" })
	admin.wants(t, "not_found", operatorsRoute, wire.OperatorChange{Convert: list.Convertible, DryRun: true})

	issue(wire.NewConfig{Group: "node-operators", Back: new(uint64)})
	var left wire.IssuedConfig
	admin.must(t, "POST /v1/configs", wire.NewConfig{Group: "node-operators", Remove: []string{"Echo"}, Push: true, DryRun: true}, &left)
	if want := "Echo will still operate any node, until you run outrider node operator reset."; !slices.Contains(left.Sentences, want) {
		t.Errorf("leaving the restored group: preview = %q, want it to have %q", left.Sentences, want)
	}
}

func TestNewKeysForAnOperator(t *testing.T) {
	t.Parallel()
	b := newBotNode(t)
	admin := logInAs(t, b.server, persona{kind: httpd.Operator})
	listed := func() string {
		var list wire.Operators
		admin.must(t, "GET /v1/network/operators", nil, &list)
		at := slices.IndexFunc(list.Operators, func(o wire.Operator) bool { return o.Name == "Echo" })
		if at < 0 {
			return ""
		}
		return list.Operators[at].Operates
	}
	reinvite := func(what string, noOperate, want bool) {
		t.Helper()
		var v wire.AddedUser
		admin.must(t, "POST /v1/network/users", wire.NewUser{Name: "Echo", Again: true, NoOperate: noOperate, Addrs: []string{"127.0.0.1:9"}, AdminPassword: adminPassword}, &v)
		if v.Operates != want {
			t.Errorf("%s: operates = %v, want %v", what, v.Operates, want)
		}
	}
	reinvite("a password reset of a member", true, false)
	b.setOperates("Echo", wire.OperatesAny)
	wait.Until(t, "the right", func() bool { return listed() == wire.OperatesAny })
	reinvite("a password reset of an operator", true, true)

	admin.must(t, "POST /v1/network/revocations", wire.AdminCall{Kind: "user", Who: "Echo", AdminPassword: adminPassword}, nil)
	reinvite("a revoked operator, without the grant", true, false)
	wait.Until(t, "the removal", func() bool { return listed() == wire.OperatesNone })
	reinvite("a removed operator, with the grant", false, false)
}

// A script for release 4 adds people to the group that setup made then.
func TestAddingToTheFormerGroupMakesAnOperator(t *testing.T) {
	t.Parallel()
	b := newBotNode(t)
	c, admin := b.owner(), logInAs(t, b.server, persona{kind: httpd.Operator})
	add := wire.NewConfig{Group: "node-operators", Add: []string{"Echo"}, Push: true, DryRun: true, AdminPassword: adminPassword}
	var preview wire.IssuedConfig
	admin.must(t, "POST /v1/configs", add, &preview)
	if got := preview.Settings["may-operate"]; got != "" {
		t.Errorf("in a network without operators: may-operate = %q, want it unset", got)
	}

	b.setOperates(aliceName, wire.OperatesAny) // as setup does
	add.DryRun = false
	admin.must(t, "POST /v1/configs", add, nil)
	wait.Until(t, "the right", func() bool { return errorCode(c.call("GET /v1/this-node", nil)) == "" })
}
