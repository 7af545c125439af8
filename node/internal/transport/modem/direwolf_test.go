//go:build field

package modem

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"outrider/field-tests/modems"
	"outrider/field-tests/wait"
)

func TestDirewolfCarriesFrames(t *testing.T) {
	for _, bps := range []int{1200, 9600} {
		t.Run(fmt.Sprint(bps), func(t *testing.T) {
			pair := modems.Direwolves(t, bps)
			var ends [2]*station
			for i, d := range pair {
				ends[i] = run(t, Config{Kind: KISS, Device: d.Addr, AirBps: bps, FrameSize: 1000, Callsign: "UNIT-7"})
				wait.Until(t, "the modem", func() bool { return ends[i].Status().Up })
			}
			random := make([]byte, 1000)
			rand.NewChaCha8([32]byte{}).Read(random)
			for i, frame := range [][]byte{{fend}, pattern(256, 0), random[:200], random} {
				ends[i%2].send(frame)
				wait.Until(t, "the frame", func() bool { return ends[1-i%2].heard(frame) })
			}
			for i, d := range pair {
				sound, computed := d.Airtime(t), ends[i].Status().Used
				if t.Logf("%v of sound, %v computed", sound, computed); computed < sound || computed > sound*11/10 {
					t.Error("the computed airtime must be at most 10 % above the real one, and never below")
				}
			}
		})
	}
}
