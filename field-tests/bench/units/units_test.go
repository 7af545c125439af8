package units

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"outrider/field-tests/core"
	"outrider/field-tests/linkemu"
	"outrider/field-tests/netns"
	"outrider/field-tests/scenario"
	"outrider/node/api/wire"
)

const (
	unitSize = 8
	rate     = 64_000 // bit/s, of each radio channel and each direction of a backhaul
)

type object = map[string]any

func TestMain(m *testing.M) {
	os.Exit(netns.Main(func() int {
		defer scenario.Clean()
		return m.Run()
	}))
}

// A field is two units. The first node of each is its gateway.
type field struct {
	*scenario.Rig
	b     *testing.B
	world *netns.World
	nodes []*scenario.Box
	ways  []*core.Backhaul
	room  string
	texts int
	seen  sync.Map // when a node showed a text
}

// BenchmarkTwoUnits runs two units of eight real nodes. Each shares a half-duplex channel of
// 64 kb/s with 10 % loss, and has a backhaul of 64 kb/s with a round trip of 600 ms.
// Link bytes include TLS, but not TCP and IP. There are three phases:
//
//   - flash: for four minutes everybody shares a position with a room of all 16 every 30 s,
//     somebody writes to it every 24 s, and a direct FLASH goes to the other unit every 6 s,
//     between nodes that are no gateways. The first seven start their conversations.
//   - routine: two minutes of the same, with a FLASH a minute.
//   - backlog: everybody writes ten texts while the backhauls are cut.
func BenchmarkTwoUnits(b *testing.B) {
	f := newField(b)
	f.part()
	var flashes []time.Duration
	for b.Loop() {
		f.measure("flash", func() { flashes = append(flashes, f.work(240, 6)...) })
		f.measure("routine", func() { f.work(120, 60) })
		f.measure("backlog", f.backlog)
	}
	b.Log(flashes)
	b.ReportMetric(slices.Max(flashes[:unitSize-1]).Seconds(), "first-flash-max-s")
	slices.Sort(flashes)
	b.ReportMetric(flashes[len(flashes)/2].Seconds(), "flash-p50-s")
	b.ReportMetric(flashes[len(flashes)*95/100].Seconds(), "flash-p95-s")
	b.ReportMetric(0, "ns/op")
}

func (f *field) measure(phase string, run func()) {
	link, unique := f.bytes()
	run()
	linkAfter, uniqueAfter := f.bytes()
	f.b.ReportMetric(float64(linkAfter-link), phase+"-link-B")
	f.b.ReportMetric(float64(linkAfter-link)/float64(uniqueAfter-unique), phase+"-link/unique")
}

func (f *field) nextText() string {
	f.texts++
	return fmt.Sprintf("report %d: two vehicles at the bridge, moving north", f.texts)
}

func (f *field) backlog() {
	for _, way := range f.ways {
		way.Cut()
		way.Drop()
	}
	var texts [2][]string
	for i := range 10 * len(f.nodes) {
		from, text := i%len(f.nodes), f.nextText()
		f.post(f.nodes[from], "messages", object{"in": f.room, "text": text}, nil)
		if texts[from/unitSize] = append(texts[from/unitSize], text); from == len(f.nodes)-1 {
			f.arrival(f.nodes[unitSize], text)
		}
	}
	for _, way := range f.ways {
		way.Restore()
	}
	for i, n := range f.nodes {
		for _, text := range texts[1-i/unitSize] {
			f.arrival(n, text)
		}
	}
}

// newField enrols everybody over a wire, and founds the room.
func newField(b *testing.B) *field {
	s := linkemu.Scenario{Seed: 1, Nets: []linkemu.Net{{Name: "wire", Subnet: "10.77.9.0/24", Duplex: "full"}}}
	for i := range 2 * unitSize {
		s.Nodes = append(s.Nodes, fmt.Sprint("n", i+1))
	}
	for u := range 2 {
		s.Nets = append(s.Nets, linkemu.Net{
			Name: fmt.Sprint("air", u), Subnet: fmt.Sprintf("10.77.%d.0/24", u+1), Nodes: s.Nodes[u*unitSize:][:unitSize],
			Duplex: "half", Up: new(false), Rate: rate, Loss: 0.1, DelayMS: 20, JitterMS: 5,
		})
	}
	f := &field{b: b, world: netns.New(b, s), Rig: scenario.NewRig(b).Patient(4 * time.Minute)}
	for i, name := range s.Nodes {
		n := f.Alone(name, scenario.Binary(b), f.world.Addr(name, "wire").String(), f.world.Node(name).Do)
		_, err := n.Init(f.Step())
		f.Must(err)
		f.Must(os.WriteFile(filepath.Join(n.Dir, "outrider.toml"), nil, 0o600))
		if f.nodes = append(f.nodes, n); i == 0 {
			f.Found(n, "eagle", name)
		} else {
			f.Join(f.nodes[0], n, name)
		}
		f.Must(n.Up(f.Step()))
	}
	f.login()
	var room struct{ In string }
	f.post(f.nodes[0], "rooms", object{"title": "Company", "members": s.Nodes[1:]}, &room)
	f.room = room.In
	f.rollCall("in garrison", f.nodes...)
	return f
}

