package roster

import (
	"testing"

	"outrider/mesh/identity"
)

func TestOnlyWhoMayRevokeEndsSessions(t *testing.T) {
	n := newNetwork(t, "eagle")
	r, anna := n.roster(), n.person("anna")
	n.accept(r, n.objects(anna, "anna")...)
	order := func(by identity.PrivateKey) Object {
		o, err := r.SignOut(uid("anna"), by, epoch)
		return ok(t, o, err)
	}
	inviter := seeded("inviter")
	n.accept(r, Certificate(identity.Chain{n.makeAdmin(inviter, identity.RoleIssue)}))
	n.refuse(r, order(inviter), Forged, identity.ErrRole)
	n.refuse(r, order(seeded("stranger")), Later, ErrLater)
	altered := order(n.admin)
	altered.Body[len(altered.Body)-1] ^= 1
	n.refuse(r, altered, Forged, identity.ErrSignature)
	if marks := r.SignOuts(); len(marks) > 0 {
		t.Fatalf("%v", marks)
	}

	first := order(n.admin)
	n.accept(r, first)
	mark := r.SignOuts()[uid("anna")]
	n.accept(r, order(n.admin)) // in the same second
	n.refuse(r, first, Superseded, ErrSuperseded)
	if marks := r.SignOuts(); mark == 0 || len(marks) != 1 || marks[uid("anna")] == mark {
		t.Errorf("%d, then %v", mark, marks)
	}
}

func FuzzSignOut(f *testing.F) {
	n := newNetwork(f, "eagle")
	o, err := n.roster().SignOut(uid("anna"), n.admin, epoch)
	f.Add(ok(f, o, err).Body)
	f.Fuzz(func(t *testing.T, body []byte) {
		o := object{Kind: KindSignOut, body: body}
		if o.parseSignOut() == nil && len(o.subject) != len(o.holder)+len(o.signer) {
			t.Errorf("subject %x", o.subject)
		}
	})
}
