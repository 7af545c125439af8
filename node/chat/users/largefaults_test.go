package users

import (
	"crypto/rand"
	"fmt"
	"slices"
	"testing"
	"time"

	"outrider/field-tests/tier"
	"outrider/mesh/bundle"
	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/internal/chat"
)

func (q *squad) epochsAt(who string) (n int) {
	locked(q.t, q.one(who).session(), func(s *Session) error {
		n = len(s.parts.Epochs.Ring.Epochs(s.parts.Epochs.SealedAs(q.in)))
		return nil
	})
	return n
}

func TestRestoreInALargeRoomStartsFewEpochs(t *testing.T) {
	tier.Slow(t)
	inSquad(t, 14, func(t *testing.T, q *squad) {
		q.create(false, ten+"KLMN")
		q.says("A", "one")
		q.tallied(14)
		early := q.one("C").node.copyFolder()
		q.says("B", "two")
		q.tallied(14)
		before := q.epochsAt("D")
		q.one("C").node.putBack(early, true)
		q.meetFor(time.Minute)
		if got := q.epochsAt("D") - before; got > 3 {
			t.Errorf("one restore: %d new epochs", got)
		}
		q.wantTexts("C", "one", "two")
	})
}

func TestTallyRestoresNobody(t *testing.T) {
	inSquad(t, 10, func(t *testing.T, q *squad) {
		q.create(false, ten)
		q.settle()
		before := q.epochsAt("D")
		locked(t, q.one("J").session(), func(s *Session) error {
			e, _ := s.parts.Epochs.Ring.Newest(s.parts.Epochs.SealedAs(q.in))
			var tl content.Tally
			for slot := range uint16(10) {
				tl.Ticks = append(tl.Ticks, content.Tick{Kind: content.TypeReceipt, ChainRanges: envelope.ChainRanges{Epoch: e, Slot: slot, Ranges: []envelope.Range{{From: 900, To: 900}}}})
			}
			_, err := s.parts.Epochs.SendControl(t.Context(), e, content.TypeTally, must(tl.Encode()), bundle.Priority, time.Hour)
			return err
		})
		q.meetFor(time.Minute)
		if got := q.epochsAt("D") - before; got > 0 {
			t.Errorf("one tally: %d new epochs", got)
		}
	})
}

// K came after the tree. A crashes while removing J; B writes before A is back.
func TestStartReachesAllOrNone(t *testing.T) {
	tier.Sweep(t)
	for step, cut := 1, true; cut; step++ {
		inSquad(t, 11, func(t *testing.T, q *squad) {
			q.create(false, ten)
			q.among("AB")
			q.do("A", q.add("K"))
			q.among("ABK")
			q.a.change(func() { q.a.crashAt = q.a.steps + step })
			_ = q.try("A", q.remove("J"))
			q.a.change(func() { cut = q.a.crashed })
			give(q.a, q.b)
			q.rest(time.Second)
			q.says("B", "meanwhile")
			q.a.restart()
			q.among("ABK")
			if got := texts(q.messages(q.one("K"))); len(got) != 1 {
				t.Errorf("crash at write %d: K has %q, A has %q", step, got, texts(q.messages(q.one("A"))))
			}
		})
	}
}

// One start never reaches C. A later epoch lets C in again, and C gets what was written meanwhile.
func TestMissedStartIsMadeUpFor(t *testing.T) {
	for _, members := range []string{"BCD", ten} {
		inSquad(t, 12, func(t *testing.T, q *squad) {
			q.create(true, members)
			q.settle()
			q.do("A", q.add("K"))
			q.a.change(func() {
				c := q.one("C").node
				for id, h := range q.a.held {
					if c.held[id] == nil && c.watched[h.b.Header.Tag] {
						c.held[id] = &heldBundle{consumed: true, age: 365 * 24 * time.Hour}
					}
				}
			})
			q.settle()
			q.do("B", q.add("L"))
			q.settle()
			q.says("D", "in the next epoch")
			q.settle()
			q.off(envelope.RefreshAge)
			q.says("A", "a week later")
			q.meetFor(2 * time.Minute)
			q.off(2 * time.Hour)
			q.settle()
			if got := texts(q.messages(q.one("C"))); len(got) != 2 {
				t.Errorf("members %s: C has %q", members, got)
			}
		})
	}
}

