package node

import (
	"testing"
)

func TestOnlyMembersGetASecretByDrive(t *testing.T) {
	t.Parallel()
	s, link := newSquad(t)
	bob, eve := s.join(joinRequest(link).Link, link.Password), s.join(tuple(s.invite("Eve")))
	b, e := up(t, bob, s.settings()), up(t, eve, s.settings())
	s.admin.awaitEnrolment(bobName, 1, 1)
	s.admin.awaitEnrolment("Eve", 1, 1)
	down(t, s.admin, b, e)

	var base, far, thief *Node
	s.cfg = onLoopback(t) // where the others do not look
	s.admin = upWith(t, s.admin.home, s.cfg, in(0, &base))
	b, e = upWith(t, bob, onLoopback(t), in(0, &far)), upWith(t, eve, onLoopback(t), in(0, &thief))
	var file []byte
	tour := func(stops ...*Node) {
		for _, n := range stops {
			var err error
			file, err = n.member.unit.Drives(n.home.Place("drive-keys")).Exchange(file, 1<<20)
			if err != nil {
				t.Fatal(err)
			}
		}
	}
	drive := t.TempDir()
	meetStick(t, base, drive)
	meetStick(t, far, drive)
	tour(thief, far)
	s.revoke("node", eve.ID().String())
	base.member.control.Await(t.Context())
	if got := newestGeneration(bob); got != 1 {
		t.Fatalf("the member's generation before the trip = %d, want 1", got)
	}

	tour(base, thief, far, thief) // the member has the secret before the revocation
	if _, ok := far.member.roster.Node(eve.ID()); !ok {
		t.Fatal("the member does not take the revoked node for a member, so this test proves too little")
	}
	meetStick(t, base, drive)
	meetStick(t, far, drive)
	tour(far, thief)
	if got := newestGeneration(bob); got != 2 {
		t.Errorf("the member's generation = %d, want 2", got)
	}
	if got := newestGeneration(eve); got != 1 {
		t.Errorf("the revoked node's generation = %d, want 1", got)
	}
	down(t, s.admin, b, e)
}
