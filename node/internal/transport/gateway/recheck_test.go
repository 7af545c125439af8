package gateway

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"outrider/mesh"
	"outrider/mesh/bundle"
	"outrider/mesh/cla"
	"outrider/mesh/cla/memcla"
	"outrider/mesh/identity"
)

func TestGatewaysNoticeThatTheyHaveParted(t *testing.T) {
	for _, class := range []cla.Class{cla.LAN, cla.WiFi} {
		synctest.Test(t, func(t *testing.T) {
			tags := someTags(1, 100)
			a, b := newNode(t, true, tags...), newNode(t, true, tags...)
			la, lb := memcla.Pipe(a.self, b.self, 1, memcla.Options{Class: class, Silence: time.Hour})
			background(t, func(ctx context.Context) { _ = a.d.Agent.AddLink(ctx, la) }, func(ctx context.Context) { _ = b.d.Agent.AddLink(ctx, lb) })
			pass(time.Minute)
			for range 300 {
				pass(time.Second)
				want(t, "tags fetched together", a.fetches(tags)+b.fetches(tags), len(tags))
			}
			la.Cut()
			pass(11 * time.Second)
			want(t, "tags of one after they have parted", a.fetches(tags), len(tags))
			want(t, "tags of the other", b.fetches(tags), len(tags))
			want(t, "shown as sharing", a.Plan().Gateways[0].Sharing, false)
		})
	}
}

func TestAForcedCheckReachesTheGateway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, relay, far := newNode(t, true), newNode(t, false), newNode(t, false)
		g.d.Agent.SetCore(identity.NodeID{0xc0})
		join(g, relay)
		join(relay, far)
		text, err := bundle.New(bundle.Header{Version: 1, Tag: identity.Tag{9}, Lifetime: time.Hour}, []byte("text"), 0)
		want(t, "new", err, nil)
		want(t, "submit", far.d.Agent.Submit(t.Context(), text, mesh.SubmitOptions{}), nil)
		var forced atomic.Int32
		events := g.d.Agent.Events()
		background(t, func(ctx context.Context) {
			defer events.Close()
			for e, err := events.Next(ctx); err == nil; e, err = events.Next(ctx) {
				r, _ := e.(mesh.Recheck)
				if r.Cause == mesh.RecheckForced && slices.ContainsFunc(r.Bundles, func(b mesh.OpenBundle) bool { return b.ID == text.ID() }) {
					forced.Add(1)
				}
			}
		})
		pass(10 * time.Second)
		far.d.Agent.Recheck(text.ID())
		pass(10 * time.Second)
		want(t, "forced checks at the gateway", forced.Load(), 1)
		for range 100 {
			far.d.Agent.Recheck(text.ID())
			pass(100 * time.Millisecond)
		}
		if got := forced.Load(); got > recheckBurst+2 {
			t.Errorf("%d forced checks in 10 s, want at most %d", got, recheckBurst+2)
		}
	})
}

func TestMembersLearnThatTheCoresServiceFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, m := newNode(t, true), newNode(t, false)
		join(g, m)
		for _, link := range []Link{{}, {ServiceFails: true}, {Up: true}} {
			g.change(func() { g.link = link })
			pass(5 * time.Second)
			want(t, "the service fails", m.Plan().Gateways[0].ServiceFails, link.ServiceFails)
		}
	})
}
