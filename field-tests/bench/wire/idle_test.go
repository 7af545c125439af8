package wire

import (
	"context"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"outrider/field-tests/bench"
	"outrider/field-tests/linkemu"
	"outrider/field-tests/netns"
	"outrider/field-tests/scenario"
	api "outrider/node/api/wire"
)

const (
	idleSettle = 90 * time.Second // from the contact until what comes with it is over
	idleWindow = 5 * time.Minute
)

// BenchmarkIdle measures what two nodes that are in contact and have nothing to say put on
// a half-duplex link of their profile: all Ethernet frames in both directions, for five minutes.
//
//	B/s         of everything, ARP and lost frames included
//	air-%       the share of the link's time that this takes
//	falsedead   how often a node took the other for unreachable, asked every second
//	idle-B/h    of everything that one node sent and received, as bytes of an hour
//	mesh-B/h    its part for the link that carries bundles
//	gossip-B/h  its part for finding neighbours
func BenchmarkIdle(b *testing.B) {
	for _, link := range []struct {
		profile    string
		rate, loss float64
	}{{"lan", 100e6, 0}, {"wifi", 2e6, 0.02}, {"radio", 9600, 0.1}} {
		b.Run("profile="+link.profile, func(b *testing.B) {
			for b.Loop() {
				idle(b, link.profile, link.rate, link.loss)
			}
		})
	}
}

// falseDeaths watches two nodes for the length of the window.
func falseDeaths(ctx context.Context, b *testing.B, pair *bench.Pair) (n int) {
	var dead [2]bool
	for end := time.After(idleWindow); ; {
		select {
		case <-end:
			return n
		case <-time.After(time.Second):
		}
		for i, box := range []*scenario.Box{pair.A, pair.B} {
			var list api.Peers
			if err := box.API.Do(ctx, "GET", "/v1/peers", nil, &list); err != nil {
				b.Fatal(err)
			}
			alive := slices.ContainsFunc(list.Peers, func(p api.Peer) bool { return p.InReach })
			if !alive && !dead[i] {
				n++
			}
			dead[i] = !alive
		}
	}
}

func idle(b *testing.B, profile string, rate, loss float64) {
	b.Helper()
	ctx, cancel := context.WithTimeout(b.Context(), limit)
	defer cancel()
	dir := bench.Dir(b)
	world := netns.New(b, linkemu.Scenario{
		Nodes: []string{"a", "b"},
		Nets:  []linkemu.Net{{Name: "air", Subnet: "10.80.0.0/24", Duplex: "half", DelayMS: 1, Rate: rate, Loss: loss}},
	})
	pair, err := bench.NewPair(ctx, profile, boxes(b, world, dir, bench.Binary(b)))
	if err != nil {
		b.Fatal(err)
	}
	defer pair.Kill()
	if err := pair.Up(ctx); err != nil {
		b.Fatal(err)
	}
	<-time.After(idleSettle)
	path := filepath.Join(dir, "idle.pcap")
	capture, err := world.Node("a").Capture("air", path)
	if err != nil {
		b.Fatal(err)
	}
	w := []Window{{From: time.Now()}}
	before := world.Report().Nets[0].AirtimeS
	b.ReportMetric(float64(falseDeaths(ctx, b, pair)), "falsedead")
	w[0].To = time.Now()
	share := (world.Report().Nets[0].AirtimeS - before) / w[0].To.Sub(w[0].From).Seconds()
	b.ReportMetric(100*share, "air-%")
	b.ReportMetric(share*rate/8, "B/s")
	if r, err := capture.Close(); err != nil {
		b.Fatalf("capture of %d frames, %d dropped: %v", r.Packets, r.Dropped, err)
	}
	hour := float64(time.Hour) / float64(w[0].To.Sub(w[0].From))
	for unit, port := range map[string]uint16{"mesh-B/h": uint16(pair.A.Mesh), "gossip-B/h": uint16(pair.A.Gossip), "idle-B/h": AnyPort} {
		sizes, _, err := Count(path, port, w)
		if err != nil {
			b.Fatal(err)
		}
		b.ReportMetric(float64(sizes[0])*hour, unit)
	}
}
