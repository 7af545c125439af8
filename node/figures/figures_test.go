package figures

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"time"

	"outrider/mesh"
	"outrider/mesh/cla"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/config"
	"outrider/node/internal/admin/status"
	"outrider/store"
)

type rightClock struct{}

func (rightClock) Suspect() bool { return false }
func (rightClock) Trusted() bool { return true }

// nearby is one neighbour, linked over the LAN.
type nearby struct{ heard time.Time }

func (n nearby) Peers(context.Context) []status.Peer   { return []status.Peer{{LastHeard: n.heard}} }
func (n nearby) TurnedAway() (crowded, refused uint64) { return 3, 4 }
func (n nearby) Foreign() (uint64, time.Time)          { return 5, n.heard }
func (n nearby) Carried(c cla.Class) (tx, rx uint64) {
	if c == cla.LAN {
		return 70, 80
	}
	return 0, 0
}

// Every figure of the table is told at any moment of a node's life, and a member
// tells its own.
func TestAllIsTold(t *testing.T) {
	s, err := store.Open(t.TempDir(), store.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	heard := time.Now()
	m := Member{
		Status:     func() (st mesh.Status) { st.Bytes, st.MaxByte = 10, 100; return st },
		Neighbours: func() []mesh.Neighbour { return []mesh.Neighbour{{Class: cla.LAN, Queued: 6}} },
		Reach:      nearby{heard}, Store: s, Failing: func() string { return "" },
		Hosted:  func() []chat.Hosted { return []chat.Hosted{{Unlocked: true}, {Waiting: 2}} },
		Endings: func() map[string]int { return map[string]int{"user": 9} },
		Rest: func(h *wire.Health) {
			h.Calls.Running = 1
			h.Channels = []wire.Channel{{Interface: "vhf", RateBps: 64_000, LoadPercent: 25, AirtimeS: map[string]float64{"files": 1.5}}}
		},
	}
	var member bool
	f := New(Deps{Version: "v1", Started: heard, Settings: config.Default(), Clock: rightClock{}, Synced: func() bool { return true }, Log: slog.New(slog.DiscardHandler),
		Ask: func(ask func(Member)) {
			if member {
				ask(m)
			}
		}})
	for _, member = range []bool{false, true} {
		set := f.collect(t.Context())
		if missing := set.Missing(); len(missing) > 0 {
			t.Errorf("member %v: nothing is told of %v", member, missing)
		}
		if h := f.Health(t.Context()); h.Enrolled != member || h.Clock.Source != "kernel" {
			t.Errorf("member %v: %+v", member, h)
		}
	}
	var text strings.Builder
	if _, err := f.collect(t.Context()).WriteTo(&text); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		`outrider_mesh_link_sent_bytes_total{class="lan"} 70`, `outrider_mesh_waiting_bundles{class="lan"} 6`, `outrider_ending_certificates{kind="user"} 9`,
		`outrider_waiting_for_users_bundles 2`, `outrider_calls_running 1`, `outrider_gossip_foreign_total 5`,
		`outrider_channel_rate_bytes_per_second{interface="vhf"} 8000`, `outrider_channel_load_ratio{interface="vhf"} 0.25`,
		`outrider_channel_airtime_seconds_total{interface="vhf",kind="files"} 1.5`,
	} {
		if !strings.Contains(text.String(), want+"\n") {
			t.Errorf("no %s in\n%s", want, text.String())
		}
	}
}
