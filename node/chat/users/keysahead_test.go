package users

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"outrider/field-tests/tier"
	"outrider/mesh/bundle"
	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/rooms"
	"outrider/node/internal/base/paths"
)

const alphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZ"

// onCommandNet runs a test with n people on a channel of 9.6 kb/s, in the room for everybody.
func onCommandNet(t *testing.T, n int, do func(t *testing.T, q *squad, all string)) {
	inNetwork(t, n, func(t *testing.T, q *squad) {
		q.onChannel(9600)
		q.inContact(n - 1)
		q.in = rooms.BuiltIn(q.all[0].session().Cfg)
		do(t, q, alphabet[:n])
	})
}

// inContact tells all nodes how many neighbours they have.
func (q *squad) inContact(neighbours int) {
	for _, n := range q.nodes {
		n.change(func() { n.neighbours = neighbours })
	}
}

// passFor lets time pass while the nodes of some people hand on what they make, every tick. It
// returns the new bundles.
func (q *squad) passFor(d, tick time.Duration, among string) []bundle.Bundle {
	people := q.who(among)
	var made []bundle.Bundle
	for ; d > 0; d -= tick {
		news := q.submits(func() { q.rest(tick) })
		made = append(made, news...)
		if len(news) > 0 {
			made = append(made, q.submits(func() {
				q.spread(people)
				q.spread(people) // the purges of what was opened
			})...)
		}
	}
	return made
}

// spread hands everything that some nodes hold to all of them.
func (q *squad) spread(people []*device) {
	for _, d := range people[1:] {
		give(d.node, people[0].node)
	}
	for _, d := range people[1:] {
		give(people[0].node, d.node)
	}
	q.rest(10 * time.Millisecond)
}

// fullKeys counts the keys that went to each of n devices in a wrap, with an opening.
func fullKeys(made []bundle.Bundle, n int) float64 {
	count := classes(made)
	return float64(count["routine wrap"]+count["priority wrap"]+count["immediate wrap"]+count["flash wrap"]) / float64(n)
}

func (q *squad) flash(by, text string) chat.Message {
	return must(q.one(by).session().Send(q.t.Context(), chat.Draft{To: q.in, Text: text, Precedence: bundle.Flash}))
}

// keepers returns the names of the keepers of each of the room's trees, newest first.
func (q *squad) keepers(at, all string) (names []string) {
	var members []envelope.Member
	for _, d := range q.who(all) {
		members = append(members, envelope.Member{User: d.user.id, Device: d.id})
	}
	locked(q.t, q.one(at).session(), func(s *Session) error {
		trees, _ := s.parts.Epochs.Ring.Trees(s.parts.Epochs.SealedAs(q.in), members)
		for _, tree := range trees {
			var of string
			for _, m := range tree.Keepers {
				of += q.users[m.User].name
			}
			names = append(names, of)
		}
		return nil
	})
	return names
}

func without(all, some string) string {
	return strings.Map(func(r rune) rune {
		if strings.ContainsRune(some, r) {
			return -1
		}
		return r
	}, all)
}

// wantFlashAtOnce fails unless a FLASH is one bundle, and everybody can open it with the keys that they have.
func (q *squad) wantFlashAtOnce(when, by, all string) chat.Message {
	q.t.Helper()
	var m chat.Message
	q.wantMade(when, map[string]int{"flash message": 1}, func() { m = q.flash(by, when) })
	for _, name := range strings.Split(all, "") {
		if !q.opens(name, by, m) {
			q.t.Errorf("%s: %s lacks the key", when, name)
		}
	}
	return m
}

