package users

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"outrider/field-tests/tier"
	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// TestRemarksConverge lets people with two devices each write, edit, react and recall, in a
// room (even seeds) or between two. Single bundles arrive in any order, some sealed a second time,
// and clocks differ. In the end all see the same, and nothing that its own author had seen and
// replaced. TALK_SEEDS sets how often.
func TestRemarksConverge(t *testing.T) {
	tier.Sweep(t)
	seeds, _ := strconv.Atoi(os.Getenv("TALK_SEEDS"))
	for seed := range max(seeds, 4) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			inSquad(t, 3-seed%2, func(t *testing.T, q *squad) {
				c := &chatter{squad: q, r: rand.New(rand.NewPCG(uint64(seed), 13)), replaced: map[string]bool{}, last: map[string]string{}}
				q.another(q.one("A").user)
				q.another(q.one("B").user)
				if seed%2 == 0 {
					q.create(true, "BC")
				}
				for _, d := range q.all {
					d.node.change(func() { d.node.skew = time.Duration(c.r.IntN(600)) * time.Second })
					d.send(chat.Draft{To: c.in(d), Text: "hello"})
					q.settle()
				}
				for c.step = range 150 {
					c.act(q.all[c.r.IntN(len(q.all))])
				}
				q.settle()
				q.settle()
				c.check(t)
			})
		})
	}
}

type chatter struct {
	*squad
	r        *rand.Rand
	step     int
	replaced map[string]bool   // texts and reactions; each is made once
	last     map[string]string // by message and user: any remark that was made, "" if one was taken back
}

func (c *chatter) in(d *device) identity.Conversation {
	switch {
	case !c.squad.in.IsZero():
		return c.squad.in
	case d.user == c.one("A").user:
		return with(c.one("B").user.id)
	}
	return with(c.one("A").user.id)
}

func (c *chatter) act(d *device) {
	ctx, mine := c.t.Context(), fmt.Sprint("<", c.step, ">")
	ms := d.list(c.in(d))
	m := ms[max(0, len(ms)-1-c.r.IntN(4))]
	key, _, _ := strings.Cut(m.Text, " ")
	switch n := c.r.IntN(20); {
	case n < 2:
		d.send(chat.Draft{To: c.in(d), Text: fmt.Sprint("m", c.step, " ", mine), ReplyTo: m.ID})
	case n < 7 && key != "hello":
		if _, err := d.talk().Edit(ctx, m.ID, key+" "+mine); err == nil { // many have no right to it
			c.replaced[strings.TrimPrefix(m.Text, key+" ")] = true
		}
	case n < 11 && key != "hello":
		c.react(d, m, key, []string{mine, mine, ""}[c.r.IntN(3)])
	case n == 11 && c.r.IntN(2) == 0:
		_, _ = d.session().Recall(ctx, m.ID) // only who sent it can
	case n == 12:
		c.repeat(d)
	case n == 13 && c.r.IntN(3) == 0:
		d.node.restart()
	default:
		giveSome(c.all[c.r.IntN(len(c.all))].node, d.node, func(all []bundle.Bundle) []bundle.Bundle {
			c.r.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
			return all[:len(all)*2/3]
		})
	}
}

func (c *chatter) react(d *device, m chat.Message, key, sign string) {
	if _, err := d.talk().React(c.t.Context(), m.ID, sign); err != nil {
		return // it was recalled
	}
	for _, r := range m.Reactions {
		if r.By[0].Self {
			c.replaced[r.Sign] = true
		}
	}
	if was, made := c.last[key+" "+d.user.name]; !made || was != "" {
		c.last[key+" "+d.user.name] = sign
	}
}

// repeat sends one of a device's remarks once more, under its first stamp.
func (c *chatter) repeat(d *device) {
	own := slices.DeleteFunc(d.rows(), func(r *history.Record) bool {
		return !r.Remark() || !r.Out || r.Synced || r.Gone || r.Type != chat.TypeReaction
	})
	if len(own) == 0 {
		return
	}
	slices.SortFunc(own, func(a, b *history.Record) int { return int(a.SentMS - b.SentMS) })
	r := own[c.r.IntN(len(own))]
	locked(c.t, d.session(), func(s *Session) error {
		e := must(s.parts.Epochs.EpochFor(c.t.Context(), r.To(), 0))
		return s.Cfg.Agent.Submit(c.t.Context(), must(s.parts.Epochs.Seal(e, 0, time.Hour, must(r.Inner()), false)).Bundle, nil)
	})
}

func (c *chatter) check(t *testing.T) {
	// A recall that overtakes its message leaves no line.
	view := func(d *device) (out []string) {
		for _, m := range d.list(c.in(d)) {
			if m.Quote != nil && m.Quote.Gone {
				m.Quote = nil
			}
			if s := seen(m); s != "[recalled]" {
				out = append(out, s)
			}
		}
		slices.Sort(out)
		return out
	}
	want := view(c.all[0])
	for _, d := range c.all {
		if got := view(d); !slices.Equal(got, want) {
			t.Errorf("%s sees\n%q, A\n%q", d.user.name, got, want)
		}
	}
	for old := range c.replaced {
		if strings.Contains(strings.Join(want, " "), old) {
			t.Errorf("%s was replaced, and stands in %q", old, want)
		}
	}
	for _, m := range c.all[0].list(c.in(c.all[0])) {
		key, _, _ := strings.Cut(m.Text, " ")
		for _, d := range c.all {
			has := slices.ContainsFunc(m.Reactions, func(r chat.Reaction) bool { return r.By[0].ID == d.user.id })
			if c.last[key+" "+d.user.name] != "" && !has {
				t.Errorf("the reaction of %s to %s is lost", d.user.name, key)
			}
		}
	}
}
