package mesh_test

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"outrider/field-tests/tier"
	"outrider/mesh"
	"outrider/mesh/blob"
	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/mesh/meshtest"
)

func onPacketRadios(t *testing.T, test func(*testing.T, *ether)) {
	synctest.Test(t, func(t *testing.T) {
		e := newEther(t)
		e.frame, e.packet, e.patience = 200, true, 6*time.Hour
		test(t, e)
	})
}

func (r *radioNode) confirmedFiles() (roots []blob.Root) {
	r.ether.locked(func() { roots = r.confirmed })
	return roots
}

func (r *radioNode) meets(others int) {
	r.ether.soon("the radios meet", func() bool { c := r.Channels(); return len(c) > 0 && len(c[0].Neighbours) == others })
}

func TestATextLeavesByRadioAndArrivesByCable(t *testing.T) {
	onPacketRadios(t, func(t *testing.T, e *ether) {
		e.chain = true
		a, _, gateway, behind := e.start(1), e.start(2), e.start(3), startNode(t, 4, meshtest.NewStore(4), nil)
		behind.Watch([]identity.Tag{tagOf(9)}, nil)
		join(t, gateway.testNode, behind, 1, lan)
		for _, size := range []int{0, 134, 1500, 5000} {
			msg, key := e.crosses(a, &radioNode{testNode: behind}, uint64(size), size)
			back, err := behind.Load(t.Context(), msg.ID())
			if err != nil || back.Hop.Count != 3 || !bytes.Equal(back.Header.Raw(), msg.Header.Raw()) {
				t.Fatalf("%+v, %v", back, err)
			}
			e.soon("a neighbour has custody", func() bool { return a.Explain(msg.ID()).Replicas > 0 })
			e.must(behind.Purge(t.Context(), bundle.NewPurgeRecord(back, key)))
			e.soon("the author has the purge", func() bool { return a.store.Tombed(msg.ID()) })
		}
		e.crosses(&radioNode{testNode: behind}, a, 1, 134)
		if tag := tagOf(9); e.onAir(tag[:]) || e.onAir(a.id[:8]) {
			t.Error("a listener can read a tag or a node id")
		}
	})
}

func TestALongTextReachesAReaderFarBehindTheGateway(t *testing.T) {
	onPacketRadios(t, func(t *testing.T, e *ether) {
		a, gateway := e.start(1), e.start(2)
		relay, reader := startNode(t, 3, meshtest.NewStore(3), nil), startNode(t, 4, meshtest.NewStore(4), nil)
		reader.Watch([]identity.Tag{tagOf(9)}, nil)
		join(t, gateway.testNode, relay, 1, lan)
		join(t, relay, reader, 2, lan)
		e.crosses(a, &radioNode{testNode: reader}, 1, 5000)
	})
}

func TestAPacketRadioCarriesOnlyWhatIsNeededOrConfirmed(t *testing.T) {
	onPacketRadios(t, func(t *testing.T, e *ether) {
		e.chain = true
		a, b, c := e.start(1), e.start(2), e.start(3)
		c.Watch([]identity.Tag{tagOf(9)}, nil)
		unread, _ := makeBundle(t, tagOf(8), 1, 9000, bundle.Routine)
		submit(t, b.testNode, unread)
		d := e.share(a, 20_000)
		time.Sleep(30 * time.Minute)
		if spent := b.Channels()[0].Airtime["files"]; spent > 0 || c.store.Holds(unread.ID()) {
			t.Fatalf("%v for an unconfirmed file, or a large bundle went to no reader", spent)
		}
		e.locked(func() { a.confirmed = []blob.Root{d.Root} })
		a.WakeChannels()
		e.soon("the file arrives", complete(c.testNode, d))
	})
}

func TestAPacketRadioLeavesMailToAFasterLink(t *testing.T) {
	onPacketRadios(t, func(t *testing.T, e *ether) {
		a, b := e.start(1), e.start(2)
		join(t, a.testNode, b.testNode, 1, lan)
		a.meets(1)
		b.meets(1)
		time.Sleep(time.Minute)
		e.crosses(a, b, 1, 134)
		time.Sleep(10 * time.Minute)
		if spent := a.Channels()[0].Airtime["messages"]; spent > 0 {
			t.Errorf("%v of airtime", spent)
		}
		e.crosses(a, e.start(3), 2, 134)
	})
}

