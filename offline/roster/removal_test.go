package roster

import (
	"bytes"
	"errors"
	"slices"
	"testing"

	"outrider/mesh/identity"
)

// appoint returns the network as a further admin has it, and that admin's board.
func (n *network) appoint(name string, roles identity.Role) (as *network, board identity.Certificate) {
	n.t.Helper()
	other := *n
	other.admin = seeded(name + " admin")
	issue := func(c identity.Certificate) identity.Certificate {
		c.NotBefore, c.NotAfter = epoch, epoch.AddDate(2, 0, 0)
		c, err := n.key.IssueAdmin(n.root.ID(), c)
		return ok(n.t, c, err)
	}
	other.aCert = issue(identity.Certificate{Key: other.admin.Public(), Roles: roles, Generation: identity.Appointed})
	return &other, issue(identity.Certificate{Key: seeded(name + " board").Public(), Roles: identity.RoleIssue, Generation: identity.BoardGeneration(other.admin.Public(), 1)})
}

func alone(c identity.Certificate) Object { return Certificate(identity.Chain{c}) }

func (n *network) revokes(r *Roster, keys ...identity.PublicKey) Object {
	n.t.Helper()
	o, err := r.Revoke(n.admin, n.clock.Now(), keys...)
	return ok(n.t, o, err)
}

func (n *network) removal(r *Roster, e Estate) Object {
	n.t.Helper()
	list, err := r.Remove(n.key, e, n.clock.Now())
	return ok(n.t, list, err)[0]
}

func (n *network) rule(scope string, sequence uint64, body []byte) identity.SignedConfig {
	n.t.Helper()
	c, err := identity.SignedConfig{Scope: scope, Sequence: sequence, Handout: identity.Pushed, NotBefore: epoch, Body: body}.Sign(n.root.ID(), n.admin)
	return ok(n.t, c, err)
}

// The sender's program is not asked: these are signed with the bare keys.
func TestA06ReceiversHoldAdminsToTheirRoles(t *testing.T) {
	n := newNetwork(t, "eagle")
	for role, may := range map[identity.Role][]string{
		identity.RoleIssue: {"user", "link", "name"}, identity.RoleConfig: {"config"}, 0: nil,
		identity.RoleAdmin: {"user", "link", "name", "config", "revocation", "reader"},
	} {
		r := n.roster()
		b, _ := n.appoint("bo", role)
		n.accept(r, alone(b.aCert))
		id := uid("reader")
		reader := b.issue(b.admin, identity.Certificate{Class: identity.ClassCompliance, Subject: id[:], Key: seeded("reader").Public()})
		for what, o := range map[string]Object{
			"user": Certificate(b.person("cy").chain), "link": Certificate(b.ticket("dee", 1).chain), "name": b.profile(uid("cy"), "cy", 1, b.admin),
			"config": Config(b.rule("convoy", 1, []byte{0xa0})), "revocation": b.revokes(r, seeded("somebody").Public()), "reader": alone(reader),
		} {
			if v := n.give(r, o); (v.Code == Accept) != slices.Contains(may, what) {
				t.Errorf("role %#x, %s: code %d, %v", role, what, v.Code, v.Err)
			}
		}
	}
}

func TestNoAdminPutsAnotherOut(t *testing.T) {
	n := newNetwork(t, "eagle")
	b, board := n.appoint("bo", identity.RoleAdmin)
	keys := []identity.PublicKey{n.aCert.Key, b.aCert.Key, board.Key}
	r := n.roster()
	n.accept(r, n.revokes(r, keys[1:]...), alone(b.aCert)) // heard before their certificates
	n.accept(r, alone(board), b.revokes(r, keys[0]))
	if slices.ContainsFunc(keys, r.KeyRevoked) {
		t.Error("an admin was put out without the root key")
	}
	forged := n.removal(r, r.Estate(b.aCert))
	signed, _, _ := splitBody(forged.Body)
	forged.Body = signBody(n.root.ID(), identity.DomainRemoval, slices.Clone(signed), n.admin)
	n.refuse(r, forged, Forged, identity.ErrSignature)
}

// A thief with the only admin's key has revoked the node that the sheet then makes an admin's.
func TestSheetBringsARevokedBoardBack(t *testing.T) {
	n := newNetwork(t, "eagle")
	_, board := n.appoint("bo", identity.RoleAdmin)
	r := n.roster()
	n.accept(r, n.revokes(r, board.Key))
	if _, err := r.AdmitNode(board.Key.NodeID(), n.node(seeded("bo board"), nil).Marshal()); !errors.Is(err, ErrRevoked) {
		t.Fatalf("before: %v", err)
	}
	hello := identity.Chain{n.issue(seeded("bo board"), identity.Certificate{Class: identity.ClassNode, Key: board.Key}), board}
	if _, err := r.AdmitNode(board.Key.NodeID(), hello.Marshal()); err != nil {
		t.Error(err)
	}
}