func TestOneMemberMakesTheFirstKeyAhead(t *testing.T) {
	for _, away := range []int{0, 6} {
		onCommandNet(t, 9, func(t *testing.T, q *squad, all string) {
			// During the set-up, members learn of the last one up to 12 s apart, and late ranks' turns are
			// 4 s apart. A new login makes all count their turns from the same second.
			for _, d := range q.who(all) {
				d.node.svc.Lock(d.user.id)
			}
			for _, d := range q.who(all[away:]) {
				d.unlock()
			}
			made := q.passFor(5*time.Minute, time.Second, all)
			if got := fullKeys(made, len(all)); got != 1 {
				t.Errorf("with %d logged out, %v keys were made, want 1", away, got)
			}
			if convs := must(q.one("I").session().Conversations(t.Context())); len(convs) != 0 {
				t.Errorf("%d conversations are listed before a message, want none", len(convs))
			}
			// The dealer would send the wraps of those who are logged out again, at FLASH.
			writer := without(all[away:], q.keepers("I", all)[0])[:1]
			q.wantFlashAtOnce("the first message", writer, all[away:])
		})
	}
}

// The nodes learn of the slow net only some seconds after the first positions.
func TestPositionsAtPowerOnCauseOneKey(t *testing.T) {
	onCommandNet(t, 12, func(t *testing.T, q *squad, all string) {
		q.onChannel(0)
		made := q.submits(func() { q.locate(all) })
		made = append(made, q.submits(func() { q.rest(15 * time.Second) })...)
		q.onChannel(9600)
		q.spread(q.all)
		made = append(made, q.passFor(5*time.Minute, time.Second, all)...)
		if got := fullKeys(made, len(all)); got != 1 {
			t.Errorf("%v keys were made, want 1", got)
		}
	})
}

// No key reaches another node here, so each member shows when its turn comes.
func TestAPositionOnAFastPathWaitsForItsTurnOnlyAfterALogin(t *testing.T) {
	onCommandNet(t, 12, func(t *testing.T, q *squad, all string) {
		q.onChannel(0)
		made := q.submits(func() { q.locate(all) })
		for _, step := range []struct {
			wait time.Duration
			want float64
		}{{20 * time.Second, 1}, {45 * time.Second, 4}, {50 * time.Second, 12}} {
			made = append(made, q.submits(func() { q.rest(step.wait) })...)
			if got := fullKeys(made, len(all)); got != step.want {
				t.Errorf("%v keys were made after %v more, want %v", got, step.wait, step.want)
			}
		}
	})
	onCommandNet(t, 12, func(t *testing.T, q *squad, all string) {
		q.onChannel(0)
		q.inContact(0) // so no key is made ahead
		q.rest(3 * time.Minute)
		made := q.submits(func() {
			q.locate(all)
			q.rest(2 * time.Second)
		})
		if got := fullKeys(made, len(all)); got != 12 {
			t.Errorf("%v keys were made three minutes after the login, want one by each member", got)
		}
	})
}

// The first member's key does not arrive, because other keys fill the channel.
func TestSubstitutesWaitWhileKeysArrive(t *testing.T) {
	onCommandNet(t, 12, func(t *testing.T, q *squad, all string) {
		const fullKey = 11 * 3000 * 8 * time.Second / 9600
		keysAmidOthers := func(d time.Duration) float64 {
			return fullKeys(q.submits(func() {
				for ; d > 0; d -= time.Second {
					for _, n := range q.nodes {
						n.keyTime.Add(int64(time.Second))
					}
					q.rest(time.Second)
				}
			}), len(all))
		}
		q.rest(time.Minute)
		if got := keysAmidOthers(time.Minute + 12*fullKey); got != 1 {
			t.Errorf("%v keys were made, want 1", got)
		}
		if keysAmidOthers(2*fullKey) == 0 {
			t.Error("no substitute has acted after the longest pause")
		}
	})
}

