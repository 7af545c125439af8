package bench

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"outrider/field-tests/core"
	"outrider/field-tests/scenario"
	"outrider/node/api/wire"
)

// BenchmarkCoreReturn times a FLASH text, written after 10,000 routine ones, from the return
// of a backhaul of 64 kb/s with a round trip of 600 ms until its reader's node shows it. The
// backlog waits at the sender (up) and then at the core (down); the other link is fast.
func BenchmarkCoreReturn(b *testing.B) {
	const backlog, returns = 10_000, 5
	r := scenario.NewRig(b).Patient(lineLimit)
	u, err := core.NewUnits(r.Step(), Binary(b), Dir(b))
	b.Cleanup(func() { _ = u.Close() })
	r.Must(err)
	r.Must(u.Raise(r.Step()))
	status := func(box *scenario.Box, what string, is func(wire.Core) bool) {
		r.Await(box.Name+what, func() (bool, error) {
			var s wire.Core
			err := box.API.Do(r.Step(), "GET", "/v1/core", nil, &s)
			return err == nil && is(s), err
		})
	}
	cut := func(box *scenario.Box, way *core.Backhaul) {
		way.Cut()
		way.Drop()
		status(box, " to lose the core", func(s wire.Core) bool { return !s.Up })
	}
	write := func(n int) {
		g, ctx := errgroup.WithContext(r.Step())
		g.SetLimit(16)
		for i := range n {
			g.Go(func() error {
				_, err := u.Alpha.API.Send(ctx, "bob", fmt.Sprint(i, ": the ford by the old mill is clear"))
				return err
			})
		}
		r.Must(g.Wait())
	}
	measure := func(name string, box *scenario.Box, way *core.Backhaul) {
		way.Thin(64_000 / 8)
		way.Delay(300 * time.Millisecond)
		var took []time.Duration
		for i := range returns {
			text := fmt.Sprint(lineAlarm, name, i)
			r.Must(u.Alpha.API.Do(r.Step(), "POST", "/v1/messages", map[string]string{"to": "bob", "text": text, "precedence": "flash"}, nil))
			began := time.Now()
			way.Restore()
			r.Await("FLASH to arrive", func() (bool, error) {
				var latest strings.Builder
				err := u.Bravo.API.Do(b.Context(), "GET", "/v1/conversations", nil, &latest)
				return strings.Contains(latest.String(), text), err
			})
			took = append(took, time.Since(began))
			cut(box, way)
		}
		b.Log(name, took)
		b.ReportMetric(slices.Max(took).Seconds(), name+"-max-s")
		way.Thin(0)
		way.Delay(0)
	}
	for b.Loop() {
		cut(u.Alpha, u.AlphaWay)
		write(backlog + backlog/10) // some cross with each FLASH
		measure("up", u.Alpha, u.AlphaWay)
		cut(u.Bravo, u.BravoWay)
		u.AlphaWay.Restore()
		status(u.Alpha, " to upload all", func(s wire.Core) bool { return s.InSync && s.Stored+s.Present > backlog+backlog/10 })
		measure("down", u.Bravo, u.BravoWay)
		status(u.Bravo, " to tell its backlog", func(s wire.Core) bool {
			b.ReportMetric(float64(s.Pending), "left-at-core")
			return true
		})
		u.BravoWay.Restore()
	}
	b.ReportMetric(0, "ns/op")
}
