package week

import (
	"cmp"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"os"
	"strings"
	"testing"
	"time"

	"outrider/field-tests/exercise"
	"outrider/node"
)

// A routedRow is a unit whose radios route: no broadcast passes, and all nodes know only the first.
type routedRow struct {
	exercise.Row
	flash time.Duration // the median, at most
}

func routedRows() []routedRow {
	row := func(name string, r exercise.Radio, nodes int, events bool, airtime float64, flash time.Duration) routedRow {
		r.Addressing = exercise.RoutedIPv4
		if strings.HasSuffix(name, "ipv6") {
			r.Addressing = exercise.RoutedIPv6
		}
		p := exercise.Plan{Radio: r, Nodes: nodes, Events: events, Seed: 1, Idle: 2 * time.Minute, Work: 6 * time.Minute}
		return routedRow{exercise.Row{Name: name, Plan: p, Arrive: 100, Airtime: airtime, Short: name == "64k"}, flash}
	}
	return []routedRow{
		row("64k", exercise.Radio{Bps: 64_000, Loss: .05}, 6, false, 30, 2*time.Second),
		row("64k-ipv6", exercise.Radio{Bps: 64_000, Loss: .05}, 6, false, 33, 2*time.Second),
		row("256k", exercise.Radio{Bps: 256_000, Loss: .05}, 6, false, 12, time.Second),
		row("256k-events", exercise.Radio{Bps: 256_000, Loss: .05}, 6, true, 40, 2*time.Second),
		row("256k-twelve", exercise.Radio{Bps: 256_000, Loss: .1}, 12, false, 40, 2*time.Second),
		row("1M", exercise.Radio{Bps: 1_000_000, Loss: .1}, 8, false, 8, time.Second),
		row("32k", exercise.Radio{Bps: 32_000, Loss: .1}, 6, false, 60, 4*time.Second),
		row("9k6-three", exercise.Radio{Bps: 9600, Loss: .1}, 3, false, 50, 4*time.Second),
		row("9k6-six", exercise.Radio{Bps: 9600, Loss: .05}, 6, false, 85, 15*time.Second),
		row("64k-collisions", exercise.Radio{Bps: 64_000, Loss: .05, Keying: 20 * time.Millisecond, Collisions: true}, 5, false, 50, 3*time.Second),
	}
}

// TestRoutedRadios plays one row, or with ROUTED=all every row, each in a process of its own as
// the weeks are. ROUTED=name plays that row in this process; WEEK_SEED and WEEK_LOG apply.
func TestRoutedRadios(t *testing.T) {
	only, played := os.Getenv("ROUTED"), false
	for _, row := range routedRows() {
		switch {
		case only == row.Name:
			playRouted(t, row)
		case only == "all" || only == "" && row.Short:
			t.Run(row.Name, func(t *testing.T) { inOwnProcess(t, "TestRoutedRadios", "ROUTED="+row.Name) })
		default:
			continue
		}
		played = true
	}
	if !played {
		t.Fatalf("there is no row %q", only)
	}
}

func playRouted(t *testing.T, row routedRow) {
	if os.Getenv("WEEK_SEED") != "" {
		row.Seed = number(t, "WEEK_SEED")
	}
	result := playAddressed(t, row.Plan)
	fmt.Printf("%s: %v\n", row.Name, result)
	if err := row.Check(result); err != nil {
		t.Error(err)
	}
	if got := result.Flash.Percentile(50); got > row.flash {
		t.Errorf("the median FLASH takes %v, want at most %v", got, row.flash)
	}
}

// playAddressed plays an exercise in virtual time, with the plan's addressing.
func playAddressed(t *testing.T, p exercise.Plan) (result exercise.Result) {
	inVirtualTime(t, func(t *testing.T, dir string, pool realTimePool, log *slog.Logger) {
		s, err := newSquad(t.Context(), dir, p, pool, log)
		if err != nil {
			t.Fatal(err)
		}
		if p.Addressing != exercise.Flat {
			route(s, p)
		}
		result, err = exercise.Run(t.Context(), p, s)
		if err != nil {
			t.Fatal(err)
		}
	})
	return result
}

// route gives the nodes of a squad routed addresses and a seed.
func route(s *Squad, p exercise.Plan) {
	s.channel.Number(p.Addressing, 0)
	for i, b := range s.w.boards {
		equip := b.adjustOptions
		b.adjustOptions = func(o *node.Options, l *nodeRun) {
			equip(o, l)
			o.Config.Gossip.Seeds = []string{seedAddr(s.channel, seedPlace(i, p.Range))}
			o.Around.Interfaces = func() []node.Interface { return []node.Interface{radioOn(s.channel, "air", i)} }
		}
	}
}

// seedPlace returns the first place of a line that is in range of a given one. A range of 0 is unlimited.
func seedPlace(place, reach int) int {
	if reach == 0 {
		return 0
	}
	return max(place-reach, 0)
}

func seedAddr(c *exercise.Channel, of int) string {
	return netip.AddrPortFrom(c.Prefix(of).Addr(), 7410).String()
}

// radioOn returns a node's interface to a channel.
func radioOn(c *exercise.Channel, name string, of int) node.Interface {
	open := func() (node.Socket, error) { return c.Open(of), nil }
	return node.Interface{Name: name, Addr: c.Prefix(of), MTU: 1500, Routes: c.Routes, Open: open}
}

// drawAddressing makes a quarter of the nets routed, half of them on IPv6. Its random stream is its own.
func drawAddressing(seed uint64, net int) exercise.Addressing {
	switch rand.New(rand.NewPCG(seed, 514+uint64(net))).IntN(8) {
	case 0:
		return exercise.RoutedIPv4
	case 1:
		return exercise.RoutedIPv6
	}
	return exercise.Flat
}

// copiesOn is how often a frame is sent on one hop: if it is routed, once for each neighbour.
func copiesOn(r exercise.Radio, nodes, reach int) int {
	if r.Addressing == exercise.Flat {
		return 1
	}
	return min(nodes-1, cmp.Or(2*reach, nodes))
}

// frameOn is the airtime of a short message on one hop.
func frameOn(r exercise.Radio, nodes, reach int) time.Duration {
	return time.Duration(copiesOn(r, nodes, reach)) * (r.Keying + 500*8*time.Second/time.Duration(r.Bps))
}