func TestAPacketRadioShutsOutARevokedNode(t *testing.T) {
	onPacketRadios(t, func(t *testing.T, e *ether) {
		a, b, thief := e.start(1), e.start(2), e.start(3)
		a.meets(2)
		e.locked(func() { e.revoked[thief.id] = true })
		a.RecheckChannels()
		b.RecheckChannels()
		forged, _ := makeBundle(t, tagOf(9), 2, 100, bundle.Flash)
		submit(t, thief.testNode, forged)
		time.Sleep(time.Minute)
		e.must(a.Take(a.id, secretOf(1)))
		later, _ := e.crosses(a, b, 3, 100)
		time.Sleep(10 * time.Minute)
		if a.store.Holds(forged.ID()) || len(thief.Keys()) > 1 || thief.store.Holds(later.ID()) || e.onAir(secretOf(1)) {
			t.Error("a revoked node is heard, or got the new secret")
		}
	})
}

// flashAfterRevocation returns how long FLASH takes in both directions while a new secret crosses a serial radio.
func flashAfterRevocation(t *testing.T, seed uint64) (took time.Duration) {
	onPacketRadios(t, func(t *testing.T, e *ether) {
		e.bps, e.loss = 7680, .05
		*e.rand = *rand.New(rand.NewPCG(seed, 0))
		a, b, revoked, walker := e.start(1), e.start(2), e.start(3), e.start(4)
		for _, r := range []*radioNode{a, b, walker} {
			r.meets(3)
		}
		time.Sleep(time.Minute)
		e.locked(func() { e.revoked[revoked.id] = true })
		e.must(a.Take(a.id, secretOf(1)))
		e.must(b.Take(a.id, secretOf(1)))
		synctest.Wait()

		out, _ := makeBundle(t, tagOf(9), 1, 130, bundle.Flash)
		back, _ := makeBundle(t, tagOf(9), 2, 130, bundle.Flash)
		began := time.Now()
		submit(t, a.testNode, out)
		submit(t, walker.testNode, back)
		e.soon("both arrive", func() bool { return walker.store.Holds(out.ID()) && a.store.Holds(back.ID()) })
		took = time.Since(began)
	})
	return took
}

func TestFlashFollowsANewSecretOnAPacketRadio(t *testing.T) {
	tier.Sweep(t)
	var took []time.Duration
	for seed := range uint64(41) {
		took = append(took, flashAfterRevocation(t, seed))
	}
	slices.Sort(took)
	if got, most := took[len(took)*9/10], 18*time.Second; got > most {
		t.Errorf("the 90th percentile is %v, want at most %v", got, most)
	}
}

func TestAPacketRadioBelievesNoRecording(t *testing.T) {
	onPacketRadios(t, func(t *testing.T, e *ether) {
		a, b := e.start(1), e.start(2)
		msg, _ := e.crosses(a, b, 1, 100)
		e.soon("custody", func() bool { return a.Explain(msg.ID()).Replicas > 0 })
		a.stop()
		b.stop()
		var recording [][]byte
		e.locked(func() { recording = e.recorded })
		a = e.start(1)
		submit(t, a.testNode, msg)
		for _, frame := range append(recording[:len(recording):len(recording)], recording...) {
			a.hear(frame)
			time.Sleep(time.Second)
		}
		if c := a.Channels()[0]; a.Explain(msg.ID()).Replicas > 0 || len(a.Linked()) > 0 || c.Rejected == 0 {
			t.Errorf("a recording made a contact or took custody: %+v", c)
		}
	})
}

func (r *radioNode) packetRadio() *mesh.PacketRadio {
	if !r.ether.packet {
		return nil
	}
	return &mesh.PacketRadio{Files: r.confirmedFiles, SendUrgent: r.sendUrgent}
}
