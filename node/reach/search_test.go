package reach

import (
	"testing"

	"outrider/node/config"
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
