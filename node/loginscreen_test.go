package node

import (
	"testing"

	"outrider/field-tests/wait"
	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/internal/httpapi/httpd"
)

func TestTheLoginScreenNamesNoUser(t *testing.T) {
	t.Parallel()
	b := newBotNode(t)
	admin, stranger := logInAs(t, b.server, persona{kind: httpd.Operator}), logInAs(t, b.server, persona{kind: httpd.Anonymous})
	var status wire.Status
	admin.must(t, "GET /v1/status", nil, &status)
	id, err := identity.ParseNodeID(status.Node)
	b.must(err)
	var screen wire.LoginScreen
	stranger.must(t, "GET /v1/login", nil, &screen)
	if screen.Node != id.Short() || screen.Network != status.Network.Name {
		t.Errorf("got node %q of %q, want %q of %q", screen.Node, screen.Network, id.Short(), status.Network.Name)
	}

	admin.must(t, "POST /v1/nodes/name", wire.NodesCall{Node: id.String(), Name: "Truck 2", AdminPassword: adminPassword}, nil)
	wait.Until(t, "the given name", func() bool {
		stranger.must(t, "GET /v1/login", nil, &screen)
		return screen.Node == "Truck 2"
	})
}
