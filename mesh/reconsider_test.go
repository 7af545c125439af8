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

// By a clock that is ahead a control object is refused, or expires as soon as it is stored.
func TestReconsideredObjectComesOverTheOpenLink(t *testing.T) {
	for name, wrong := range map[string]mesh.Judgement{"refused": {Code: mesh.VerdictSuperseded}, "expired": {Code: mesh.VerdictAccept, Left: time.Second}} {
		for _, id := range []byte{1, 3} { // either end may lead a comparison
			r := newRig(t)
			a, b := r.node(2, nil), r.node(id, nil)
			verdict := wrong
			b.judge = func([]byte) mesh.Judgement { return verdict }
			object := control(t, 1, "a prekey", 24*time.Hour)
			if err := a.submit(object, mesh.SubmitOptions{}); err != nil {
				t.Fatal(err)
			}
			r.connect(a, b, cla.LAN)
			r.advance(20 * time.Minute)
			before := b.state(object.ID())
			verdict = mesh.Judgement{Code: mesh.VerdictAccept, Number: 1}
			b.step(mesh.Reconsider{})
			r.advance(5 * time.Second)
			if got := b.state(object.ID()); before == "held" || got != "held" {
				t.Errorf("%s at node %d: %s, then %s", name, id, before, got)
			}
		}
	}
}
