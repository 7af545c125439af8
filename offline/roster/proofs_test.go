package roster

import (
	"testing"

	"outrider/mesh/identity"
)

func TestProofsRevokeWhatTheRosterRevokes(t *testing.T) {
	n := newNetwork(t, "eagle")
	thief, _ := n.appoint("bo", identity.RoleAdmin)
	other, adminNode := n.appoint("cy", identity.RoleAdmin)
	keys := [...]identity.PublicKey{seeded("lost").Public(), seeded("honest").Public(), adminNode.Key}
	r, outside := n.roster(), NewRevocations(n.root.ID(), n.root.Key())
	check := func(when string, want [len(keys)]bool) {
		t.Helper()
		for _, proof := range r.Proofs() {
			if err := outside.Add(proof); err != nil {
				t.Fatalf("%s: %v", when, err)
			}
		}
		for i, key := range keys {
			if got := outside.Revoked(key); got != want[i] {
				t.Errorf("%s: key %d is revoked: %t, want %t", when, i, got, want[i])
			}
		}
	}
	n.accept(r, alone(thief.aCert), alone(other.aCert), alone(adminNode), n.revokes(r, keys[0]))
	check("after a revocation", [...]bool{true, false, false})
	estate := r.Estate(thief.aCert)
	n.accept(r, thief.revokes(r, keys[1:]...))
	check("after the theft of an admin key", [...]bool{true, true, false})
	n.accept(r, n.removal(r, estate))
	check("after that admin's removal", [...]bool{true, false, false})
}

func FuzzProof(f *testing.F) {
	n := newNetwork(f, "eagle")
	r, victim := n.roster(), seeded("victim").Public()
	inviter, _ := n.appoint("bo", identity.RoleIssue)
	n.accept(r, alone(inviter.aCert))
	foreign, _ := newNetwork(f, "hawk").appoint("cy", identity.RoleAdmin)
	forged := n.revokes(r, victim)
	clear(forged.Body[len(forged.Body)-identity.SignatureSize:])
	removals, err := r.Remove(foreign.key, Estate{Admin: n.aCert}, epoch, victim)
	for _, o := range append(ok(f, removals, err), forged, inviter.revokes(r, victim), foreign.revokes(r, victim)) {
		f.Add(ok2(f)(alone(foreign.aCert).encode()), ok2(f)(o.encode()))
	}
	f.Fuzz(func(t *testing.T, first, second []byte) {
		outside := NewRevocations(n.root.ID(), n.root.Key())
		for _, proof := range append(r.Proofs(), first, second) {
			_ = outside.Add(proof)
		}
		if outside.Revoked(victim) {
			t.Error("a key is revoked, want that only by an admin with the role")
		}
	})
}
