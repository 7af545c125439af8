package roster

import (
	"testing"
	"time"
)

func TestRelease1Ending(t *testing.T) {
	n := newNetwork(t, "eagle")
	r, p := n.roster(), n.person("alice")
	n.accept(r, n.objects(p, "alice")...)
	n.accept(r, Certificate(n.node(seeded("alice's node"), p.id[:])))
	if got := r.Ending(epoch.AddDate(2, 0, 0)); len(got) != 2 {
		t.Errorf("%d certificates expire within two years, want the user's and the node's", len(got))
	}
	if got := r.Ending(epoch.Add(time.Hour)); len(got) != 0 {
		t.Errorf("%d certificates expire within an hour", len(got))
	}
}
