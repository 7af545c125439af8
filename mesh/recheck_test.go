package mesh_test

import (
	"slices"
	"testing"
	"time"

	"outrider/mesh"
	"outrider/mesh/bundle"
	"outrider/mesh/cla"
)

// checkedAt returns the ages in seconds at which a bundle was rechecked for a cause.
func (x *rigNode) checkedAt(id bundle.ID, cause mesh.RecheckCause) (ages []int) {
	for _, ev := range x.events {
		r, _ := ev.(mesh.Recheck)
		for _, b := range r.Bundles {
			if b.ID == id && r.Cause == cause {
				ages = append(ages, int(b.Age/time.Second))
			}
		}
	}
	return ages
}

// longLived is a message that outlives the tests, with its purge key.
func longLived(t *testing.T, n uint64, size int, p bundle.Precedence, flags bundle.Flags) (bundle.Bundle, bundle.PurgeKey) {
	b, key := makeBundle(t, tagOf(1), n, size, p)
	h := b.Header
	h.Lifetime, h.Flags = 48*time.Hour, flags
	b, err := bundle.New(h, b.Payload, 0)
	if err != nil {
		t.Fatal(err)
	}
	return b, key
}

func (x *rigNode) mustSubmit(b bundle.Bundle, o mesh.SubmitOptions) {
	x.r.t.Helper()
	if err := x.submit(b, o); err != nil {
		x.r.t.Fatal(err)
	}
}

func TestOpenBundlesAreRecheckedAtGrowingIntervals(t *testing.T) {
	for p, want := range map[bundle.Precedence][]int{
		bundle.Flash:     {4, 8, 16, 32, 64, 128, 256, 512, 1024, 2048, 4096, 8192, 12288},
		bundle.Immediate: {8, 16, 32, 64, 128, 256, 512, 1024, 2048, 4096, 8192, 12288},
		bundle.Priority:  {92, 156, 412, 924, 1948, 3996, 8092, 12188},
		bundle.Routine:   {412, 924, 1948, 3996, 8092, 12188},
	} {
		r := newRig(t)
		a := r.node(1, nil)
		r.advance(100 * time.Second)
		b, key := longLived(t, 1, 100, p, 0)
		a.mustSubmit(b, mesh.SubmitOptions{})
		r.advance(3000 * time.Second)
		got := a.checkedAt(b.ID(), mesh.RecheckDue)
		a.start()
		r.advance(10000 * time.Second)
		if err := a.purge(bundle.NewPurgeRecord(b, key)); err != nil {
			t.Fatal(err)
		}
		r.advance(10 * time.Hour)
		if got = append(got, a.checkedAt(b.ID(), mesh.RecheckDue)...); !slices.Equal(got, want) {
			t.Errorf("%v was checked at the ages %v, want %v", p, got, want)
		}
	}
}

func TestOnlyTheOriginRechecksAndOnlyWhatIsConfirmed(t *testing.T) {
	r := newRig(t)
	a, relay := r.node(1, nil), r.node(2, nil)
	r.connect(a, relay, cla.LAN)
	open, _ := longLived(t, 1, 100, bundle.Flash, 0)
	a.mustSubmit(open, mesh.SubmitOptions{})
	others := map[string]bundle.Bundle{}
	others["position"], _ = longLived(t, 2, 100, bundle.Flash, bundle.FlagLive)
	others["receipt"], _ = longLived(t, 3, 100, bundle.Flash, bundle.FlagReceipt)
	others["announcement"], _ = longLived(t, 4, 100, bundle.Flash, 0)
	for name, b := range others {
		a.mustSubmit(b, mesh.SubmitOptions{NoReceipt: name == "announcement"})
	}
	for _, run := range []string{"first", "second"} {
		a.input(mesh.RecheckAsked{})
		r.advance(time.Minute)
		if got := len(a.checkedAt(open.ID(), mesh.RecheckForced)); got != 1 {
			t.Errorf("%s run: %d forced checks of the message, want 1", run, got)
		}
		if got := relay.checkedAt(open.ID(), mesh.RecheckDue); got != nil {
			t.Errorf("%s run: the relay checked at %v, want never", run, got)
		}
		for name, b := range others {
			if got := append(a.checkedAt(b.ID(), mesh.RecheckDue), a.checkedAt(b.ID(), mesh.RecheckForced)...); got != nil {
				t.Errorf("%s run: the %s was checked at %v, want never", run, name, got)
			}
		}
		a.start()
	}
}

// A large bundle is in no set, so only its origin can notice that the acknowledgement was false.
func TestRecheckRepairsALargeBundleThatWasAcknowledgedAndLost(t *testing.T) {
	for name, trigger := range map[string]func(*rig, *rigNode){
		"schedule": func(r *rig, _ *rigNode) { r.advance(9 * time.Minute) },
		"forced":   func(r *rig, a *rigNode) { a.input(mesh.RecheckAsked{}); r.run() },
	} {
		r := newRig(t)
		a, reader := r.node(1, nil), r.node(2, nil)
		reader.watch(tagOf(1))
		lose := false
		r.connectWatching(a, reader, cla.LAN, func(kind string) bool { return !lose || kind != "BUNDLE" })
		b, _ := longLived(t, 1, 5000, bundle.Immediate, 0)
		lose = true
		a.mustSubmit(b, mesh.SubmitOptions{})
		lose = false
		reader.hearFrom(a, bundleFrame(1, msg(t, 2, 10, bundle.Routine))) // acknowledged under the lost one's number
		r.advance(time.Second)
		if got := a.Explain(r.now, b.ID()).Replicas; got != 1 || reader.arrivals(b.ID()) != 0 {
			t.Fatalf("%s: %d acknowledgements and %d arrivals, want 1 and 0", name, got, reader.arrivals(b.ID()))
		}
		trigger(r, a)
		if got := reader.arrivals(b.ID()); got != 1 {
			t.Errorf("%s: %d arrivals, want 1", name, got)
		}
	}
}

func TestOriginGainsAReplicaWhenItsCarriersStayAway(t *testing.T) {
	r := newRig(t)
	a := r.node(1, nil)
	b, _ := longLived(t, 1, 5000, bundle.Routine, 0)
	a.mustSubmit(b, mesh.SubmitOptions{Budget: 2})
	carried := func(n byte) bool {
		carrier := r.node(n, nil)
		cut := r.connect(a, carrier, cla.WiFi)
		r.advance(time.Minute)
		cut()
		return carrier.state(b.ID()) == "held"
	}
	got := []bool{carried(2), carried(3)}
	r.advance(6 * time.Hour)
	got = append(got, carried(4), carried(5))
	a.input(mesh.RecheckAsked{IDs: []bundle.ID{b.ID()}})
	if got, want := append(got, carried(6)), []bool{true, false, true, false, true}; !slices.Equal(got, want) {
		t.Errorf("carriers that got a copy: %v, want %v", got, want)
	}
}