func TestIssuerIsRevokedWhileAReaderIsAway(t *testing.T) {
	for _, members := range []string{"BCD", ten} {
		inSquad(t, 12, func(t *testing.T, q *squad) {
			q.create(true, members)
			q.settle()
			q.do("D", q.add("K"))
			q.among("ABD")
			q.do("A", q.add("L"))
			q.says("A", "in an epoch of A")
			q.among("ABD")
			q.revoke(q.one("D").user)
			q.meetFor(2 * time.Minute)
			if got := texts(q.messages(q.one("C"))); len(got) != 1 {
				t.Errorf("members %s: C has %q, B has %q", members, got, texts(q.messages(q.one("B"))))
			}
		})
	}
}

func TestTallyAfterASplit(t *testing.T) {
	inSquad(t, 11, func(t *testing.T, q *squad) {
		q.create(true, ten)
		q.settle()
		q.do("A", q.add("K"))
		q.among("AK")
		m := q.says("K", "from the newcomer")
		q.among("AK")
		q.do("B", q.remove("J"))
		q.among("BC")
		give(q.one("K").node, q.one("C").node)
		q.rest(time.Minute)
		q.meetFor(2 * time.Minute)
		q.wantTexts("C", "from the newcomer")
		q.one("K").wantState(m.ID, chat.StateDelivered)
	})
}

func TestTheRemovedGetNoTallies(t *testing.T) {
	inSquad(t, 11, func(t *testing.T, q *squad) {
		q.create(false, ten+"K")
		q.settle()
		q.do("A", q.remove("J"))
		q.meetFor(2 * time.Minute)
		m := q.says("A", "after")
		q.forge("J", "BC", "x", time.Now())
		q.meetFor(2 * time.Minute)
		q.wantTexts("BC", "after")
		q.one("A").wantState(m.ID, chat.StateDelivered)
	})
}

func TestMadeUpDevicesHideNothingFromTheArchive(t *testing.T) {
	inSquad(t, 3, func(t *testing.T, q *squad) {
		keeper := q.join(q.user("Keeper"))
		q.settle()
		q.nameEverywhere(keeper.user)
		q.create(false, "BC")
		q.settle()
		for i := range 2 {
			locked(t, q.one("C").session(), func(s *Session) error {
				ep := s.parts.Epochs
				to, _ := ep.Recipients(q.in)
				warm := map[identity.DeviceID]envelope.EpochID{} // nothing is sent in it
				some, _ := ep.Ring.Newest(ep.SealedAs(q.in))
				for _, r := range to {
					if r.Flags != 0 {
						warm[r.Device] = some
					}
				}
				for range 1000 {
					var r envelope.Recipient
					rand.Read(r.Device[:])
					r.User = q.one("C").user.id
					to, warm[r.Device] = append(to, r), some
				}
				st := must(ep.Ring.StartLarge(to, envelope.LargeOptions{Warm: warm, EpochOptions: envelope.EpochOptions{Group: q.in,
					Header: func(tag identity.Tag, p envelope.PurgeKey) ([]byte, error) {
						h, err := ep.Header(tag, bundle.Priority, time.Hour, bundle.PurgeKey(p), bundle.KindEpoch, 0)
						return h.Raw(), err
					}}}))
				for _, w := range append(st.Wraps, *st.Opening) {
					_ = s.parts.OneSecret.Submit(t.Context(), w)
				}
				if st.Step != nil { // given to A and B alone, below
					b := must(ep.SendControl(t.Context(), st.In, envelope.TypeStart, st.Step, bundle.Priority, time.Hour))
					keeper.node.change(func() { keeper.node.held[b.Rec.ID] = &heldBundle{consumed: true, age: 365 * 24 * time.Hour} })
				}
				in := envelope.Inner{Type: content.TypeText, Sent: uint64(time.Now().UnixMilli()), TTL: 24 * time.Hour, Body: must(content.Text{Text: fmt.Sprint(i)}.Encode())}
				err := s.Cfg.Agent.Submit(t.Context(), must(ep.Seal(st.ID, 0, 24*time.Hour, in, false)).Bundle, nil)
				return err
			})
			q.settle()
		}
		var got []string
		for _, e := range keeper.queue(t) {
			if e.Text != "" {
				got = append(got, e.Text)
			}
		}
		if shown := texts(q.messages(q.one("A"))); !slices.Equal(got, shown) {
			t.Errorf("A shows %q, the archive has %q", shown, got)
		}
	})
}

