package doctor

import (
	"strings"
	"testing"

	"outrider/node/api/wire"
)

func TestPacketRadios(t *testing.T) {
	one := func(r wire.Radio) Radio { return Radio{Packet: []wire.Radio{r}} }
	for want, radio := range map[string]Radio{
		"":              one(wire.Radio{Up: true, State: "ready", Neighbours: 1, Sent: 50, Received: 100, Damaged: 20}),
		"radio-down":    one(wire.Radio{Problems: []wire.RadioProblem{{Fatal: true}}}),
		"radio-setup":   one(wire.Radio{Up: true, Problems: []wire.RadioProblem{{}}}),
		"radio-budget":  one(wire.Radio{Up: true, State: "budget-spent", Waiting: map[string]int{"messages": 2}}),
		"radio-garbled": one(wire.Radio{Up: true, Damaged: 20}),
		"radio-alone":   one(wire.Radio{Up: true, State: "ready", Sent: 50}),

		"radio-discloses": one(wire.Radio{Up: true, Problems: []wire.RadioProblem{{Disclosure: true}}}),

		"radio-silence radio-silence-unsure": {Silence: wire.Silences{Silences: []wire.Silence{{ForS: 60}}, Warnings: []string{"A device."}}},
	} {
		var got []string
		for _, f := range checkPacketRadios(t.Context(), Env{Running: Running{Radio: radio}}) {
			got = append(got, f.ID)
		}
		if strings.Join(got, " ") != want {
			t.Errorf("found %v, not %q", got, want)
		}
	}
}
