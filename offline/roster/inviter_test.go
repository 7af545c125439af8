package roster

import (
	"slices"
	"testing"

	"outrider/mesh/identity"
)

func TestNodesRefuseAnInvitersNewKeys(t *testing.T) {
	n := newNetwork(t, "eagle")
	ina, board := n.appoint("ina", identity.RoleIssue)
	id := uid("alice")
	linked, _ := ina.redeem(ina.ticket("alice", 2), "impostor")
	certified := func(by identity.PrivateKey, generation uint32) identity.Certificate {
		return n.issue(by, identity.Certificate{Class: identity.ClassUser, Subject: id[:], Key: linked.user.Public(), Generation: generation, NotBefore: epoch.Add(day), NotAfter: today})
	}
	for way, forged := range map[string]Object{
		"a join link":         Certificate(linked.chain),
		"the next generation": Certificate(identity.Chain{certified(ina.admin, 2), ina.aCert}),
		"the same generation": Certificate(identity.Chain{certified(ina.admin, 1), ina.aCert}),
		"a renewal":           Renewal(certified(seeded("ina board"), 2), board, linked.chain[:2]),
	} {
		for when, c := range map[string]struct {
			admitter    *network
			forgedFirst bool
		}{"afterwards": {n, false}, "first": {n, true}, "for the inviter's own user": {ina, false}} {
			r, alice := n.roster(), c.admitter.person("alice")
			n.accept(r, alone(ina.aCert), alone(board))
			if c.forgedFirst {
				n.accept(r, forged)
			}
			n.accept(r, Certificate(alice.chain), Certificate(alice.devChain))
			n.refuse(r, forged, Superseded, nil)
			n.give(r, Certificate(linked.devChain))
			u, _ := r.User(id)
			if ds := r.Devices(id); u.Key != alice.user.Public() || u.Frozen || len(ds) != 1 || ds[0].Key != alice.device.Public() {
				t.Errorf("%s, %s: %+v with %d devices", way, when, u, len(ds))
			}
			if slices.ContainsFunc(r.Places(), func(p Place) bool { return p.Cert.Key == linked.user.Public() }) {
				t.Errorf("%s, %s: a full admin's node would confirm the key", way, when)
			}
			if n.accept(r, n.revoke(r, n.admin, alice.user.Public())); !r.Revoked(id) || len(r.Devices(id)) > 0 {
				t.Errorf("%s, %s: the key counts once the user is revoked", way, when)
			}
			again, _ := n.redeem(n.ticket("alice", 3), "alice again")
			n.accept(r, Certificate(again.chain))
			if u, _ := r.User(id); u.Key != again.user.Public() || r.MayCertify(ina.aCert, again.chain[0]) || !r.MayCertify(n.aCert, again.chain[0]) {
				t.Errorf("%s, %s: with new keys by a full admin: %+v", way, when, u)
			}
		}
	}
}

func TestAnInviterReplacesOnlyAnInvitersUnconfirmedKeys(t *testing.T) {
	n := newNetwork(t, "eagle")
	ina, _ := n.appoint("ina", identity.RoleIssue)
	for by, want := range map[*network]Code{n: Superseded, ina: Accept} {
		r := n.roster()
		first, _ := by.redeem(by.ticket("alice", 1), "alice")
		second, _ := ina.redeem(ina.ticket("alice", 2), "somebody")
		n.accept(r, alone(ina.aCert), Certificate(first.chain))
		if !r.MayCertify(ina.aCert, first.chain[0]) {
			t.Error("the inviter cannot confirm the first key")
		}
		n.refuse(r, Certificate(second.chain), want, nil)
	}
}