func TestStartsWithoutOpeningsCostLittle(t *testing.T) {
	tier.Slow(t)
	inSquad(t, 10, func(t *testing.T, q *squad) {
		q.create(false, ten)
		q.settle()
		steps := func() (n int) {
			q.b.change(func() { n = -q.b.steps })
			q.rest(3 * time.Minute)
			q.b.change(func() { n += q.b.steps })
			return n / 3
		}
		q.rest(5 * time.Minute)
		idle := steps()
		locked(t, q.one("J").session(), func(s *Session) error {
			e, _ := s.parts.Epochs.Ring.Newest(s.parts.Epochs.SealedAs(q.in))
			for range 400 {
				id, w := make([]byte, 8), make([]byte, 32)
				rand.Read(id)
				rand.Read(w)
				must(s.parts.Epochs.SendControl(t.Context(), e, envelope.TypeStart, must(identity.Marshal(map[int][]byte{1: id, 2: w})), bundle.Priority, 30*24*time.Hour))
			}
			return nil
		})
		give(q.one("J").node, q.b)
		q.rest(time.Minute)
		if now := steps(); now > idle+2 {
			t.Errorf("writes a minute: idle %d, after 400 starts %d", idle, now)
		}
		q.do("A", q.remove("I"))
		locked(t, q.one("A").session(), func(s *Session) error { return s.parts.Epochs.Ring.Refresh(s.parts.Epochs.SealedAs(q.in)) })
		q.says("A", "cold")
		meet(q.a, q.b)
		q.rest(2 * time.Minute)
		q.wantTexts("B", "cold")
	})
}

func TestRemovalIsKnownDeviceByDevice(t *testing.T) {
	inSquad(t, 10, func(t *testing.T, q *squad) {
		second := q.join(q.one("B").user)
		q.settle()
		q.create(false, ten)
		q.settle()
		q.do("A", q.remove("J"))
		for range 4 {
			q.among("ABCDEFGHI")
		}
		must(second.session().Send(t.Context(), chat.Draft{To: q.in, Text: "leak"}))
		meet(second.node, q.one("J").node)
		q.rest(time.Second)
		if u, got := q.unaware("A"), texts(q.messages(q.one("J"))); u != "J:B" || len(got) != 1 {
			t.Errorf("unaware: %s, and J reads %q", u, got)
		}
	})
}

func TestStepOfAnUnnoticedCopy(t *testing.T) {
	inSquad(t, 11, func(t *testing.T, q *squad) {
		q.create(false, ten)
		q.settle()
		early := q.a.copyFolder()
		for i := range 40 {
			q.says("A", fmt.Sprint(i))
		}
		q.tallied(10)
		q.a.putBack(early, false)
		q.do("A", q.add("K"))
		q.says("A", "after")
		q.among("AK")
		q.says("K", "newcomer")
		q.meetFor(12 * time.Minute)
		if got := texts(q.messages(q.one("B"))); !slices.Contains(got, "after") || !slices.Contains(got, "newcomer") {
			t.Errorf("B has %q", got[40:])
		}
	})
}

// C's tally is under way while C is put back from a copy.
func TestLateTallyOfARestoredDevice(t *testing.T) {
	inSquad(t, 11, func(t *testing.T, q *squad) {
		q.create(false, ten)
		q.settle()
		c, mule := q.one("C").node, q.one("K").node
		early := c.copyFolder()
		q.says("A", "one")
		for range 3 {
			q.among("ABDEFGHIJ")
		}
		give(q.a, c)
		q.rest(time.Minute)
		give(c, mule)
		c.putBack(early, true)
		q.rest(2 * time.Minute)
		give(c, q.a)
		q.rest(time.Second)
		give(mule, q.a)
		q.rest(time.Second)
		q.meetFor(3 * time.Minute)
		q.wantTexts("C", "one")
	})
}