func (f *field) login() {
	for _, n := range f.nodes {
		f.Login(n, n.Name)
		n.API.ShowRooms()
		go n.API.Events(f.b.Context(), func(e scenario.Event) { // ends with the node
			var m wire.Message
			if json.Unmarshal(e.Data, &m) == nil && m.Text != nil {
				f.seen.LoadOrStore(n.Name+*m.Text, time.Now())
			}
		})
	}
}

func (f *field) post(n *scenario.Box, path string, body, out any) {
	f.Await(n.Name+" to accept "+path, func() (bool, error) {
		err := n.API.Do(f.Step(), "POST", "/v1/"+path, body, out)
		return err == nil, err
	})
}

func (f *field) arrival(n *scenario.Box, text string) time.Time {
	var at any
	f.Await(n.Name+" to show "+text, func() (ok bool, _ error) {
		at, ok = f.seen.Load(n.Name + text)
		return ok, nil
	})
	return at.(time.Time)
}

func (f *field) rollCall(where string, speakers ...*scenario.Box) {
	for _, from := range speakers {
		text := from.Name + " " + where
		f.post(from, "messages", object{"in": f.room, "text": text}, nil)
		for _, to := range f.nodes {
			if to != from {
				f.arrival(to, text)
			}
		}
	}
}

// part restarts the units on their radios, and returns when they hear each other through the core.
func (f *field) part() {
	for _, n := range f.nodes {
		f.Must(n.Stop())
	}
	servers, err := core.Start(f.Step(), f.nodes[0].Bin, filepath.Join(f.Dir, "core"))
	f.Must(err)
	f.b.Cleanup(func() { _ = servers.Stop() })
	f.Must(f.world.Apply(linkemu.Change{Net: "wire", Up: new(false)}))
	for u := range 2 {
		f.Must(f.world.Apply(linkemu.Change{Net: fmt.Sprint("air", u), Up: new(true)}))
		gateway := f.nodes[u*unitSize]
		settings, err := servers.Add(f.Step(), gateway.Name)
		f.Must(err)
		var way *core.Backhaul
		f.Must(f.world.Node(gateway.Name).Do(func() (err error) { // it listens in there, and dials out here
			way, err = core.NewBackhaul(settings.Servers)
			return err
		}))
		f.b.Cleanup(func() { _ = way.Close() })
		way.Thin(rate / 8)
		way.Delay(300 * time.Millisecond)
		settings.Servers, f.ways = way.Addrs, append(f.ways, way)
		f.Must(gateway.Append(settings.TOML()))
	}
	for _, n := range f.nodes {
		f.Must(n.Up(f.Step()))
	}
	f.login()
	f.rollCall("in the field", f.nodes[1], f.nodes[unitSize+1])
}

// bytes returns what has crossed both backhauls in both directions, and the size of the distinct items in it.
func (f *field) bytes() (link, unique int64) {
	for u, way := range f.ways {
		var st wire.Core
		f.Await("a gateway to be in sync", func() (bool, error) {
			err := f.nodes[u*unitSize].API.Do(f.Step(), "GET", "/v1/core", nil, &st)
			return st.InSync, err
		})
		up, down, _ := way.Passed()
		f.b.Logf("gateway %d: %d B up, %d B down; %d stored, %d there already, %d fetched, %d B unique", u, up, down, st.Stored, st.Present, st.Pulled, st.UniqueBytes)
		link, unique = link+up+down, unique+st.UniqueBytes
	}
	return link, unique
}

// work returns how long each FLASH took.
func (f *field) work(seconds, flashEvery int) (took []time.Duration) {
	var checks []func()
	chance, tick := rand.New(rand.NewPCG(1, 1)), time.NewTicker(time.Second)
	defer tick.Stop()
	for s := range seconds {
		<-tick.C
		for i, n := range f.nodes {
			if s%30 == i*30/len(f.nodes) {
				f.post(n, "locations", object{"in": f.room, "lat": 48 + chance.Float64(), "lon": 11.5, "live": true}, nil)
			}
		}
		text := f.nextText()
		if s%24 == 3 {
			f.post(f.nodes[1+chance.IntN(len(f.nodes)-2)], "messages", object{"in": f.room, "text": text}, nil)
			checks = append(checks, func() { f.arrival(f.nodes[0], text); f.arrival(f.nodes[len(f.nodes)-1], text) })
		}
		if s%flashEvery == 0 {
			pair, unit := 1+s/flashEvery%(unitSize-1), s/flashEvery%2
			from, to, sent := f.nodes[unit*unitSize+pair], f.nodes[(1-unit)*unitSize+pair], time.Now()
			f.post(from, "messages", object{"to": to.Name, "text": text, "precedence": "flash"}, nil)
			checks = append(checks, func() { took = append(took, f.arrival(to, text).Sub(sent).Round(100*time.Millisecond)) })
		}
	}
	for _, check := range checks {
		check()
	}
	return took
}
