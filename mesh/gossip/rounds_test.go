package gossip

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestRoundsRestAndKeepTheirPhase(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 40*time.Second)
		defer cancel()
		active, start := make(activity, 1), time.Now()
		time.AfterFunc(25300*time.Millisecond, active.note)
		var got []float64
		active.runRounds(ctx, time.Second, func() {
			at := time.Since(start).Seconds()
			got = append(got, at)
			if at == 27 {
				active.note() // this round has sent a packet
			}
		})
		if want := []float64{1, 2, 22, 26, 27, 28, 29}; !slices.Equal(got, want) {
			t.Errorf("rounds at %v s, want %v", got, want)
		}
	})
}
