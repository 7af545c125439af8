package mesh_test

import (
	"bytes"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"outrider/mesh"
	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/mesh/internal/crossing"
	"outrider/mesh/meshtest"
	"outrider/mesh/routing"
)

// A bridged ether has an author on a LAN with a bridge, and a far node on the bridge's channel.
type bridged struct {
	*ether
	author      *testNode
	bridge, far *radioNode
}

func newBridged(t *testing.T, configure func(*mesh.ShellConfig)) bridged {
	e := newEther(t)
	e.configure = configure
	b := bridged{ether: e, author: startNode(t, 3, meshtest.NewStore(3), configure), bridge: e.start(1), far: e.start(2)}
	join(t, b.bridge.testNode, b.author, 1, lan)
	e.crosses(b.far, b.bridge, 1000, 100)
	e.soon("the bridge has its neighbour", func() bool { return len(b.bridge.Channels()[0].Neighbours) == 1 })
	b.bridge.Bridge("", mesh.Bridging{On: true, Sole: true})
	time.Sleep(5 * time.Second) // hints count only for what is written later
	return b
}

// submitLocal submits a bundle whose author knows of no reader behind the channel, and waits until the bridge has it.
func (b bridged) submitLocal(unit bundle.Bundle) {
	b.must(b.author.Submit(b.t.Context(), unit, mesh.SubmitOptions{Witnesses: []routing.Witness{routing.Witness(b.far.id[:])}}))
	b.soon("the bridge has it", func() bool { return b.bridge.store.Holds(unit.ID()) })
}

func (b bridged) local(n uint64, precedence bundle.Precedence) (bundle.Bundle, bundle.PurgeKey) {
	unit, key := makeBundle(b.t, tagOf(9), n, 200, precedence)
	b.submitLocal(unit)
	return unit, key
}

// crossing returns how long a bundle takes from now to the far node.
func (b bridged) crossing(unit bundle.Bundle) time.Duration {
	start := time.Now()
	b.soon("it crosses", func() bool { return b.far.store.Holds(unit.ID()) })
	return time.Since(start)
}

func TestAHintOnlyDelaysRoutineMail(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBridged(t, nil)
		confirmed, key := b.local(1, bundle.Routine)
		open, _ := b.local(2, bundle.Priority)
		b.must(b.author.Purge(t.Context(), bundle.NewPurgeRecord(confirmed, key)))
		if took := b.crossing(open); took < crossing.SpareDelay-time.Second || took > 2*crossing.SpareDelay {
			t.Errorf("a spare copy crosses after %v", took)
		}
		if b.far.store.Holds(confirmed.ID()) || b.far.store.Tombed(confirmed.ID()) {
			t.Error("mail that its readers have confirmed has crossed")
		}
		for n, precedence := range []bundle.Precedence{bundle.Immediate, bundle.Flash} {
			urgent, _ := b.local(uint64(3+n), precedence)
			if took := b.crossing(urgent); took > 10*time.Second {
				t.Errorf("%v crosses after %v", precedence, took)
			}
		}
	})
}

func TestDoubtOrTheEndOfBridgingReleasesMail(t *testing.T) {
	for _, change := range []mesh.Bridging{{On: true, Doubt: time.Minute}, {}} {
		synctest.Test(t, func(t *testing.T) {
			b := newBridged(t, nil)
			before, _ := b.local(1, bundle.Routine)
			b.bridge.Bridge("", change)
			after, _ := b.local(2, bundle.Routine)
			if took := b.crossing(before) + b.crossing(after); took > crossing.SpareDelay*2/3 {
				t.Errorf("%+v: mail crosses after %v", change, took)
			}
		})
	}
}

func TestOwnPositionsKeepToTheirShareOfACoveredChannel(t *testing.T) {
	const positions, size, span = 200, 1000, 30 * time.Second
	took := map[bool]time.Duration{}
	for _, covered := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			b := newBridged(t, nil)
			b.bridge.Bridge("", mesh.Bridging{On: true, Covered: covered})
			for n := range uint64(positions) {
				unit, _ := makeBundle(t, tagOf(9), n+1, size, bundle.Routine)
				unit.Header.Flags |= bundle.FlagLive
				unit, err := bundle.New(unit.Header, unit.Payload, 0)
				b.must(err)
				b.must(b.bridge.Submit(t.Context(), unit, mesh.SubmitOptions{}))
			}
			time.Sleep(span)
			took[covered] = b.bridge.Channels()[0].Airtime["positions"]
		})
	}
	const half = span / 2 // the share of a quarter, its burst of 10 s, and repair
	if took[true] > half || took[false] <= half {
		t.Errorf("positions took %v of a covered channel and %v of another, want at most and more than %v", took[true], took[false], half)
	}
}

func TestASpareFileMovesOnlyForAReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBridged(t, nil)
		data := make([]byte, 40_000)
		rand.NewChaCha8([32]byte{}).Read(data)
		d := b.author.store.PutBlob(data)
		payload, err := d.MarshalBinary()
		b.must(err)
		unit, err := bundle.New(bundle.Header{Version: 1, Tag: tagOf(9), Lifetime: 9 * time.Hour, Kind: bundle.KindBlob}, payload, 0)
		b.must(err)
		join(t, b.far.testNode, startNode(t, 4, meshtest.NewStore(4), nil), 2, lan) // a node with links carries what it hears
		b.submitLocal(unit)
		b.crossing(unit)
		time.Sleep(5 * time.Minute)
		if b.far.Transfer(d.Root).Coming.Bytes > 0 {
			t.Fatal("the file crosses for nobody")
		}
		b.far.Watch([]identity.Tag{tagOf(9)}, nil)
		b.soon("the file arrives", complete(b.far.testNode, d))
	})
}

func TestAHintHidesItsWitnessAndOpsecHasNone(t *testing.T) {
	for _, opsec := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			b := newBridged(t, func(c *mesh.ShellConfig) { c.Opsec = opsec })
			var hints [2][]byte
			for i := range hints {
				unit, _ := b.local(uint64(i), bundle.Routine)
				held, err := b.bridge.Load(t.Context(), unit.ID())
				b.must(err)
				hints[i] = held.Hop.Hint()
			}
			if opsec != (hints[0] == nil) || !opsec && (bytes.Equal(hints[0], hints[1]) || bytes.Contains(b.far.id[:], hints[0])) {
				t.Errorf("opsec %t: hints %x", opsec, hints)
			}
		})
	}
}
