package sim

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"outrider/mesh"
	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/mesh/sim/trace"
)

const (
	policyBytes = 1000 // a sealed policy for some 40 members
	policyNodes = 50
)

// BenchmarkPolicy50 is the virtual time from a push until 50 nodes have the policy, beside
// the earliest that the contacts allow. It is the mean of five pushes, by the writers and at
// the moments of messages spread over the first half of the workload, which goes on
// meanwhile. The trace is tac157 in the folder that OUTRIDER_TRACES names, else a drawn one.
func BenchmarkPolicy50(b *testing.B) {
	name, tr := "drawn", crowd(b, 60, 4*time.Hour, 1)
	load := tr.Draw(1)
	if dir := os.Getenv("OUTRIDER_TRACES"); dir != "" {
		name, tr = "tac157", open(b, filepath.Join(dir, "tac157.csv.gz"), trace.Read)
		load = open(b, filepath.Join(dir, "tac157.load.csv"), func(in io.Reader) ([]trace.Message, error) { return trace.ReadLoad(in, tr) })
	}
	for _, rate := range []int64{250_000, 8000} {
		b.Run(fmt.Sprintf("trace=%s/kbps=%d", name, rate/125), func(b *testing.B) {
			const pushes = 5
			var took, earliest time.Duration
			for b.Loop() {
				took, earliest = 0, 0
				for i := range pushes {
					m := load[len(load)*(i+1)/(2*pushes)]
					t, e := spreadPolicy(b, tr, load, m.From, m.At, rate)
					b.Logf("from node %d at %v: %v, at the earliest %v", m.From, m.At, t, e)
					took, earliest = took+t, earliest+e
				}
			}
			b.ReportMetric(took.Seconds()/pushes, "s")
			b.ReportMetric(earliest.Seconds()/pushes, "earliest-s")
			b.ReportMetric((took-earliest).Seconds()/pushes, "behind-s")
		})
	}
}

func TestPolicySpreadsNearlyAsFastAsContactsAllow(t *testing.T) {
	tr := crowd(t, 60, 4*time.Hour, 1)
	took, earliest := spreadPolicy(t, tr, nil, 0, 10*time.Minute, 250_000)
	if took < earliest || took > earliest+earliest/10+10*time.Second {
		t.Errorf("%v, at the earliest %v", took, earliest)
	}
}

// spreadPolicy plays a trace from ten minutes before a push.
func spreadPolicy(tb testing.TB, tr *trace.Trace, load []trace.Message, admin int, at time.Duration, rate int64) (took, earliest time.Duration) {
	tb.Helper()
	_, end := tr.Span()
	o := Options{Rate: rate, TTL: 6 * time.Hour, From: max(0, at-10*time.Minute), Until: end}
	p := &player{World: NewWorld(1), o: o, medium: MediumOf(rate), trace: tr.Window(o.From, end)}
	p.now, p.mail = o.From, NewMail(p.World)
	tag, mail, have := identity.Tag{0xc0}, p.Hooks.Event, map[int]bool{admin: true}
	var policy parcel
	policy.wrap(bundle.Header{Tag: tag, Precedence: bundle.Priority, Lifetime: 365 * 24 * time.Hour, Kind: bundle.KindControl}, make([]byte, policyBytes))
	p.Hooks.Hangup, p.Hooks.Wrong = p.hangup, tb.Fatalf
	p.Hooks.Judge = func(*Node, []byte) mesh.Judgement {
		return mesh.Judgement{Code: mesh.VerdictAccept, Key: [16]byte{1}, Number: 1}
	}
	p.Hooks.Event = func(n *Node, ev mesh.Event) {
		if a, ok := ev.(mesh.Arrived); ok && a.ID == policy.bundle.ID() {
			have[n.Index] = true
		} else {
			mail(n, ev)
		}
	}
	for i := range tr.Names {
		p.boot()
		p.Nodes[i].Step(mesh.Watched{Add: []identity.Tag{tag}})
	}
	p.planContacts()
	p.planLetters(load)
	p.After(at-p.now, func() { p.Nodes[admin].Submit(policy.bundle, nil, mesh.SubmitOptions{Urgent: true}, func(error) {}) })
	for len(have) < policyNodes {
		if !p.Next(end) {
			tb.Fatalf("only %d nodes have the policy when the trace ends", len(have))
		}
	}
	paths, arrivals := trace.NewPaths(tr), make([]time.Duration, len(tr.Names))
	for i := range arrivals {
		arrivals[i], _ = paths.Reach(trace.Message{At: at, From: admin, To: i, Size: policyBytes}, end, rate)
	}
	slices.Sort(arrivals)
	return p.now - at, arrivals[policyNodes-1] - at
}
