package exercise

import (
	"fmt"
	"slices"
	"sync"
	"time"
)

const (
	speechEvery  = time.Minute
	speechLength = 10 * time.Second
)

// A teamTalk is the push-to-talk channel of one team.
type teamTalk struct {
	talkers []*Talker

	mu     sync.Mutex
	spurts []Spurt
}

// openTalk has each team on a radio open its room's channel, if the plan has speech.
func (c *companyRun) openTalk() error {
	for i, n := range c.plan.Nets {
		if !c.plan.Speech || !n.Team || n.Bps == 0 {
			continue
		}
		team := &teamTalk{}
		c.talk = append(c.talk, team)
		for _, node := range c.on(n.Nodes) {
			t, err := OpenTalker(c.ctx, c.members[node].client(), c.rooms[i])
			if err != nil {
				return fmt.Errorf("%s: %w", Name(node), err)
			}
			team.talkers = append(team.talkers, t)
			c.tasks.Go(func() {
				<-c.ctx.Done()
				t.Close()
			})
		}
	}
	return nil
}

// startSpeech has somebody in each team speak once a minute, for one phase.
func (c *companyRun) startSpeech() {
	for _, team := range c.talk {
		c.repeat(speechEvery, c.plan.Work, func() error {
			s := team.talkers[c.draw(len(team.talkers))].Speak(c.ctx, speechLength)
			team.mu.Lock()
			defer team.mu.Unlock()
			team.spurts = append(team.spurts, s)
			return nil
		})
	}
}

func (c *companyRun) speechDelays() (d Delays) {
	for _, team := range c.talk {
		team.mu.Lock()
		for _, s := range team.spurts {
			d = append(d, s.Delays(team.talkers)...)
		}
		team.mu.Unlock()
	}
	slices.Sort(d)
	return d
}
