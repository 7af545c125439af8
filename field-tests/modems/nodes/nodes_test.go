//go:build field

package nodes

import (
	"bytes"
	"io"
	"net"
	"slices"
	"testing"
	"time"

	"outrider/field-tests/linkemu"
	"outrider/field-tests/modems"
	"outrider/field-tests/netns"
	"outrider/field-tests/plainsearch"
	"outrider/field-tests/scenario"
	"outrider/mesh/sim/air"
)

func TestMain(m *testing.M) { scenario.Main(m) }

var users = [2]string{"alexandra", "bartholomew"}

// A pair is two nodes that have a cable between them at first.
type pair struct {
	*scenario.Rig
	t       *testing.T
	world   *netns.World
	nodes   [2]*scenario.Box
	secrets []plainsearch.Needle
}

func newPair(t *testing.T) *pair {
	t.Parallel()
	names, bin := []string{"a", "b"}, scenario.Binary(t)
	p := &pair{t: t, world: netns.New(t, linkemu.Scenario{Nodes: names, Nets: []linkemu.Net{{Name: "cable", Subnet: "10.81.0.0/24"}}})}
	p.Rig = scenario.NewRig(t).Patient(10 * time.Minute)
	for i, name := range names {
		p.nodes[i] = p.Alone(name, bin, p.world.Addr(name, "cable").String(), p.world.Node(name).Do)
		p.Prepare(p.nodes[i], "\n[store]\nfree_floor_mb = 16\n")
		p.secrets = append(p.secrets, plainsearch.Text("a name", users[i]))
	}
	p.Found(p.nodes[0], "squad", users[0])
	p.Join(p.nodes[0], p.nodes[1], users[1])
	for i, b := range p.nodes {
		p.Start(b, users[i])
	}
	return p
}

// forward makes a TCP port of the test reachable in a node's network namespace.
func (p *pair) forward(node int, to string) string {
	l, err := p.world.Node(p.nodes[node].Name).Listen("tcp", "127.0.0.1:0")
	p.Must(err)
	p.t.Cleanup(func() { l.Close() })
	pipe := func(dst, src net.Conn) {
		_, _ = io.Copy(dst, src) // until either end closes
		dst.Close()
	}
	go func() {
		for inner, err := l.Accept(); err == nil; inner, err = l.Accept() {
			if outer, err := net.Dial("tcp", to); err == nil {
				go pipe(inner, outer)
				go pipe(outer, inner)
			} else {
				inner.Close()
			}
		}
	}()
	return l.Addr().String()
}

// leave gives both nodes a radio, lets their users exchange keys, and cuts the cable.
func (p *pair) leave(kind string, devices [2]string, flags ...string) {
	for i, b := range p.nodes {
		_, err := b.CLI(p.Step(), "", append([]string{"radio", "add", kind, devices[i]}, flags...)...)
		p.Must(err)
	}
	p.talk("radio check before we leave")
	p.Must(p.world.Cut("cable", "a", "b"))
}

// talk sends a text each way, and waits until it is shown once and its author knows.
func (p *pair) talk(text string) {
	p.secrets = append(p.secrets, plainsearch.Text("a text", text))
	for i, from := range p.nodes {
		ctx, start := p.Step(), time.Now()
		var sent scenario.Message
		p.Await("the recipient to be known", func() (ok bool, err error) {
			sent, err = from.API.Send(ctx, users[1-i], text)
			return err == nil, err
		})
		p.Await(text, func() (bool, error) {
			inbox, err := p.nodes[1-i].API.Inbox(ctx)
			return len(slices.DeleteFunc(inbox, func(m scenario.Message) bool { return m.Outgoing || m.Words() != text })) == 1, err
		})
		p.Await("the receipt", func() (bool, error) {
			m, err := from.API.Message(ctx, sent.ID)
			return m.State == "delivered", err
		})
		p.t.Logf("%q and its receipt took %v", text, time.Since(start).Round(time.Second))
	}
}

func (p *pair) mustBeUnreadable(frames [][]byte) {
	searcher, err := plainsearch.New(p.secrets)
	p.Must(err)
	capture := bytes.Join(frames, nil)
	hits, err := searcher.Reader("the air", bytes.NewReader(capture))
	p.Must(err)
	planted, err := searcher.Reader("the air", bytes.NewReader(append(capture, users[0]...)))
	p.Must(err)
	if p.t.Logf("%d frames, %d bytes", len(frames), len(capture)); len(hits) > 0 || len(planted) == 0 || len(frames) < 4 {
		p.t.Errorf("a planted name was found %d times; plaintext: %s", len(planted), plainsearch.Summary(hits))
	}
}

func TestNodesTalkThroughDirewolf(t *testing.T) {
	p := newPair(t)
	d := modems.Direwolves(t, 1200)
	heardByA, heardByB := d[0].Monitor(t), d[1].Monitor(t)
	p.leave("kiss", [2]string{p.forward(0, d[0].Addr), p.forward(1, d[1].Addr)})
	p.talk("the bridge at the old mill is open")
	p.talk("we cross it at first light")
	p.mustBeUnreadable(append(heardByA(), heardByB()...))
}

// One node has its radio on a pseudo terminal, the other over TCP.
func TestNodesTalkInRealTime(t *testing.T) {
	for kind, c := range map[string]struct {
		device func(*modems.Air) *modems.Device
		flags  []string
	}{
		"meshtastic": {func(a *modems.Air) *modems.Device {
			return a.Meshtastic(modems.MeshtasticConfig{Preset: "short-fast", Firmware: "2.8.0"})
		}, nil},
		"rnode":  {(*modems.Air).RNode, []string{"--region", "eu868", "--preset", "short-fast"}},
		"kiss":   {func(a *modems.Air) *modems.Device { return a.KISS(9600) }, []string{"--air-rate", "9600"}},
		"serial": {func(a *modems.Air) *modems.Device { return a.Serial(9600) }, nil},
	} {
		t.Run(kind, func(t *testing.T) {
			p := newPair(t)
			channel := modems.NewAir(t, air.Config{Seed: 1, Loss: 0.1})
			a, b := c.device(channel), c.device(channel)
			p.leave(kind, [2]string{a.PTY(), p.forward(1, b.TCP())}, c.flags...)
			p.talk("the bridge at the old mill is open")
			a.Unplug()
			a.Plug()
			b.Garble(bytes.Repeat([]byte("\x94\xc3\x00\x09\xc0\x00noise\xdb"), 100))
			b.Reboot()
			p.talk("we cross it at first light")
			var frames [][]byte
			for _, f := range channel.Frames() {
				frames = append(frames, f.Data)
			}
			if p.mustBeUnreadable(frames); a.Overflows()+b.Overflows() > 0 {
				t.Error("a radio's queue overflowed")
			}
		})
	}
}
