package roster

import (
	"testing"
	"time"

	"outrider/mesh/identity"
)

func TestTheLatestSuspensionOfAnyAdminHolds(t *testing.T) {
	n := newNetwork(t, "eagle")
	r, anna, second, inviter := n.roster(), n.person("anna"), seeded("second"), seeded("inviter")
	n.accept(r, n.objects(anna, "anna")...)
	n.accept(r, Certificate(identity.Chain{n.makeAdmin(second, identity.RoleRevoke)}), Certificate(identity.Chain{n.makeAdmin(inviter, identity.RoleIssue)}))
	order := func(by identity.PrivateKey, suspend bool, at time.Time) Object {
		o, err := r.Suspend(anna.id, suspend, by, at)
		return ok(t, o, err)
	}
	want := func(want bool, orders ...Object) {
		t.Helper()
		n.accept(r, orders...)
		if got, _ := r.Suspended(anna.id); got != want {
			t.Fatalf("suspended: %v", got)
		}
	}
	n.refuse(r, order(inviter, true, epoch), Forged, identity.ErrRole)
	want(true, order(n.admin, true, epoch.Add(time.Hour)))
	n.refuse(r, order(anna.device, false, epoch), Forged, identity.ErrRole)
	want(false, order(second, false, epoch)) // by a clock that is behind
	want(true, order(second, true, epoch), order(n.admin, false, epoch))
	want(true, order(second, false, epoch), order(n.admin, true, epoch))
}

func TestOnlyOwnDevicesRecordASignOn(t *testing.T) {
	n := newNetwork(t, "eagle")
	r, anna := n.roster(), n.person("anna")
	n.accept(r, n.objects(anna, "anna")...)
	other, err := r.SignOn(uid("ben"), anna.device, epoch)
	n.refuse(r, ok(t, other, err), Forged, identity.ErrRole)
	own, err := r.SignOn(anna.id, anna.device, epoch)
	n.accept(r, ok(t, own, err))
	if got := r.SignedOn(anna.id); !got.Equal(epoch) {
		t.Errorf("signed on at %v", got)
	}
}

func FuzzAccountStatement(f *testing.F) {
	n := newNetwork(f, "eagle")
	o, err := n.roster().Suspend(uid("anna"), true, n.admin, epoch)
	f.Add(ok(f, o, err).Body)
	f.Fuzz(func(t *testing.T, body []byte) {
		kinds := 0
		for _, kind := range []Kind{KindSignOut, KindSuspension, KindSignOn} {
			if o := (object{Kind: kind, body: body}); o.parseBody() == nil {
				kinds++
			}
		}
		if kinds > 1 {
			t.Error("one signed body reads as two kinds")
		}
	})
}