// No key reaches another node here. The waits of all members would be over on the later path.
func TestMembersDoNotAllActWhenThePathSeemsFaster(t *testing.T) {
	for name, later := range map[string]func(q *squad) paths.State{
		"the slow radio is no longer heard": func(*squad) paths.State { return paths.State{} },
		"contact on a faster channel": func(q *squad) paths.State {
			radio := paths.Radio{Channel: paths.Channel{Name: "radio", RateBps: 9600, Nodes: len(q.nodes)}}
			for _, n := range q.nodes {
				radio.Neighbours = append(radio.Neighbours, n.id)
			}
			return paths.State{Radios: []paths.Radio{radio}}
		},
	} {
		onCommandNet(t, 12, func(t *testing.T, q *squad, all string) {
			q.inContact(0) // so no key is made ahead
			var services []*paths.Service
			for _, who := range strings.Split(all, "") {
				services = append(services, q.observing(who, paths.State{JoiningBps: 600}))
			}
			made := q.submits(func() {
				q.locate(all)
				q.rest(4 * time.Minute)
				for _, s := range services {
					s.Update(later(q))
				}
				q.locate(all)
				q.rest(20 * time.Second)
			})
			if got := fullKeys(made, len(all)); got != 1 {
				t.Errorf("%s: %v keys were made, want only that of the first member", name, got)
			}
		})
	}
}

func TestNodesThatAreCutOffMakeNoKeys(t *testing.T) {
	onCommandNet(t, 9, func(t *testing.T, q *squad, all string) {
		q.inContact(0)
		q.wantMade("an hour of radio silence", nil, func() { q.rest(time.Hour) })
		q.inContact(len(all) - 1)
		if got := fullKeys(q.passFor(5*time.Minute, time.Second, all), len(all)); got != 1 {
			t.Errorf("%v keys are made in contact, want 1", got)
		}
	})
}

func TestTheOldKeyServesUntilTheNextHasSpread(t *testing.T) {
	tier.Slow(t)
	for _, off := range []time.Duration{envelope.RenewalAge, envelope.RefreshAge + time.Hour} {
		onCommandNet(t, 9, func(t *testing.T, q *squad, all string) {
			q.passFor(3*time.Minute, time.Second, all)
			first := q.wantFlashAtOnce("before", "A", all)
			q.spread(q.all)
			q.passFor(time.Minute, time.Second, all)
			var made []bundle.Bundle
			made = append(made, q.submits(func() { q.off(off) })...)
			made = append(made, q.submits(func() { q.rest(time.Minute) })...)
			if got := classes(made)["routine wrap"]; got != len(all) || fullKeys(made, len(all)) != 1 {
				t.Fatalf("after %v: made %v, want one key at ROUTINE", off, classes(made))
			}
			// The new key has reached its issuer alone.
			for _, by := range strings.Split(all, "") {
				q.wantFlashAtOnce("while the key spreads", by, all)
			}
			q.spread(q.all)
			if got := fullKeys(q.passFor(3*time.Hour, time.Minute, all), len(all)); got != 0 {
				t.Errorf("%v more keys were made, want none", got)
			}
			if later := q.wantFlashAtOnce("later", "A", all); q.epochOf("A", later) == q.epochOf("A", first) {
				t.Errorf("after %v: the old key is still in use", off)
			}
		})
	}
}

// Behind a bridge node, a slow net is not known until its nodes are in contact again.
func TestADueKeyServesWhileThePathIsUnknown(t *testing.T) {
	for off, want := range map[time.Duration]float64{envelope.RefreshAge + time.Hour: 1, 2*envelope.RefreshAge + time.Hour: 9} {
		onCommandNet(t, 9, func(t *testing.T, q *squad, all string) {
			q.passFor(3*time.Minute, time.Second, all)
			q.wantFlashAtOnce("before", "A", all)
			q.spread(q.all)
			q.passFor(time.Minute, time.Second, all)
			q.onChannel(0)
			made := q.submits(func() {
				q.off(off)
				q.locate(all)
				q.rest(4 * time.Minute)
			})
			if got := fullKeys(made, len(all)); got != want {
				t.Errorf("after %v switched off, positions caused %v keys, want %v", off, got, want)
			}
		})
	}
}

