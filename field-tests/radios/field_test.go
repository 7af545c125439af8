//go:build field

package radios

import (
	"fmt"
	"testing"
	"time"

	"outrider/field-tests/modems"
	"outrider/field-tests/scenario"
	"outrider/mesh/sim/air"
)

func TestMinutesOnALossyChannel(t *testing.T) {
	t.Parallel()
	for _, k := range kinds {
		t.Run(k.name, func(t *testing.T) {
			t.Parallel()
			r, channel := scenario.NewRig(t).Patient(15*time.Minute), modems.NewAir(t, air.Config{Seed: 1, Loss: 0.1})
			a, b, w := pair(t, r)
			device := k.equip(channel, a, b, w)
			part(a, b, w)
			mishaps := []func(){
				device.Reboot,
				func() { device.Garble([]byte("\x94\xc3\x01\xff\xc0\x00\xdb boot loader\r\n")) },
				func() { device.Unplug(); device.Plug() },
				func() { channel.Jam(5 * time.Second) },
				func() { a.Kill(); a.start() },
			}
			for i, start := 0, time.Now(); i < len(mishaps) || time.Since(start) < 2*time.Minute; i++ {
				mishaps[i%len(mishaps)]()
				talk(a, b, fmt.Sprint("situation report ", i))
			}
			noPlaintext(t, channel, nil, "situation report", a.user, b.user)
		})
	}
}

func TestMinutesOfSilenceOnIP(t *testing.T) {
	t.Parallel()
	silenceOnIP(t, 45*time.Second)
}
