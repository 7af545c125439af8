package week

import (
	"cmp"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"os/exec"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"outrider/field-tests/exercise"
	"outrider/node"
	"outrider/node/home"
)

// A routedRow is a unit whose radios route: no broadcast passes, and all nodes know only the first.
type routedRow struct {
	exercise.Row
	addr  func(node int) netip.Prefix
	flash time.Duration // the median, at most
}

func routedRows() []routedRow {
	row := func(name string, r exercise.Radio, nodes int, events bool, airtime float64, flash time.Duration) routedRow {
		p := exercise.Plan{Radio: r, Nodes: nodes, Events: events, Seed: 1, Idle: 2 * time.Minute, Work: 6 * time.Minute}
		out := routedRow{exercise.Row{Name: name, Plan: p, Arrive: 100, Airtime: airtime, Short: name == "64k"}, exercise.RoutedAddr, flash}
		if strings.HasSuffix(name, "ipv6") {
			out.addr = exercise.RoutedAddr6
		}
		return out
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
			t.Run(row.Name, func(t *testing.T) {
				t.Parallel()
				cmd := exec.Command(os.Args[0], "-test.run=^TestRoutedRadios$")
				cmd.Env = append(os.Environ(), "GOGC=400", "ROUTED="+row.Name)
				out, err := cmd.CombinedOutput()
				t.Log(strings.TrimSpace(string(out)))
				if err != nil {
					t.Error(err)
				}
			})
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
	var level slog.Level
	if err := level.UnmarshalText([]byte(cmp.Or(os.Getenv("WEEK_LOG"), "error"))); err != nil {
		t.Fatal(err)
	}
	home.SealAtFloor()
	dir, pool := scratch(t), newRealTimePool()
	defer pool.close()
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(began))
		s, err := newSquad(t.Context(), dir, row.Plan, pool, slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: level})))
		if err != nil {
			t.Fatal(err)
		}
		route(s, row.addr)
		result, err := exercise.Run(t.Context(), row.Plan, s)
		if err != nil {
			t.Fatal(err)
		}
		fmt.Printf("%s: %v\n", row.Name, result)
		if err := row.Check(result); err != nil {
			t.Error(err)
		}
		if got := result.Flash.Percentile(50); got > row.flash {
			t.Errorf("the median FLASH takes %v, want at most %v", got, row.flash)
		}
	})
}

// route gives the nodes of a squad routed addresses, and the first node as their seed.
func route(s *Squad, addr func(node int) netip.Prefix) {
	s.channel.Route(addr)
	for i, b := range s.w.boards {
		equip := b.adjustOptions
		b.adjustOptions = func(o *node.Options, l *nodeRun) {
			equip(o, l)
			o.Config.Gossip.Seeds = []string{netip.AddrPortFrom(addr(0).Addr(), 7410).String()}
			o.Around.Interfaces = func() []node.Interface {
				open := func() (node.Socket, error) { return s.channel.Open(i), nil }
				return []node.Interface{{Name: "air", Addr: s.channel.Prefix(i), MTU: 1500, Routes: s.channel.Routes, Open: open}}
			}
		}
	}
}
