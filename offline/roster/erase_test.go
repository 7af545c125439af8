package roster

import (
	"testing"

	"outrider/mesh/identity"
)

func (n *network) eraseOrder(r *Roster, node identity.NodeID) (order Object, notice []byte) {
	order, err := r.OrderErase(node, n.admin, n.clock.Now())
	notice, err = identity.Marshal(eraseNotice{Order: ok(n.t, order, err).Body, Admin: identity.Chain{n.aCert}.Marshal()})
	return order, ok(n.t, notice, err)
}

func TestEraseOrders(t *testing.T) {
	n := newNetwork(t, "eagle")
	lost := seeded("lost").Public().NodeID()
	relay, target := n.roster(), n.roster()
	order, _ := n.eraseOrder(relay, lost)
	n.accept(relay, alone(n.aCert), order)
	if got := relay.EraseNotice(lost); got != nil {
		t.Errorf("notice before the revocation = %x, want none", got)
	}
	n.accept(relay, n.revokes(relay, identity.PublicKey(lost)))
	if err := target.CheckEraseNotice(lost, relay.EraseNotice(lost)); err != nil {
		t.Errorf("notice after the revocation: got %v, want nil", err)
	}

	limited, _ := n.appoint("limited", identity.RoleRevoke)
	order, _ = limited.eraseOrder(relay, lost)
	n.accept(relay, alone(limited.aCert))
	n.refuse(relay, order, Forged, identity.ErrRole)

	unknown, _ := n.appoint("unknown", identity.RoleAdmin)
	removed, _ := n.appoint("removed", identity.RoleAdmin)
	peer, peerNode := n.appoint("peer", identity.RoleAdmin)
	n.accept(target, alone(removed.aCert), alone(peer.aCert), alone(peerNode))
	n.accept(target, n.removal(target, Estate{Admin: removed.aCert}))
	forger := *n
	forger.admin = seeded("forger")
	for name, c := range map[string]struct {
		by          *network
		named, self identity.NodeID
		want        bool
	}{
		"an admin appointed since": {unknown, lost, lost, true},
		"another node's order":     {n, lost, seeded("other").Public().NodeID(), false},
		"a limited admin":          {limited, lost, lost, false},
		"a removed admin":          {removed, lost, lost, false},
		"another key":              {&forger, lost, lost, false},
		"another network":          {newNetwork(t, "falcon"), lost, lost, false},
		"another admin's node":     {n, peerNode.Key.NodeID(), peerNode.Key.NodeID(), false},
	} {
		_, notice := c.by.eraseOrder(relay, c.named)
		if err := target.CheckEraseNotice(c.self, notice); (err == nil) != c.want {
			t.Errorf("%s: got %v, want erasing: %v", name, err, c.want)
		}
	}
}

func FuzzEraseNotice(f *testing.F) {
	n, self := newNetwork(f, "eagle"), seeded("self").Public().NodeID()
	limited, _ := n.appoint("limited", identity.RoleRevoke)
	_, notice := limited.eraseOrder(n.roster(), self)
	f.Add(notice)
	r := n.roster()
	f.Fuzz(func(t *testing.T, notice []byte) {
		if r.CheckEraseNotice(self, notice) == nil {
			t.Error("got nil without a full admin's signature, want an error")
		}
	})
}
