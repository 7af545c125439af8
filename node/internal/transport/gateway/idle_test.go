package gateway

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"outrider/mesh"
	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/mesh/wake"
)

// A countedBackhaul changes independently of the gateway's roster.
type countedBackhaul struct {
	*testNode
	looks, waiting atomic.Int32
	progress       wake.Signal
}

func (b *countedBackhaul) Waiting() int                { return int(b.waiting.Load()) }
func (b *countedBackhaul) Progressed() <-chan struct{} { return b.progress.Next() }

func (b *countedBackhaul) Link() Link {
	b.looks.Add(1)
	return b.testNode.Link()
}

func TestSettledGatewaySleepsUntilAnEvent(t *testing.T) {
	for name, c := range map[string]struct {
		from, to        Link
		pending, stored bool
	}{
		"disconnect":          {from: Link{Up: true}},
		"limit":               {from: Link{Up: true}, to: Link{Up: true, Limited: true}},
		"end of a limit":      {from: Link{Up: true, Limited: true}, to: Link{Up: true}},
		"service returns":     {from: Link{ServiceFails: true}, to: Link{Up: true}},
		"backlog at the core": {from: Link{Up: true}, pending: true},
		"backlog here":        {stored: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			g, other := newNode(t, false), newNode(t, true)
			g.stop()
			b := &countedBackhaul{testNode: &testNode{link: c.from, changed: make(chan struct{})}}
			background(t, func(ctx context.Context) { _ = New(g.d).Run(ctx, b) })
			cut := join(g, other)
			pass(10 * time.Second)
			cut()
			pass(3 * time.Minute)
			b.looks.Store(0)
			pass(time.Minute)
			want(t, name+": looks in an idle minute", b.looks.Load(), 0)
			switch {
			case c.pending:
				b.waiting.Store(100)
				b.progress.Notify()
			case c.stored:
				b.waiting.Store(1)
				storeMail(t, g.d.Agent)
			default:
				b.change(func() { b.link = c.to })
			}
			before := g.arrivals()
			pass(4 * gather)
			want(t, name+": statuses", g.arrivals()-before, 1)
		})
	}
}

func storeMail(t *testing.T, agent *mesh.Shell) {
	b, err := bundle.New(bundle.Header{Version: bundle.Version, Tag: identity.Tag{9}, Lifetime: time.Hour, Kind: bundle.KindMessage}, []byte("mail"), 0)
	if err == nil {
		err = agent.Submit(t.Context(), b, mesh.SubmitOptions{})
	}
	if err != nil {
		t.Fatal(err)
	}
}

func TestNewTagSignalsTheUplink(t *testing.T) {
	for _, preset := range []identity.Preset{identity.PresetStandard, identity.PresetOpsec} {
		synctest.Test(t, func(t *testing.T) {
			g := newNode(t, false)
			g.stop()
			d := g.d
			d.Preset = preset
			s := New(d)
			background(t, func(ctx context.Context) { _ = s.Run(ctx, g) })
			pass(time.Minute)
			for len(s.Replanned()) > 0 {
				<-s.Replanned()
			}
			d.Agent.Watch([]identity.Tag{{7}}, nil)
			pass(2 * gather)
			want(t, "signals", len(s.Replanned()), 1)
		})
	}
}