func TestRemovalKeepsWhatWasKnownAndNothingElse(t *testing.T) {
	n := newNetwork(t, "eagle")
	b, board := n.appoint("bo", identity.RoleAdmin)
	cy, spy, link := n.person("cy"), n.person("spy"), n.ticket("dee", 1)
	dee, deeNode := n.redeem(link, "dee") // by the link, after the removal
	cyNode, rule := n.node(seeded("cy node"), cy.id[:]), n.rule("convoy", 1, []byte{0xa0})
	at := n.roster()
	honest := append(n.objects(cy, "cy"), alone(b.aCert), alone(board), Certificate(cyNode), Certificate(link.chain), n.profile(dee.id, "dee", 1, n.admin),
		Config(rule), Certificate(spy.chain), n.revokes(at, spy.user.Public()))
	n.accept(at, honest...)
	honest = append(honest, n.removal(at, at.Estate(n.aCert)), Certificate(dee.chain), Certificate(dee.devChain))

	mallory, badRule := n.person("mallory"), n.rule("default", 9, []byte{0xa0})
	thief := []Object{
		Certificate(mallory.chain), Config(badRule), n.profile(uid("nobody"), "nobody", 2, n.admin), alone(n.aCert),
		n.revokes(at, cy.user.Public(), cyNode[0].Key, b.aCert.Key, board.Key),
	}
	for seed := range uint64(20) {
		r := n.roster()
		for _, o := range shuffled(seed, slices.Concat(honest, thief)) { // as after a restart: all is stored
			if err := r.Apply(ok2(t)(r.Seal(o))); err != nil {
				t.Fatal(err)
			}
		}
		var names []string
		for _, u := range r.Users() {
			if len(r.Devices(u.ID)) == 1 {
				names = append(names, u.Name)
			}
		}
		if len(r.Users()) != 2 || !slices.Equal(names, []string{"cy", "dee"}) {
			t.Errorf("seed %d: users %+v", seed, r.Users())
		}
		if got := r.Configs(); len(got) != 1 || r.ConfigFallen(rule) || !r.ConfigFallen(badRule) {
			t.Errorf("seed %d: configs %+v", seed, got)
		}
		for _, hello := range []identity.Chain{cyNode, deeNode} {
			if _, err := r.AdmitNode(hello[0].NodeID(), hello.Marshal()); err != nil {
				t.Errorf("seed %d: an honest node: %v", seed, err)
			}
		}
		late := n.node(seeded("thief's node"), nil)
		if _, err := r.AdmitNode(late[0].NodeID(), late.Marshal()); !errors.Is(err, ErrRevoked) {
			t.Errorf("seed %d: a node that the thief certified: %v", seed, err)
		}
		if admins := r.Admins(); len(admins) != 2 || !admins[0].Removed || admins[1].Removed || admins[1].Boards[0] != board.Key.NodeID() {
			t.Errorf("seed %d: admins %+v", seed, admins)
		}
	}

	// A node that joins later hears of the removal first.
	r := n.roster()
	n.accept(r, honest[len(honest)-3])
	n.accept(r, slices.DeleteFunc(honest, func(o Object) bool { return o.Kind == KindRevocation })...)
	if !r.Revoked(spy.id) || r.Revoked(cy.id) {
		t.Error("who was revoked before the removal is not, or somebody else is")
	}
	for _, o := range thief {
		if o.Kind != KindAdmin {
			n.refuse(r, o, Superseded, ErrRevoked)
		}
	}
}

// A thief's certificate of a high generation must not take the place of the honest one,
// nor stand again by a renewal.
func TestRemovedAdminLeavesNoUserReplaced(t *testing.T) {
	n := newNetwork(t, "eagle")
	b, _ := n.appoint("bo", identity.RoleAdmin)
	cy := n.person("cy")
	at, far := n.roster(), n.roster()
	for _, r := range []*Roster{at, far} {
		n.accept(r, append(n.objects(cy, "cy"), alone(b.aCert))...)
	}
	stolen := b.issue(b.admin, identity.Certificate{Class: identity.ClassUser, Subject: cy.id[:], Key: seeded("thief").Public(), Generation: 99})
	renewer := n.makeAdmin(seeded("founder's board"), identity.RoleIssue)
	n.accept(far, alone(stolen), alone(renewer), Renewal(n.issue(seeded("founder's board"), stolen), renewer, identity.Chain{stolen}))
	if u, _ := far.User(cy.id); u.Generation != 99 {
		t.Fatalf("an admin's word does not count: %+v", u)
	}
	n.accept(far, n.removal(at, at.Estate(b.aCert)))
	if u, _ := far.User(cy.id); u.Key != cy.user.Public() || len(far.Devices(cy.id)) != 1 {
		t.Errorf("after the removal: %+v", u)
	}
}

