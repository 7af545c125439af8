//go:build field

package moving

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"outrider/field-tests/exercise"
	"outrider/field-tests/wait"
)

const (
	speechLength = 6 * time.Second
	// liveLimit is the greatest delay at which a packet of speech still counts as heard live.
	liveLimit      = 3 * time.Second
	minPercentLive = 99
)

// A talkChannel is the room's push-to-talk channel, with everybody on it.
type talkChannel struct {
	u       *unit
	talkers []*exercise.Talker // in the order of the members
	// These add up the speech for each listener. They count time, because packets vary in length.
	spoken, heardLive time.Duration
}

// openTalk returns when all see each other on the channel.
func (u *unit) openTalk() *talkChannel {
	u.t.Helper()
	c := &talkChannel{u: u}
	for _, m := range u.members {
		talker, err := exercise.OpenTalker(u.t.Context(), m.api, u.room)
		u.rig.Must(err)
		u.t.Cleanup(talker.Close)
		c.talkers = append(c.talkers, talker)
	}
	u.await(wait.Limit, "all to see each other on push-to-talk", func() bool {
		return !slices.ContainsFunc(c.talkers, func(t *exercise.Talker) bool { return t.Listeners() < len(c.talkers) })
	})
	return c
}

// speak has a member speak once, and counts what the others hear live.
func (c *talkChannel) speak(speaker *member) {
	u := c.u
	u.t.Helper()
	own := c.talkers[slices.Index(u.members, speaker)]
	spurt := own.Speak(u.t.Context(), speechLength)
	u.pause(liveLimit)
	var byListener []string
	for _, listener := range c.talkers {
		if listener == own {
			byListener = append(byListener, "speaker")
			continue
		}
		packets := spurt.Delays([]*exercise.Talker{listener})
		live, _ := slices.BinarySearch(packets, liveLimit)
		c.spoken += speechLength
		c.heardLive += speechLength * time.Duration(live) / time.Duration(len(packets))
		byListener = append(byListener, strconv.Itoa(live)+"/"+strconv.Itoa(len(packets)))
	}
	u.t.Logf("packets heard live along the column: %s; p95 %s", strings.Join(byListener, " "), seconds(spurt.Delays(c.talkers).Percentile(95)))
	if spurt.Refusal != "" {
		u.t.Logf("%s was refused or stopped: %s", speaker.Name, spurt.Refusal)
	}
}

func (c *talkChannel) checkHeardLive() {
	c.u.t.Helper()
	c.u.atLeastPercent("speech heard live", 100*c.heardLive.Seconds()/c.spoken.Seconds(), minPercentLive)
}
