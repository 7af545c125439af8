package broadcast

import (
	"math/rand/v2"
	"testing"
	"time"

	"outrider/field-tests/halfduplex"
)

// A node that sends a file hears few frames that have waited, so it may never measure the keying itself.
func TestShortFramesAreTimedOnceTheRateIsKnown(t *testing.T) {
	const bps, probeBytes, short, full = 153_600, 104, 60, 1200
	const slowKeying = 300 * time.Millisecond
	for name, c := range map[string]struct {
		probed, keying time.Duration // the keying during the probes, and afterwards
		early          int           // short frames that arrive while the rate is that of the probes
	}{
		"probes alone":             {slowKeying, slowKeying, 0},
		"a sample at their rate":   {slowKeying, slowKeying, 1},
		"samples at their rate":    {slowKeying, slowKeying, 7},
		"no keying":                {0, 0, 0},
		"the probes were too slow": {slowKeying, 0, 1},
	} {
		airtime := func(size int) time.Duration { return halfduplex.Airtime(size+testOverhead, bps, c.keying) }
		probe := halfduplex.Airtime(probeBytes, bps, c.probed)
		rate := int64(probeBytes * time.Second / probe)
		e := New(0, Config{Self: 1, FrameSize: full, Overhead: testOverhead, Rate: rate, ProbeAirtime: probe, Rand: rand.NewPCG(1, 1), Host: &station{}})
		for range c.early {
			e.meter.sampleShort(150, airtime(150))
		}
		for range 7 {
			e.meter.sample(0, full, airtime(full))
		}
		if got, want := e.meter.air(short), airtime(short); got < want*9/10 || got > want*11/10 {
			t.Errorf("%s: a short frame is taken to need %v, want about %v", name, got, want)
		}
	}
}
