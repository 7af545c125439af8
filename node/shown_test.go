package node

import (
	"testing"
	"time"

	"outrider/field-tests/wait"
	"outrider/node/api/wire"
)

func TestResponsesUseTheShownTime(t *testing.T) {
	t.Parallel()
	const ahead = 100 * 24 * time.Hour
	h, alice, link := founded(t)
	s := &squad{t: t, alice: alice, cfg: onLoopback(t)}
	var n *Node
	s.admin = upWith(t, h, s.cfg, func(of *Node) { n = of; byBattery(0)(of) })
	r := s.admin
	bob := upWith(t, s.join(joinRequest(link).Link, link.Password), s.settings(), byBattery(0))
	r.awaitLink(bob.home.ID(), true)
	n.member.takDeps().PhoneTime(alice, time.Now().Add(ahead))
	wait.Until(t, "the time of the TAK client", func() bool { return time.Until(n.clock.Shown()) > ahead/2 })

	var (
		code   wire.Code
		nodes  wire.Nodes
		peers  wire.Peers
		status wire.Status
	)
	r.must(r.ask("POST", "/v1/codes", map[string]any{"name": carolName, "admin_password": adminPassword}, &code))
	r.must(r.ask("GET", "/v1/nodes", nil, &nodes))
	r.must(r.ask("GET", "/v1/peers", nil, &peers))
	r.must(r.ask("GET", "/v1/status", nil, &status))
	for name, got := range map[string]time.Time{
		"a code's expiry": code.Expires.Time, "a node's last_seen": nodes.Nodes[0].LastSeen.Time,
		"a peer's last_heard": peers.Peers[0].LastHeard.Time, "a link's since": status.Links[0].Since.Time,
	} {
		if want := n.clock.Shown(); got.Sub(want).Abs() > 48*time.Hour {
			t.Errorf("%s = %v, want about %v", name, got, want)
		}
	}
	down(t, r, bob)
}
