package fleet

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/node/fleet/note"
	"outrider/node/fleet/note/notetest"
	"outrider/node/home"
	"outrider/offline/roster"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// reportBytes is the size of a report's bundle, for a machine with a name and two findings.
func reportBytes(tb testing.TB) int {
	now := time.Now().Unix()
	r := note.Report{
		Number: uint64(now), Clock: now, Version: "0.12.3", Arch: "arm64", Name: "vehicle 312", UptimeS: 1e6, FreeMB: 20000, StorePercent: 40,
		ClockSource: "kernel", Power: "battery", Battery: new(uint8(64)), Findings: []note.Finding{{ID: "disk-slow"}, {ID: "cpu-no-aes"}},
		Update: note.Outcome{Order: uint64(now), State: note.Done}, Neighbours: make([]byte, maxNeighbours*neighbourPrefix), AppliesDeltas: true,
	}
	raw := must(r.Sign(notetest.New(tb).Root.ID(), must(identity.NewPrivateKey())))
	h := bundle.Header{Version: bundle.Version, Lifetime: reportLife, Kind: bundle.KindMessage}
	return len(must(bundle.New(h, note.Seal(must(identity.NewNetworkSecret(1)), raw), 0)).Append(nil))
}

// reportsADay counts what all nodes send unasked, in virtual time.
func reportsADay(nodes int, changing bool) float64 {
	const span = 120 * 24 * time.Hour
	count, last := 0, time.Duration(0)
	for now := time.Duration(0); now < span; now += leastPace / 4 {
		if needsPeriodicReport(nodes, now-last, func() bool { return changing }) {
			count, last = count+1, now
		}
	}
	return float64(count*nodes) / 120
}

func TestIdleBytesDoNotGrowWithTheNetwork(t *testing.T) {
	size := reportBytes(t)
	if size > 320 {
		t.Errorf("a report has %d bytes", size)
	}
	for _, nodes := range []int{2, 10, 100, 1000} {
		quiet, restless := reportsADay(nodes, false), reportsADay(nodes, true)
		t.Logf("%d nodes, %d B a report: each carries %.0f B a day, %.0f if all change all the time", nodes, size, quiet*float64(size), restless*float64(size))
		if quiet == 0 || quiet > restless || restless > 96 {
			t.Errorf("%d nodes: %.1f to %.1f reports a day", nodes, quiet, restless)
		}
	}
}

func BenchmarkReports(b *testing.B) {
	for _, nodes := range []int{10, 1000} {
		b.Run(fmt.Sprint("nodes=", nodes), func(b *testing.B) {
			size := float64(reportBytes(b))
			for b.Loop() {
				b.ReportMetric(size*reportsADay(nodes, true), "idle-B/day")
			}
			b.ReportMetric(size*float64(nodes), "ask-B")
		})
	}
}

// rollOut plays an update in seconds. Nodes get ready at random, and hear each other with a delay.
// fate says how the nth trial ends; with "" its node is never heard again.
func rollOut(t *testing.T, seed uint64, fate func(n int) string) (tried int) {
	const nodes, watch, within, delay = 12, 2 * time.Minute, 5 * time.Minute, 20
	rnd := rand.New(rand.NewPCG(seed, 0))
	type board struct {
		id            identity.NodeID
		q             queue
		ready, begun  int
		state, ending string
		told          []string // its state, second by second
	}
	all := make([]*board, nodes)
	for i := range all {
		all[i] = &board{id: identity.NodeID{byte(i)}, ready: rnd.IntN(600)}
	}
	word := note.Order{Number: 9}
	for s := range 4000 {
		trying := 0
		for _, b := range all {
			switch {
			case s == b.ready:
				b.state = note.Ready
			case b.state == note.Trying && s == b.begun+130 && b.ending != "":
				b.state = b.ending
			case b.state == note.Ready && s >= delay && s%5 == 0:
				heard := map[identity.NodeID]note.Outcome{}
				for _, o := range all {
					if o != b {
						heard[o.id] = note.Outcome{Order: word.Number, State: o.told[s-delay]}
					}
				}
				if b.q.turn(time.Unix(int64(s), 0), b.id, word, heard, watch, within) {
					b.state, b.begun, b.ending, tried = note.Trying, s, fate(tried), tried+1
				}
			}
			if b.told = append(b.told, b.state); b.state == note.Trying && b.ending != "" {
				trying++
			}
		}
		if trying > 1 {
			t.Fatalf("seed %d: %d nodes at once in second %d", seed, trying, s)
		}
	}
	return tried
}

func TestNodeByNode(t *testing.T) {
	for name, c := range map[string]struct {
		odd   int
		ends  string
		tried int
	}{
		"all is well":              {0, note.Done, 12},
		"the third goes back":      {2, note.Back, 3},
		"the first is never heard": {0, "", 1},
		"the third is never heard": {2, "", 12},
	} {
		for seed := range uint64(10) {
			tried := rollOut(t, seed, func(n int) string {
				if n == c.odd {
					return c.ends
				}
				return note.Done
			})
			if tried != c.tried {
				t.Errorf("%s, seed %d: %d have tried", name, seed, tried)
			}
		}
	}
}

