package users

import (
	"bytes"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"outrider/mesh/bundle"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// bobFetches brings all that Alice has written to Bob's phone, and lets her know.
func (p *pair) bobFetches() {
	p.settle()
	for _, m := range p.db.with(p.alice) {
		if err := p.db.session().Fetched(p.t.Context(), []chat.MessageID{m.ID}); err != nil {
			p.t.Fatal(err)
		}
	}
	p.settle()
}

// fromSheet gives Bob a device under his old key. The lost one stays valid.
func (p *pair) fromSheet() *device {
	p.b.down()
	d := p.device(p.bob, p.world.node("charlie").up())
	d.unlock()
	p.nodes = []*node{p.a, d.node}
	return d
}

func TestMailFollowsThePerson(t *testing.T) {
	file := bytes.Repeat([]byte("map"), 9000)
	for name, c := range map[string]struct {
		next   func(*pair) *device
		reason string
	}{
		"recovery sheet": {(*pair).fromSheet, ""},
		"reset":          {(*pair).anew, "sent_to_new_key"},
		"reset while the sender is logged out": {func(p *pair) *device {
			p.a.svc.Lock(p.alice.id)
			defer p.a.restart()
			return p.anew()
		}, "sent_to_new_key"},
	} {
		t.Run(name, func(t *testing.T) {
			scene(t, func(t *testing.T, p *pair) {
				to := with(p.bob.id)
				p.da.text(p.bob, "on the phone")
				p.bobFetches()
				p.da.send(chat.Draft{To: to, Text: "burned", Burn: time.Second})
				p.da.send(chat.Draft{To: to, Text: "expired", TTL: time.Minute})
				recalled := p.da.text(p.bob, "recalled")
				order := p.da.text(p.bob, "at six")
				must(p.da.talk().Edit(t.Context(), order.ID, "at seven"))
				p.da.sendMap(chat.FileDraft{To: to}, file)
				p.settle()
				p.db.readText(with(p.alice.id), "burned")
				must(p.da.session().Recall(t.Context(), recalled.ID))
				p.exchange(time.Minute)
				p.da.wantState(order.ID, chat.StateDelivered)

				next := c.next(p)
				p.exchange(30 * time.Second)
				next.wantTexts(p.alice, "at seven", "")
				wantFile(t, next, file, false)
				if got := p.da.wantState(order.ID, chat.StateDelivered).Reason.Code; got != c.reason {
					t.Errorf("the sender is told %q, want %q", got, c.reason)
				}
				p.a.restart()
				p.exchange(30 * time.Second)
				p.da.wantResent(order.ID, 1)
			})
		})
	}
}

// withoutPrekeys gives a user a further device, whose prekeys cannot be published yet.
func (w *world) withoutPrekeys(u *user) *device {
	visited := w.node("visited").up()
	visited.change(func() { visited.uncertified = true })
	d := w.device(u, visited)
	d.unlock()
	return d
}

func TestMailFollowsToADeviceWhosePrekeysComeAfterItsCertificate(t *testing.T) {
	scene(t, func(t *testing.T, p *pair) {
		next := p.withoutPrekeys(p.bob)
		visited := next.node
		order := p.da.text(p.bob, "at six")
		p.settle()
		p.da.wantState(order.ID, chat.StateDelivered)

		visited.change(func() { visited.uncertified = false })
		p.nodes = append(p.nodes, visited)
		p.exchange(2 * time.Minute)
		next.wantTexts(p.alice, "at six")
	})
}

func TestTheSenderIsAskedBeforeANewKeyGetsMail(t *testing.T) {
	for name, prepare := range map[string]func(p *pair, d *chat.Draft){
		"hardened": func(p *pair, _ *chat.Draft) { p.a.rule(p.alice, chat.Policy{Hardened: true}) },
		"verified": func(p *pair, _ *chat.Draft) {
			must(p.da.session().Trust(p.t.Context(), p.bob.id, chat.Fingerprint(p.bob.id, p.bob.key.Public()), true))
		},
		"release 2":          func(p *pair, _ *chat.Draft) { p.change(func() { p.bob.noFetched = true }) },
		"no read receipts":   func(p *pair, _ *chat.Draft) { p.a.rule(p.bob, chat.Policy{NoReadReceipts: "quiet"}) },
		"it may have burned": func(_ *pair, d *chat.Draft) { d.Burn = time.Minute },
	} {
		t.Run(name, func(t *testing.T) {
			scene(t, func(t *testing.T, p *pair) {
				draft := chat.Draft{To: with(p.bob.id), Text: "at six"}
				prepare(p, &draft)
				agreed, other := p.da.send(draft), p.da.send(draft)
				must(p.da.talk().Edit(t.Context(), agreed.ID, "at seven"))
				p.settle()
				next := p.anew()
				p.exchange(time.Minute)
				// Neither taking note of the new key nor a restart is consent.
				must(p.da.session().Trust(t.Context(), p.bob.id, chat.Fingerprint(p.bob.id, p.bob.key.Public()), false))
				p.a.restart()
				p.exchange(time.Minute)
				if rows := next.rows(); len(rows) != 0 {
					t.Errorf("the new key has %d rows, want none", len(rows))
				}
				failures := must(p.da.session().Failures(t.Context()))
				if len(failures) != 2 || failures[0].Reason.Code != history.FailKeyChanged {
					t.Fatalf("failures = %+v, want both messages with %s", failures, history.FailKeyChanged)
				}
				must(p.da.session().Retry(t.Context(), agreed.ID))
				p.exchange(time.Minute)
				next.wantTexts(p.alice, "at seven")
				p.da.wantState(agreed.ID, chat.StateDelivered)
				p.da.wantState(other.ID, chat.StateFailed)
			})
		})
	}
}

// A message is encrypted for all of a room at once, so one member's repair must leave out another's new key.
func TestAnothersRepairGivesANewKeyNothing(t *testing.T) {
	for _, hardened := range []bool{false, true} {
		group(t, 3, "BC", func(t *testing.T, q *squad) {
			a := q.one("A")
			q.a.rule(a.user, chat.Policy{Hardened: hardened})
			had := q.says("A", "had")
			q.among("AB")
			q.fetchAll("B")
			unseen := q.says("A", "unseen")
			q.among("AB")
			q.a.drop(func(bundle.Header) bool { return true })
			q.bob, q.db = q.one("B").user, q.one("B")
			q.all[1] = q.anew()
			q.nodes = append(q.nodes, q.one("C").node)
			q.exchange(3 * time.Minute)
			q.wantTexts("C", "had", "unseen")
			if hardened {
				q.wantTexts("B")
				a.wantState(unseen.ID, chat.StateFailed)
				must(a.session().Retry(t.Context(), unseen.ID))
				q.exchange(time.Minute)
			}
			q.wantTexts("B", "unseen")
			a.wantState(unseen.ID, chat.StateDelivered)
			a.wantState(had.ID, chat.StateDelivered)
			if slices.ContainsFunc(a.row(had.ID).Devices, func(d history.DeviceRecord) bool { return d.ID == q.one("B").id }) {
				t.Error("the new key is a reader of a message that its person had, want it left out")
			}
		})
	}
}

// Another member's epoch can include a device whose prekeys have not arrived here.
func TestANewKeyWithoutPrekeysIsLeftOutToo(t *testing.T) {
	group(t, 4, "BCD", func(t *testing.T, q *squad) {
		q.says("A", "had")
		q.settle()
		q.fetchAll("B")
		q.settle()
		q.bob, q.db = q.one("B").user, q.one("B")
		q.change(func() { q.a.keyless = q.bob })
		q.all[1] = q.anew()
		q.nodes = append(q.nodes, q.one("C").node, q.one("D").node)
		q.a.svc.Lock(q.one("A").user.id)
		linked := q.another(q.one("D").user)
		q.says("C", "welcome")
		q.settle()
		q.one("A").unlock()
		q.exchange(time.Minute)
		if got := texts(q.messages(linked)); !slices.Contains(got, "had") {
			t.Errorf("D's new device has %q, want the message that D never fetched", got)
		}
		q.wantTexts("B", "welcome")
	})
}

func TestNoEditDisclosesAMessageThatThePersonHad(t *testing.T) {
	scene(t, func(t *testing.T, p *pair) {
		m := p.da.text(p.bob, "at five")
		must(p.da.talk().Edit(t.Context(), m.ID, "at six"))
		must(p.da.talk().Edit(t.Context(), m.ID, "at seven"))
		p.bobFetches()
		must(p.da.talk().Edit(t.Context(), m.ID, "at eight"))
		next := p.anew()
		p.exchange(time.Minute)
		if rows := next.rows(); len(rows) != 0 {
			t.Errorf("the new key has %d rows, want none", len(rows))
		}
	})
}

// resetVerifiedB resets B, whose old key A has verified.
func (q *squad) resetVerifiedB() {
	q.bob, q.db = q.one("B").user, q.one("B")
	must(q.one("A").session().Trust(q.t.Context(), q.bob.id, chat.Fingerprint(q.bob.id, q.bob.key.Public()), true))
	q.resetB()
}

func TestNoRepairGivesAnItemToAKeyThatReplacesAVerifiedOne(t *testing.T) {
	group(t, 3, "BC", func(t *testing.T, q *squad) {
		q.one("A").putItem(q.in, "cache", "bridge")
		q.among("AB")
		q.wantItems("B", "cache=bridge:A")
		q.a.drop(func(bundle.Header) bool { return true })
		q.resetVerifiedB()
		q.exchange(3 * time.Minute)
		q.wantItems("C", "cache=bridge:A")
		q.wantItems("B", "")
	})
}

func TestConsentBeforeThePrekeysHoldsForThatKey(t *testing.T) {
	for _, members := range []string{"B", "BC"} {
		for _, resetAgain := range []bool{false, true} {
			t.Run(fmt.Sprint(members, ", reset again: ", resetAgain), func(t *testing.T) {
				group(t, 3, members, func(t *testing.T, q *squad) {
					a := q.one("A")
					m := q.says("A", "at six")
					must(a.talk().Edit(t.Context(), m.ID, "at seven"))
					q.settle()
					q.change(func() { q.a.keyless = q.all[1].user })
					q.resetVerifiedB()
					q.exchange(time.Minute)
					a.wantState(m.ID, chat.StateFailed)
					must(a.session().Retry(t.Context(), m.ID))
					q.a.restart()
					if resetAgain {
						q.resetB()
					}
					q.change(func() { q.a.keyless = nil })
					q.exchange(time.Minute)
					if resetAgain {
						q.wantTexts("B")
						a.wantState(m.ID, chat.StateFailed)
						must(a.session().Retry(t.Context(), m.ID))
						q.exchange(time.Minute)
					}
					q.wantTexts("B", "at seven")
					a.wantState(m.ID, chat.StateDelivered)
				})
			})
		}
	}
}

// The message waits for another encryption when the keys of all its readers change, so it fails as a whole.
func TestEarlyConsentAfterAllKeysOfARoomChanged(t *testing.T) {
	group(t, 3, "BC", func(t *testing.T, q *squad) {
		a := q.one("A")
		m := q.says("A", "unseen")
		r := a.row(m.ID)
		r.Past = r.Sealings()
		r.Sealed = nil
		s := a.session()
		q.change(func() { q.a.keyless = q.all[1].user })
		q.ok(s.locked(func() error { return s.hist.Save(t.Context(), r) }))
		q.a.rule(a.user, chat.Policy{Hardened: true})
		q.bob, q.db = q.one("C").user, q.one("C")
		q.all[2] = q.anew()
		q.resetVerifiedB()
		q.a.restart()
		q.exchange(time.Minute)
		if got := a.row(m.ID).Fail; got != history.FailKeyChanged {
			t.Fatalf("failure = %q, want %s", got, history.FailKeyChanged)
		}
		must(a.session().Retry(t.Context(), m.ID))
		q.change(func() { q.a.keyless = nil })
		q.exchange(time.Minute)
		q.wantTexts("BC", "unseen")
	})
}

// A restore takes a file's receipts back. Whether the person had the file must outlast that.
func TestAFileFollowsAfterARestoreUnlessItWasComplete(t *testing.T) {
	file := noise(300_000)
	for _, complete := range []bool{false, true} {
		today(t, func(t *testing.T, p *pair) {
			limitLeaves := func(n int) {
				p.a.change(func() {
					for _, b := range p.a.blobs {
						b.limit = n
					}
				})
			}
			backup := p.b.copyFolder()
			p.da.sendMap(chat.FileDraft{To: with(p.bob.id)}, file)
			if !complete {
				limitLeaves(1)
			}
			p.bobFetches()
			limitLeaves(1)
			p.b.putBack(backup, true)
			p.exchange(time.Minute)
			next := p.anew()
			limitLeaves(0)
			p.exchange(time.Minute)
			if got := len(next.files()) == 1; got == complete {
				t.Errorf("complete = %v: the next device has the file = %v, want %v", complete, got, !complete)
			}
		})
	}
}

// resetB gives B a new key on a new node.
func (q *squad) resetB() {
	q.bob, q.db = q.one("B").user, q.one("B")
	q.all[1] = q.anew()
	for _, d := range q.all[2:] {
		q.nodes = append(q.nodes, d.node)
	}
}

func TestUnlistedContentIsWithheldWhereTheSenderWouldBeAsked(t *testing.T) {
	for hardened, want := range map[bool]string{false: "help=911:A underway=ford:A", true: ""} {
		group(t, 3, "BC", func(t *testing.T, q *squad) {
			a := q.one("A")
			q.a.rule(a.user, chat.Policy{Hardened: hardened})
			a.putItem(q.in, "had", "bridge")
			must(a.tryItem(chat.ItemDraft{To: q.in, Key: "help", Body: []byte("911"), Personal: true}))
			q.among("AB")
			a.putItem(q.in, "underway", "ford")
			q.a.drop(func(bundle.Header) bool { return true })
			q.resetB()
			q.exchange(3 * time.Minute)
			q.wantItems("C", "had=bridge:A help=911:A underway=ford:A")
			q.wantItems("B", want)
		})
	}
}

func TestItemsOnTheirWayWaitUntilTheNewKeyIsVerified(t *testing.T) {
	for name, reset := range map[string]func(*squad){
		"verified": (*squad).resetVerifiedB,
		"hardened": func(q *squad) {
			q.a.rule(q.one("A").user, chat.Policy{Hardened: true})
			q.resetB()
		},
	} {
		t.Run(name, func(t *testing.T) {
			group(t, 3, "BC", func(t *testing.T, q *squad) {
				a := q.one("A")
				a.putItem(q.in, "had", "bridge")
				q.settle()
				must(a.tryItem(chat.ItemDraft{To: q.in, Key: "help", Body: []byte("911"), Personal: true}))
				a.putItem(q.in, "moved", "hill")
				reset(q)
				q.exchange(time.Minute)
				fingerprint := chat.Fingerprint(q.bob.id, q.bob.key.Public())
				must(a.session().Trust(t.Context(), q.bob.id, fingerprint, false))
				q.a.restart()
				q.exchange(time.Minute)
				q.wantItems("B", "")

				a.putItem(q.in, "moved", "ford")
				q.exchange(10 * time.Second)
				q.wantItems("B", "moved=ford:A")

				must(a.session().Trust(t.Context(), q.bob.id, fingerprint, true))
				q.exchange(70 * time.Second) // the next review is within a minute
				q.wantItems("B", "help=911:A moved=ford:A")
			})
		})
	}
}

func TestAnEmergencyOnItsWayFollowsAResetUnlessTheKeyWasVerified(t *testing.T) {
	for want, reset := range map[string]func(*squad){"help=911:A": (*squad).resetB, "": (*squad).resetVerifiedB} {
		group(t, 3, "BC", func(t *testing.T, q *squad) {
			a := q.one("A")
			q.a.rule(a.user, chat.Policy{Hardened: true})
			must(a.tryItem(chat.ItemDraft{To: q.in, Key: "help", Body: []byte("911"), Personal: true, Precedence: bundle.Flash}))
			reset(q)
			q.exchange(time.Minute)
			must(a.session().Trust(t.Context(), q.bob.id, chat.Fingerprint(q.bob.id, q.bob.key.Public()), false))
			q.a.restart()
			q.exchange(time.Minute)
			q.wantItems("B", want)
		})
	}
}

func TestItemsForANewMemberLeaveOutANewKeyWhosePersonHadThem(t *testing.T) {
	group(t, 3, "B", func(t *testing.T, q *squad) {
		q.one("A").putItem(q.in, "had", "bridge")
		q.settle()
		q.resetB()
		q.exchange(time.Minute)
		q.do("A", q.add("C"))
		q.exchange(time.Minute)
		q.wantItems("C", "had=bridge:A")
		q.wantItems("B", "")
	})
}

func TestAHardenedNetworkGivesANewKeyNoEarlierPosition(t *testing.T) {
	for hardened, want := range map[bool]int{false: 1, true: 0} {
		scene(t, func(t *testing.T, p *pair) {
			p.a.rule(p.alice, chat.Policy{Hardened: hardened})
			p.da.text(p.bob, "on my way")
			p.bobFetches()
			p.da.text(p.bob, "unseen")
			here := chat.Location{Lat: 48, Lon: 11, Live: true, Fix: &chat.Fix{}}
			must(p.da.session().SendLocation(t.Context(), chat.LocationDraft{To: with(p.bob.id), Location: here}))
			next := p.anew()
			p.exchange(30 * time.Second)
			positions := slices.DeleteFunc(next.with(p.alice), func(m chat.Message) bool { return m.Location == nil })
			if got := len(positions); got != want {
				t.Errorf("hardened = %v: the new key has %d positions, want %d", hardened, got, want)
			}
		})
	}
}

func TestAHardenedNetworkGivesANewKeyNoReaction(t *testing.T) {
	for hardened, want := range map[bool]int{false: 1, true: 0} {
		scene(t, func(t *testing.T, p *pair) {
			p.a.rule(p.alice, chat.Policy{Hardened: hardened})
			m := p.da.text(p.bob, "at six")
			p.bobFetches()
			must(p.da.talk().React(t.Context(), m.ID, "+1"))
			next := p.anew()
			p.exchange(time.Minute)
			if got := len(next.rows()); got != want {
				t.Errorf("hardened = %v: the new key has %d rows, want %d", hardened, got, want)
			}
		})
	}
}

func TestAFileReceiptFromBeforeARestoreCounts(t *testing.T) {
	group(t, 3, "BC", func(t *testing.T, q *squad) {
		a := q.one("A")
		backup := q.b.copyFolder()
		m := a.sendMap(chat.FileDraft{To: q.in}, noise(30_000))
		give(q.a, q.b)
		late := q.submits(func() {
			q.rest(time.Second)
			q.fetchAll("B")
			q.rest(5 * time.Second)
		})
		q.a.drop(func(bundle.Header) bool { return true })
		q.b.putBack(backup, true)
		q.tell()
		q.rest(10 * time.Second)
		give(q.a, q.b)
		q.rest(10 * time.Second)
		give(q.b, q.a)
		q.rest(2 * time.Second)
		a.wantResent(m.ID, 1)
		q.a.deliver(late, func(bundle.Header) bool { return true })
		q.rest(time.Second)
		q.resetB()
		q.exchange(time.Minute)
		if got := len(q.one("B").files()); got != 0 {
			t.Errorf("the new key has %d files, want none", got)
		}
	})
}

func TestListedMailGoesToANewKeyOnlyWithConsent(t *testing.T) {
	for _, sheetFirst := range []bool{false, true} {
		scene(t, func(t *testing.T, p *pair) {
			skipped := p.da.text(p.bob, "skipped")
			p.settle()
			must(0, p.db.session().finder.Skip(t.Context(), with(p.alice.id), p.db.with(p.alice)[0].ID))
			listed := p.da.text(p.bob, "listed")
			p.settle()
			must(0, p.db.session().Served(t.Context(), []chat.MessageID{p.db.find(with(p.alice.id), "listed").ID}))
			p.da.text(p.bob, "unseen")
			p.exchange(10 * time.Second)
			if p.da.wantState(listed.ID, chat.StateDelivered).Fetched {
				t.Error("fetched = true, want false until a client confirms")
			}
			if sheetFirst {
				p.change(func() { p.db.dead = true })
				p.db = p.fromSheet()
				p.exchange(time.Minute)
				p.db.wantTexts(p.alice, "skipped", "listed", "unseen")
			}
			next := p.anew()
			p.exchange(time.Minute)
			next.wantTexts(p.alice, "unseen")
			p.da.wantState(skipped.ID, chat.StateFailed)
			p.da.wantState(listed.ID, chat.StateFailed)
			must(p.da.session().Retry(t.Context(), listed.ID))
			p.exchange(time.Minute)
			p.da.wantState(listed.ID, chat.StateDelivered)
		})
	}
}

func TestNoticesAreDeferredAndRevealNoHiddenReading(t *testing.T) {
	group(t, 4, "BCD", func(t *testing.T, q *squad) {
		c := q.one("C")
		c.node.rule(c.user, chat.Policy{NoReadReceipts: "quiet"})
		m := q.says("A", "one")
		q.settle()
		q.onChannel(24_000)
		early := q.notesMade(func() {
			for _, d := range q.who("BCD") {
				q.ok(d.session().Served(t.Context(), []chat.MessageID{d.find(q.in, "one").ID}))
			}
			q.fetchAll("D")
			q.meetFor(time.Minute)
		})
		if early != 0 {
			t.Errorf("%d notes in the first minute on a slow channel, want none", early)
		}
		q.b.restart()
		q.meetFor(20 * time.Minute)
		for _, d := range q.one("A").row(m.ID).Devices {
			if want := d.ID == q.one("B").id; d.Served != want {
				t.Errorf("notice from %s = %v, want %v", q.users[d.User].name, d.Served, want)
			}
		}
	})
}

// Accounts.Users leaves out a visitor whose visit has ended, so the node may start without their tags.
func TestAFormerVisitorWhoReturnsAfterARestartGetsMail(t *testing.T) {
	scene(t, func(t *testing.T, p *pair) {
		p.da.text(p.bob, "first visit")
		p.settle()
		p.b.down()
		hosted := p.b.hosted
		p.change(func() { p.b.hosted = nil })
		p.b.up()
		synctest.Wait()

		p.change(func() { p.b.hosted = hosted })
		p.db.unlock()
		p.da.text(p.bob, "second visit")
		p.settle()
		p.db.wantTexts(p.alice, "first visit", "second visit")
	})
}
