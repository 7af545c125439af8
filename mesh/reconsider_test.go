package mesh_test

import (
	"testing"
	"time"

	"outrider/mesh"
	"outrider/mesh/cla"
)

func TestRefusedControlObjectIsReconsidered(t *testing.T) {
	r := newRig(t)
	a, b, c := r.node(1, nil), r.node(2, nil), r.node(3, nil)
	code := mesh.VerdictSuperseded
	b.judge = func([]byte) mesh.Judgement { return mesh.Judgement{Code: code, Number: 1} }
	object := control(t, 1, "of somebody whom a thief revoked", time.Hour)
	for _, n := range []*rigNode{a, c} {
		if err := n.submit(object, mesh.SubmitOptions{}); err != nil {
			t.Fatal(err)
		}
	}
	r.connect(a, b, cla.LAN)
	if got := b.state(object.ID()); got != "superseded" {
		t.Fatalf("state %s", got)
	}
	code = mesh.VerdictAccept
	b.step(mesh.Reconsider{})
	r.connect(c, b, cla.LAN)
	if got := b.state(object.ID()); got != "held" {
		t.Errorf("state %s at the next contact", got)
	}
}