type clock struct{ now time.Time }

func (c *clock) Now() time.Time { return c.now }
func (c *clock) Trusted() bool  { return true }

func deps(t *testing.T, n notetest.Network, c *clock) Deps {
	h := must(home.Init(filepath.Join(t.TempDir(), "node")))
	t.Cleanup(func() { h.Close() })
	log := slog.New(slog.DiscardHandler)
	return Deps{Home: h, Roster: roster.New(n.Root, []identity.NetworkSecret{must(identity.NewNetworkSecret(1))}, c, log), Clock: c, Log: log}
}

func TestRemovedAdminOrdersNothing(t *testing.T) {
	n := notetest.New(t)
	k := Open(deps(t, n, &clock{time.Now()}))
	r := k.env.Roster
	lost, other := n.Admin(identity.RoleAdmin, identity.Appointed), n.Admin(identity.RoleAdmin, identity.Appointed)
	evil := n.Package("9.0.0", []byte("evil"))
	evil.Number = 1 << 53
	must(0, k.addOrder(lost.Sign(evil)))
	must(0, k.addOrder(lost.Sign(note.Order{Kind: note.Name, Number: 1, Node: k.env.self[:], Name: "vehicle 3"})))
	must(0, r.Apply(must(r.Seal(roster.Certificate(identity.Chain{lost.Cert})))))
	for _, o := range must(r.Remove(n.Key, r.Estate(lost.Cert), time.Now())) {
		must(0, r.Apply(must(r.Seal(o))))
	}
	if o, _ := k.ownOrders(); o.pack.Number != 0 || o.name.Name != "vehicle 3" || k.addOrder(lost.Sign(evil)) == nil {
		t.Error("the package counts, or the name is gone")
	}
	must(0, k.addOrder(other.Sign(n.Package("2.0.0", []byte("good")))))
	if o, _ := k.ownOrders(); o.pack.Version != "2.0.0" {
		t.Error("a removed admin's number keeps others out")
	}
}

func TestOldOrdersChangeNothing(t *testing.T) {
	n, c := notetest.New(t), &clock{time.Now()}
	d := deps(t, n, c)
	admin, self := n.Admin(identity.RoleAdmin, 1), d.Home.ID()
	pack := admin.Sign(n.Package("2.0.0", []byte("program")))
	push := func(number uint64) []byte {
		return admin.Sign(note.Order{Kind: note.Settings, Number: number, Made: c.now.Unix(), Node: self[:], Set: map[string]string{"profile": `"wifi"`}})
	}
	start := admin.Sign(note.Order{Kind: note.Word, Number: 2, Made: c.now.Unix(), Package: must(note.ReadOrder(n.Root, pack)).ID()})
	stop := admin.Sign(note.Order{Kind: note.Word, Number: 3, Made: c.now.Unix()})
	after := func(notes ...[]byte) orders { // and after a restart
		k := Open(d)
		for _, raw := range notes {
			if err := k.addOrder(raw); err != nil {
				t.Fatal(err)
			}
		}
		if err := k.saveOrders(); err != nil {
			t.Fatal(err)
		}
		o, _ := k.ownOrders()
		return o
	}
	if o := after(start, pack, push(2)); o.rollout.Number != 2 || o.settings.Number != 2 {
		t.Fatal("the orders do not count")
	}
	after(stop)
	if o := after(start, push(1)); o.rollout.Number != 0 || o.settings.Number != 2 {
		t.Error("an old order counts again")
	}
	late := push(3)
	c.now = c.now.Add(31 * 24 * time.Hour)
	if o := after(late); o.settings.Number != 0 {
		t.Error("an order of last month counts")
	}
}

func TestPower(t *testing.T) {
	for want, files := range map[string]map[string]string{
		"":             {"power_supply/mouse/type": "Battery", "power_supply/mouse/scope": "Device", "power_supply/mouse/status": "Discharging"},
		"mains":        {"power_supply/AC/type": "Mains", "power_supply/AC/online": "1"},
		"battery 17":   {"power_supply/AC/online": "0", "power_supply/BAT0/type": "Battery", "power_supply/BAT0/status": "Discharging", "power_supply/BAT0/capacity": "17"},
		"undervoltage": {"hwmon/hwmon1/name": "rpi_volt", "hwmon/hwmon1/in0_lcrit_alarm": "1"},
	} {
		sys := t.TempDir()
		for name, text := range files {
			path := filepath.Join(sys, "class", name)
			must(0, os.MkdirAll(filepath.Dir(path), 0o700))
			must(0, os.WriteFile(path, []byte(text+"\n"), 0o600))
		}
		got, percent := power(sys)
		if percent != nil {
			got = fmt.Sprint(got, " ", *percent)
		}
		if got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

func FuzzFilesAndHeads(f *testing.F) {
	f.Add([]byte("\x02ab\x00\xff"))
	f.Add([]byte("\x7fELF\x02\x01\x01\x00\x00\x00\x00\x00\x00\x00\x00\x00\x02\x00\xb7\x00"))
	f.Fuzz(func(t *testing.T, data []byte) {
		archOf(data)
		if len(entriesOf(data)) > len(data) {
			t.Error("more entries than bytes")
		}
	})
}
