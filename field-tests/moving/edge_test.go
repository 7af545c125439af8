//go:build field

package moving

import (
	"testing"
	"time"
)

// One node of four stands at the edge of range, where much of its traffic is lost.
func TestEdge(t *testing.T) {
	longFormOnly(t)
	eachSeedInParallel(t, func(t *testing.T, seed uint64) { play(t, wifiG, 4, seed, edgeScript) })
}

func edgeScript(u *unit) {
	const edgeX = 230 // metres
	for i, m := range u.members {
		u.air.place(m.host, point{y: 10 * i})
	}
	near, far := u.ends()[0], u.ends()[1]
	u.air.place(far.host, point{edgeX, 10})
	pings := startPinger(u.t, far.host, near.host, time.Second)
	edge := u.chatter(pings, phase{name: "edge", writers: []*member{far, near}, length: 150 * time.Second, every: 10 * time.Second})
	u.checkPhases(movingFlashLimit, edge)
}