func TestSecretsOfARemovedAdmin(t *testing.T) {
	n := newNetwork(t, "eagle")
	b, _ := n.appoint("bo", identity.RoleAdmin)
	at, far := n.roster(), n.roster()
	n.accept(at, alone(b.aCert), n.removal(at, at.Estate(n.aCert)))
	for _, g := range []Generation{n.generation(2, 'a', 0), n.generation(2, 'b', 0), n.generation(99, 'c', 0), n.generation(1<<32-1, 'd', 0)} {
		far.AddGeneration(g)
	}
	if got := handOver(t, far, at); len(got) != 1 || got[0].Secret.Generation != 2 || !at.SecretStale() {
		t.Fatalf("%d were taken; stale: %v", len(got), at.SecretStale())
	}
	if next, err := at.NextSecret(0, Object{}); err != nil || next.Generation != 100 {
		t.Errorf("the next is of generation %d, %v", next.Generation, err)
	}
}

func TestAPrekeyUnderARemovedAdminsSecretIsPublishedAgain(t *testing.T) {
	n := newNetwork(t, "eagle")
	b, _ := n.appoint("bo", identity.RoleAdmin)
	cy, r := n.person("cy"), n.roster()
	r.AddGeneration(n.generation(2, 'a', 0))
	prekey := n.prekey(cy.device, 9)
	n.accept(r, append(n.objects(cy, "cy"), alone(b.aCert), prekey)...)
	first := ok2(t)(r.Seal(prekey))
	r.AddGeneration(b.generation(3, 'b', 0))
	again := ok2(t)(r.Seal(prekey))
	if r.Has(again) || !r.HasWithin(again, 1) {
		t.Errorf("one secret later: Has = %t, HasWithin = %t; want false and true", r.Has(again), r.HasWithin(again, 1))
	}
	n.accept(r, n.removal(r, r.Estate(n.aCert)))
	if !r.Has(first) {
		t.Fatal("the removal has dropped the prekey")
	}
	if r.HasWithin(again, 1) {
		t.Error("the prekey still counts after the removal of its secret's admin")
	}
}

// Who has heard one admin and not the other hands the later secret to nobody.
func TestSecretWaitsForAnotherAdminsRevocation(t *testing.T) {
	n := newNetwork(t, "eagle")
	b, _ := n.appoint("bo", identity.RoleAdmin)
	r, out := n.roster(), n.roster()
	r.AddGeneration(n.generation(2, 'a', 1))
	r.AddGeneration(b.generation(3, 'b', 0))
	if got := handOver(t, r, out); len(got) != 0 {
		t.Fatalf("%d secrets went on", len(got))
	}
	n.accept(r, n.revokes(r, seeded("out").Public()))
	if got := handOver(t, r, n.roster()); len(got) != 2 {
		t.Errorf("%d secrets went on after the revocation", len(got))
	}
}

func TestLargeEstateGoesInParts(t *testing.T) {
	n := newNetwork(t, "eagle")
	r, e := n.roster(), Estate{Admin: n.aCert}
	for i := range 5000 {
		e.Items = append(e.Items, Item{Kind: KindUser, mark: mark{byte(i), byte(i >> 8)}}, Item{Kind: KindRevocation, Revoked: identity.KeyID{byte(i), byte(i >> 8)}})
	}
	list, err := r.Remove(n.key, e, epoch)
	n.accept(r, ok(t, list, err)...)
	if len(list) < 2 || len(r.state.kept) != 5000 {
		t.Errorf("%d parts keep %d", len(list), len(r.state.kept))
	}
}

func FuzzRemoval(f *testing.F) {
	n := newNetwork(f, "eagle")
	r := n.roster()
	n.accept(r, Certificate(n.person("cy").chain))
	good := n.removal(r, r.Estate(n.aCert)).Body
	f.Add(good)
	f.Fuzz(func(t *testing.T, body []byte) {
		plain := mustMarshal(objectWire{Kind: KindRemoval, Body: body, Parents: [][]byte{}})
		if r.Judge(sealRaw(r, plain)).Code == Accept && !bytes.Equal(body, good) {
			t.Errorf("accepted without the root key: %x", body)
		}
	})
}