func (q *squad) epochOf(author string, m chat.Message) (e envelope.EpochID) {
	locked(q.t, q.one(author).session(), func(s *Session) error {
		e = must(s.parts.Hist.Get(m.ID)).Sealed.Epoch
		return nil
	})
	return e
}

// Nobody is logged in long enough to make the next key.
func TestAnOldKeyServesForADayAtMost(t *testing.T) {
	inNetwork(t, 4, func(t *testing.T, q *squad) {
		q.onChannel(9600)
		q.create(false, "BCD")
		first := q.says("A", "first")
		q.meetFor(2 * time.Minute) // until the keyring has stored its age
		for _, n := range q.nodes[1:] {
			n.down()
		}
		visit := func(after time.Duration) envelope.EpochID {
			q.a.down()
			time.Sleep(after) // virtual time
			q.a.up()
			q.one("A").unlock()
			return q.epochOf("A", q.says("A", fmt.Sprint("after ", after)))
		}
		if visit(envelope.RefreshAge) != q.epochOf("A", first) {
			t.Error("the key does not serve when it is first found due")
		}
		second := visit(24 * time.Hour)
		if second == q.epochOf("A", first) {
			t.Error("the key still serves a day later")
		}
		q.rest(2 * time.Minute)
		if visit(envelope.RefreshAge+envelope.DefaultMaxDelay) == second {
			t.Error("a key serves that the others may have destroyed")
		}
	})
}

// Seeds revoke up to four people at once, keepers among them, and log out others.
func TestARemovalCostsAStep(t *testing.T) {
	tier.Slow(t)
	for seed := range uint64(6) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			onCommandNet(t, 17, func(t *testing.T, q *squad, all string) {
				random := rand.New(rand.NewPCG(seed, 76))
				made := q.passFor(3*time.Minute, time.Second, all)
				made = append(made, q.passFor(35*time.Minute, time.Minute, all)...)
				trees := q.keepers("A", all)
				if len(trees) != 2 || fullKeys(made, len(all)) != 2 || len(without(all, trees[0]+trees[1])) != len(all)-6 {
					t.Fatalf("%v keys with the keepers %q, want two with three each, all different", fullKeys(made, len(all)), trees)
				}
				hit, kept := trees[seed%2], trees[1-seed%2]
				others := without(all, hit+kept)
				gone := hit[random.IntN(3):][:random.IntN(2)] + others[:1+random.IntN(3)]
				asleep := kept[:random.IntN(3)]
				for _, d := range q.who(asleep) {
					d.node.svc.Lock(d.user.id)
				}
				rest, writer := without(all, gone), others[len(others)-1:]

				var m chat.Message
				made = q.submits(func() {
					q.change(func() {
						for _, d := range q.who(gone) {
							d.user.revoked, d.user.revokedAt = true, time.Now()
						}
					})
					m = q.flash(writer, "after the capture")
					q.locate(without(others, gone))
					for _, n := range q.nodes {
						n.rosterChanged()
					}
					q.rest(time.Second)
					q.spread(q.all)
				})
				made = append(made, q.passFor(20*time.Second, time.Second, all)...)
				if got := fullKeys(made, 1); got != 0 {
					t.Errorf("removing %s with the keepers %q, %q logged out, cost %v", gone, trees, asleep, classes(made))
				}
				for _, d := range q.who(without(rest, asleep)) {
					if got := texts(q.messages(d)); !slices.Contains(got, "after the capture") {
						t.Errorf("%s has %q after 20 s, want the FLASH too", d.user.name, got)
					}
				}
				for _, name := range strings.Split(gone, "") {
					if q.opens(name, writer, m) {
						t.Errorf("%s has the key of a message after the removal", name)
					}
				}
			})
		})
	}
}

