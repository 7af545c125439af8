//go:build field

package moving

import (
	"fmt"
	"testing"
	"time"
)

// Two vehicles drive up and down a line of four posts, always in range of one.
func TestAlong(t *testing.T) {
	longFormOnly(t)
	eachSeedInParallel(t, func(t *testing.T, seed uint64) { play(t, fastRadio, alongPosts+alongVehicles, seed, alongScript) })
}

const alongPosts, alongVehicles = 4, 2

func alongScript(u *unit) {
	const (
		postGap    = 190 // metres
		overshoot  = 100 // metres beyond the outer posts
		legs       = 6
		legTakes   = ((alongPosts-1)*postGap + 2*overshoot) * time.Second / 20 // at 20 m/s
		standStill = 2 * time.Minute
		turnTakes  = 20 * time.Second
	)
	posts, vehicles := u.members[:alongPosts], u.members[alongPosts:]
	for i, m := range posts {
		u.air.place(m.host, point{x: i * postGap})
	}
	moveVehicles := func(fromX, toX int, takes time.Duration) {
		for i, m := range vehicles {
			u.air.move(m.host, point{fromX, roadY + i}, toX, takes)
		}
	}
	fromX, toX := -overshoot, (alongPosts-1)*postGap+overshoot
	moveVehicles(fromX, fromX, 0)
	pings := startPinger(u.t, vehicles[0].host, posts[0].host, time.Second)
	u.pause(standStill)
	var phases []phase
	for leg := range legs {
		moveVehicles(fromX, toX, legTakes)
		name := fmt.Sprint("leg ", leg+1)
		phases = append(phases, u.chatter(pings, phase{name: name, writers: u.ends(), length: legTakes, every: 5 * time.Second}))
		u.pause(turnTakes)
		fromX, toX = toX, fromX
	}
	u.checkPhases(movingFlashLimit, phases...)
}
