package gateway

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"outrider/mesh/identity"
)

// A countedBackhaul changes independently of the gateway's roster.
type countedBackhaul struct {
	*testNode
	looks atomic.Int32
}

func (b *countedBackhaul) Link() Link {
	b.looks.Add(1)
	return b.testNode.Link()
}

func TestSettledGatewaySleepsUntilItsLinkChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newNode(t, false)
		g.stop()
		b := &countedBackhaul{testNode: &testNode{link: Link{Up: true}, changed: make(chan struct{})}}
		background(t, func(ctx context.Context) { _ = New(g.d).Run(ctx, b) })
		pass(2 * time.Minute)
		if n := b.looks.Load(); n > 20 {
			t.Errorf("got %d looks in two idle minutes, want at most 20", n)
		}
		before := g.arrivals()
		b.change(func() { b.link.Up = false })
		pass(4 * gather)
		want(t, "statuses after a disconnect", g.arrivals()-before, 1)
	})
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
