package week

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"outrider/node"
	"outrider/node/api/wire"
	"outrider/node/config"
	"outrider/node/fleet/boot"
	"outrider/node/home"
)

// TestTrialTimeFollowsThePath runs trials on a node with the default profile. The time in which it
// must find a neighbour depends on how it reaches them, also when a trial's restart has left it alone.
// Settings stand in for an update: both take their times from the same place.
func TestTrialTimeFollowsThePath(t *testing.T) {
	const onLAN, onRadio = 5 * time.Minute, 45 * time.Minute
	for name, layout := range map[string]pathLayout{
		"IP radio":     {bps: 4800, gate: -1},
		"packet radio": {bps: 4800, gate: -1, packet: true},
	} {
		t.Run(name, func(t *testing.T) {
			home.SealAtFloor()
			dir, pool := scratch(t), newRealTimePool()
			defer pool.close()
			synctest.Test(t, func(t *testing.T) {
				time.Sleep(time.Until(began))
				s := newTrialSite(newPathSite(t, 0, layout, dir, pool))
				for _, b := range s.boards {
					defer s.halt(b)
					s.must(b.up())
				}
				s.joinLAN()
				time.Sleep(time.Minute)
				s.addRadios()
				s.checkTrials("on a LAN with a spare radio", onLAN)
				s.cutWire()
				time.Sleep(10 * time.Minute)
				s.checkTrials("on the radio", onRadio)
				s.joinLAN()
				time.Sleep(10 * time.Minute)
				s.checkTrials("back on the LAN", onLAN)
			})
		})
	}
}

// A trialSite plays the supervisor of the admin's node, which can give itself orders while it is alone.
type trialSite struct {
	*pathSite
	admin    *board
	restarts chan struct{}
	orders   int
}

func newTrialSite(site *pathSite) *trialSite {
	s := &trialSite{pathSite: site, admin: site.boards[0], restarts: make(chan struct{}, 1)}
	equip := s.admin.adjustOptions
	s.admin.adjustOptions = func(o *node.Options, l *nodeRun) {
		equip(o, l)
		o.Box.File = func() (config.Config, error) { return config.Default(), nil }
		o.Box.Restart = func() { s.restarts <- struct{}{} }
	}
	return s
}

// checkTrials runs one trial among the neighbours, and one after they have left during its restart.
func (s *trialSite) checkTrials(when string, want time.Duration) {
	if got := s.beginTrial(); got != want {
		s.t.Errorf("%s: the time to find a neighbour is %v, want %v", when, got, want)
	}
	for _, b := range s.boards[1:] {
		s.must(b.down())
	}
	s.must(s.admin.up())
	if got := s.beginTrial(); got != want {
		s.t.Errorf("%s, alone after the restart: the time to find a neighbour is %v, want %v", when, got, want)
	}
	for _, b := range s.boards {
		s.must(b.up())
	}
	time.Sleep(5 * time.Minute)
}

// beginTrial orders new settings, stops the node when it asks for that, and lets the trial pass.
func (s *trialSite) beginTrial() (within time.Duration) {
	s.orders++
	order := wire.NodesCall{Node: s.admin.id.String(), Set: map[string]string{"store.free_floor_mb": fmt.Sprint(16 + s.orders)}, AdminPassword: adminPassword}
	run := s.admin.running()
	s.must(run.socket.request(s.t.Context(), apiCall{method: "POST", path: "/v1/nodes/settings", body: order}, nil))
	select {
	case <-s.restarts:
	case <-time.After(time.Minute):
		s.t.Fatal("no trial has begun a minute after the order")
	}
	place := run.home.Place()
	state, err := boot.Load(place)
	s.must(err)
	within = state.Trial.Within
	state.Trial = nil
	s.must(state.Save(place))
	s.must(s.admin.down())
	return within
}