func TestNobodyWaitsLongForKeepersOutOfReach(t *testing.T) {
	onCommandNet(t, 10, func(t *testing.T, q *squad, all string) {
		q.passFor(3*time.Minute, time.Second, all)
		near := without(all, q.keepers("A", all)[0])
		gone, writer := near[:1], near[1:2]
		q.revoke(q.one(gone).user)
		m := q.flash(writer, "cut off")
		if got := q.one(writer).message(m.ID).State; got != chat.StateQueued {
			t.Errorf("while it waits for the keepers the message is %s, want %s", got, chat.StateQueued)
		}
		q.passFor(22*time.Second, time.Second, near) // a full key for eight takes 20 s
		q.wantTexts(near[1:], "cut off")
		if q.opens(gone, writer, m) {
			t.Error("the revoked user has the key")
		}
	})
}

func TestMembersWhoDisagreeStopMakingKeys(t *testing.T) {
	tier.Slow(t)
	onCommandNet(t, 10, func(t *testing.T, q *squad, all string) {
		q.passFor(3*time.Minute, time.Second, all)
		plain := without(all, q.keepers("A", all)[0])
		for _, d := range q.who(plain[1:4]) {
			d.node.hide(q.one(plain[:1]).user)
			d.node.rosterChanged()
		}
		if fullKeys(q.passFor(time.Hour, 10*time.Second, all), len(all)) == 0 {
			t.Fatal("the disagreement has caused no key")
		}
		if made := q.passFor(3*time.Hour, time.Minute, all); len(made) != 0 {
			t.Errorf("with nobody writing, hours later they make %v", classes(made))
		}
	})
}

func TestPositionsCauseNoRoomKey(t *testing.T) {
	for _, c := range []struct {
		rate           uint64
		earlierRelease bool // it opens no position beyond MaxJump
		positions      int
	}{{0, false, 3 * envelope.MaxJump}, {9600, false, 3 * envelope.MaxJump}, {0, true, envelope.MaxJump - 500}, {9600, true, envelope.MaxJump - 500}} {
		inNetwork(t, 4, func(t *testing.T, q *squad) {
			if c.earlierRelease {
				q.change(func() { q.one("D").user.lacks = identity.KindsOf(uint64(content.KindKeysAhead)) })
			}
			q.inContact(3)
			q.onChannel(c.rate)
			q.create(false, "BCD")
			before := q.epochOf("A", q.says("A", "moving"))
			q.meetFor(6 * time.Minute)
			locked(t, q.one("A").session(), func(s *Session) error {
				for range c.positions {
					must(s.parts.Epochs.Ring.DraftLive(before))
				}
				return nil
			})
			position := q.locate("A")
			q.meetFor(time.Minute)
			q.wantPlaces("BCD", map[string]float64{"A": 48})
			if changed := q.epochOf("A", position) != before; changed != c.earlierRelease {
				t.Errorf("%+v: the position has a new key: %t, want %t", c, changed, c.earlierRelease)
			}
		})
	}
}

func TestReadersAreFoundByTheNodesThatTheyState(t *testing.T) {
	inNetwork(t, 4, func(t *testing.T, q *squad) {
		q.create(false, "BCD")
		epoch := q.epochOf("A", q.says("A", "hello"))
		want := func(when, at string) {
			t.Helper()
			var got, want []identity.NodeID
			for _, d := range q.who(at) {
				want = append(want, d.node.id)
			}
			locked(t, q.one("A").session(), func(s *Session) error {
				got = s.parts.Epochs.Readers(epoch)
				return nil
			})
			slices.SortFunc(got, identity.NodeID.Compare)
			slices.SortFunc(want, identity.NodeID.Compare)
			if !slices.Equal(got, want) {
				t.Errorf("%s: the readers are at %v, want %v", when, got, want)
			}
		}
		stopStating := func(who string) {
			n := q.one(who).node
			n.change(func() { n.unmarked = true })
			n.restart()
			q.rest(time.Second)
		}
		want("all state their nodes", "BCD")
		stopStating("D")
		want("one states none, as under opsec", "BC")
		stopStating("C")
		want("most state none", "")
	})
}
