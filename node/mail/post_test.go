package mail

import (
	"testing"
	"time"

	"outrider/mesh"
	"outrider/mesh/bundle"
	"outrider/mesh/cla"
	"outrider/mesh/identity"
	"outrider/node/internal/admin/status"
	"outrider/node/internal/base/paths"
)

func TestTracesAreBounded(t *testing.T) {
	p := New(Deps{})
	id := func(i int) (id bundle.ID) {
		id[0], id[1], id[2] = byte(i>>16), byte(i>>8), byte(i)
		return id
	}
	for i := range maxTraced + 1 {
		p.recordCarrier(mesh.Carried{ID: id(i), Peer: identity.NodeID{byte(i >> 16), byte(i >> 8), byte(i)}})
	}
	if len(p.traces) != maxTraced || len(p.order) != maxTraced {
		t.Errorf("%d traces in %d places, at most %d", len(p.traces), len(p.order), maxTraced)
	}
	if p.traces[id(0)] != nil || p.traces[id(1)] == nil || p.traces[id(maxTraced)] == nil {
		t.Error("not the oldest one was forgotten")
	}
	for i := range maxCarriers + 1 {
		for range 2 { // told again after every link
			p.recordCarrier(mesh.Carried{ID: id(7), Peer: identity.NodeID{byte(i >> 16), byte(i >> 8), byte(i)}, AtReader: i == maxCarriers})
		}
	}
	tr := p.traces[id(7)]
	if len(tr.carriers) != maxCarriers || !tr.atReader {
		t.Errorf("%d carriers, at a reader %v", len(tr.carriers), tr.atReader)
	}
	seen := map[any]bool{}
	for _, c := range tr.carriers {
		if seen[c] {
			t.Errorf("%v stands twice", c.Short())
		}
		seen[c] = true
	}
}

func TestForecastUsesTheMeasuredRate(t *testing.T) {
	now, peers := time.Now(), []identity.NodeID{{1}}
	found := paths.New(paths.Config{}, false)
	found.Update(paths.State{Radios: []paths.Radio{{Channel: paths.Channel{RateBps: 9600, Nodes: 2, Load: 50}, Neighbours: peers}}})
	o := transferOutlook{
		now:      now,
		contacts: map[identity.NodeID][]status.Contact{peers[0]: {{Peer: peers[0], Class: cla.Radio.String(), Start: now.Add(-time.Hour)}}},
		paths:    found,
	}
	// Half of 9.6 kb/s needs 200 s for the bytes alone.
	if f := o.forecast(120_000, mesh.Flow{}, peers); f == nil || f.In < 200*time.Second || f.In > 400*time.Second {
		t.Errorf("%+v", f)
	}
}

func TestNoForecastWithoutProgress(t *testing.T) {
	now, peer := time.Now(), identity.NodeID{1}
	ago := func(s time.Duration) time.Time { return now.Add(-s * time.Second) }
	for name, c := range map[string]struct {
		contact status.Contact
		idle    time.Duration
		want    bool
	}{
		"moving":                    {status.Contact{Class: "lan", Start: ago(600)}, time.Second, true},
		"stopped on a LAN":          {status.Contact{Class: "lan", Start: ago(600)}, 15 * time.Second, false},
		"between two radio frames":  {status.Contact{Class: "radio", Start: ago(600)}, 15 * time.Second, true},
		"stopped on a radio":        {status.Contact{Class: "radio", Start: ago(600)}, 2 * time.Minute, false},
		"the contact has just come": {status.Contact{Class: "lan", Start: ago(2)}, time.Hour, true},
		"moved in the last contact": {status.Contact{Class: "lan", Start: ago(900), End: ago(600)}, 601 * time.Second, true},
		"unused last contact":       {status.Contact{Class: "lan", Start: ago(900), End: ago(600)}, time.Hour, false},
	} {
		o := transferOutlook{now: now, paths: paths.New(paths.Config{}, false), contacts: map[identity.NodeID][]status.Contact{peer: {c.contact}}}
		if got := o.forecast(1e6, mesh.Flow{Idle: c.idle}, []identity.NodeID{peer}) != nil; got != c.want {
			t.Errorf("%s: has a forecast = %v, want %v", name, got, c.want)
		}
	}
}
