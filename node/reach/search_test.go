package reach

import (
	"testing"
	"testing/synctest"
	"time"

	"outrider/mesh"
	"outrider/mesh/bundle"
	"outrider/node/config"
	"outrider/node/internal/transport/radio"
)

func TestANodeThatMeasuresNothingDoesNotSearch(t *testing.T) {
	for broadcast, want := range map[string]bool{config.BroadcastAuto: true, config.BroadcastOff: false} {
		c := config.Default()
		c.Mesh.Broadcast = broadcast
		if got := searches(c); got != want {
			t.Errorf("with broadcast %s, searches = %v, want %v", broadcast, got, want)
		}
	}
}

// A lonelyFlash is Mail that holds one FLASH, which nobody confirms.
type lonelyFlash struct{ written time.Time }

func (f lonelyFlash) Undelivered(maxAge time.Duration) (bundle.Precedence, bool) {
	return bundle.Flash, time.Since(f.written) <= maxAge
}

func (lonelyFlash) HeldChanged() <-chan struct{} { return nil }

func TestTheSearchEndsWhenTheMailIsOld(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, mail := NewNear(), lonelyFlash{time.Now()}
		go func() { _ = near.followMail(t.Context(), mail) }()
		for _, want := range []time.Duration{urgentSearchPause, 0} {
			time.Sleep(mesh.MaxSearchAge * 3 / 4)
			if got := time.Duration(near.searchPause.Load()); got != want {
				t.Errorf("after %v the pause is %v, want %v", time.Since(mail.written), got, want)
			}
		}
	})
}

func TestOnlyItsOwnSubnetMakesAnInterfaceThin(t *testing.T) {
	all := []radio.Status{
		{Name: "wlan0", Interface: "wlan0", Mode: radio.Links},
		{Name: "wlan0/routed", Interface: "wlan0", Mode: radio.Sparse, Routed: true},
		{Name: "radio0", Interface: "radio0", Mode: radio.Sparse},
	}
	for iface, want := range map[string]bool{"wlan0": false, "radio0": true} {
		if got := hasThinSubnet(all, iface); got != want {
			t.Errorf("%s is thin = %v, want %v", iface, got, want)
		}
	}
}
