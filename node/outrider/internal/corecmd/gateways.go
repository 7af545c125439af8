package corecmd

import (
	"fmt"
	"time"

	"outrider/node/api/wire"
	"outrider/node/outrider/internal/cli"
)

// showGateways lists the other nodes whose backhaul serves this one.
func showGateways(a *cli.App, list []wire.Gateway) {
	for _, g := range list {
		state := "backhaul down"
		switch {
		case g.Silent:
			state = "out of contact"
		case g.ServiceFails:
			state = "backhaul up, but the core's service fails"
		case g.Limited:
			state = "backhaul up, but limited"
		case g.Sharing:
			state = "backhaul up, shares the work"
		case g.Up:
			state = "backhaul up"
		}
		synced := "never synced"
		if !g.Synced.IsZero() {
			synced = "last sync " + dated(g.Synced.Time)
		}
		a.Printf("gateway  %s: %s; last report %s\n         %s, %d waiting\n", cli.Clean(g.Name), state, dated(g.Heard.Time), synced, g.Waiting)
	}
}

func dated(t time.Time) string {
	return fmt.Sprintf("%s (%s ago)", t.Local().Format("2006-01-02 15:04"), max(0, time.Since(t)).Round(time.Second))
}
