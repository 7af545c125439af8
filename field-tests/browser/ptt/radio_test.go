package ptt

import (
	"context"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"outrider/field-tests/browser/rig"
	"outrider/field-tests/linkemu"
	"outrider/field-tests/netns"
	"outrider/field-tests/scenario"
)

// A pair is alice and bob on one net, with an emulated link between their nodes.
type pair struct {
	world      *netns.World
	alice, bob radio
}

// newPair sets up over a good link. That of the profile radio then becomes a shared
// channel of 64 kb/s with 300 ms there and back, which loses 5 %.
func newPair(tb testing.TB, profile string) pair {
	ctx, cancel := context.WithTimeout(tb.Context(), 5*time.Minute)
	tb.Cleanup(cancel)
	names := []string{"alice", "bob"}
	p := pair{world: netns.New(tb, linkemu.Scenario{Nodes: names, Nets: []linkemu.Net{{Name: "air", Subnet: "10.79.0.0/24", Duplex: "half", FrameOH: -ethernet}}})}
	var all []rig.Person
	r := scenario.NewRig(tb).Patient(5 * time.Minute)
	for _, name := range names {
		node := p.world.Node(name)
		box := r.Alone(name, scenario.Binary(tb), p.world.Addr(name, "air").String(), node.Do)
		box.Page = bridge(tb, node)
		_, err := box.Init(ctx)
		rig.Must(tb, err)
		if profile == "radio" { // or the mode would change in the middle of a sentence
			box.Broadcast = "on"
		}
		rig.Must(tb, box.Configure(profile, ""))
		all = append(all, rig.Person{Box: box, User: name, TB: tb, Ctx: ctx})
	}
	alice, bob := all[0], all[1]
	r.Found(alice.Box, "eagle", alice.User)
	r.Join(alice.Box, bob.Box, bob.User)
	for _, person := range all {
		rig.Must(tb, person.Up(ctx))
	}
	bob.Login()
	alice.Login()
	alice.Poll("all keys", func() (bool, error) {
		out, err := alice.CLI(ctx, "", "--json", "user", "list")
		return strings.Count(out, `"has_keys":true`) == len(all), err
	})
	group("Convoy", all...)
	p.alice, p.bob = phone(alice), phone(bob)
	if profile == "radio" {
		rig.Must(tb, p.world.Apply(linkemu.Change{Net: "air", Rate: new(64e3), DelayMS: new(150.0), Loss: new(0.05)}))
	}
	p.alice.listen("Convoy")
	p.bob.listen("Convoy").says("1 of 1")
	p.alice.says("1 of 1")
	return p
}

// bridge passes a port of this loopback on to the same port of a node's, and returns it.
func bridge(tb testing.TB, node *netns.Node) int {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	rig.Must(tb, err)
	tb.Cleanup(func() { l.Close() })
	pass := func(to, from net.Conn) {
		_, _ = io.Copy(to, from)
		to.Close()
	}
	go func() {
		for near, err := l.Accept(); err == nil; near, err = l.Accept() {
			far, err := node.Dial(tb.Context(), "tcp", l.Addr().String())
			if err != nil {
				near.Close()
				continue
			}
			go pass(near, far)
			go pass(far, near)
		}
	}()
	return l.Addr().(*net.TCPAddr).Port
}

const ethernet = 14 // bytes of a frame that a radio does not send

// sent is the bits of IP that alice's node has sent, for whatever reason.
func (p pair) sent() (bits float64) {
	for _, l := range p.world.Report().Links {
		if l.From == "alice" {
			bits += 8 * float64(l.C.TxBytes-ethernet*l.C.TxFrames)
		}
	}
	return bits
}

// figures are those of one spurt.
type figures struct{ kbps, grantMS, earMS, pausedMS float64 }

// spurt has alice hold the key for so many frames, and bob hear her.
func (p pair) spurt(frames int) (f figures) {
	alice, bob := p.alice, p.bob
	forget(alice, bob)
	before := p.sent()
	finish := alice.press()
	alice.spoke(frames)
	finish()
	bob.hears(alice)
	spoken, played := rig.Eval[[]float64](alice.Screen, `ear.captured`), rig.Eval[[]float64](bob.Screen, `ear.spans`)
	var delays []float64
	for i := range min(len(spoken), len(played)) {
		delays = append(delays, played[i]-spoken[i])
	}
	took := 60 * float64(len(played))
	return figures{(p.sent() - before) / took, rig.Eval[float64](alice.Screen, `ear.granted`), median(delays), played[len(played)-1] + 60 - played[0] - took}
}

func median(all []float64) float64 { return slices.Sorted(slices.Values(all))[len(all)/2] }

func TestEveryWordOverARadio(t *testing.T) {
	t.Parallel()
	p := newPair(t, "radio")
	f := p.spurt(sentenceFrames)
	t.Logf("%+v", f)
	if packets := rig.Eval[[]string](p.alice.Screen, `ear.packets`); len(packets[0])/2 < 5*45 {
		t.Errorf("a packet has %d bytes: frames do not share one", len(packets[0])/2)
	}
}

// BenchmarkPTT has real pages speak spurts of 9 s. kb/s is all IP that the speaker's node
// sends from the press until the last frame is played, for the time of the speech.
// grant-ms is from the page's question to the answer, ear-ms from a frame's first sample to
// its sound, without the devices' own delays. Each is the median of the spurts.
func BenchmarkPTT(b *testing.B) {
	for _, profile := range []string{"lan", "radio"} {
		b.Run(fmt.Sprint("profile=", profile), func(b *testing.B) {
			p := newPair(b, profile)
			p.spurt(sentenceFrames) // hands out the key
			all := map[string][]float64{}
			for b.Loop() {
				for range 5 {
					f := p.spurt(150)
					for unit, v := range map[string]float64{"kb/s": f.kbps, "grant-ms": f.grantMS, "ear-ms": f.earMS, "paused-ms": f.pausedMS} {
						all[unit] = append(all[unit], v)
					}
				}
			}
			for unit, values := range all {
				b.ReportMetric(median(values), unit)
			}
			b.ReportMetric(0, "ns/op")
		})
	}
}
