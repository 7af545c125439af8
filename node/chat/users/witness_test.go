package users

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"outrider/field-tests/tier"
	"outrider/mesh/bundle"
	"outrider/mesh/envelope"
	"outrider/mesh/envelope/room"
	"outrider/node/chat/internal/chat"
)

// C is removed while cut off, and goes on. B gets that before the removal or after it. A gets
// it with B's receipt before or after the messages themselves.
func TestMembersAgreeOnARemovedMembersChanges(t *testing.T) {
	tier.Slow(t)
	for _, kind := range []string{"group", "room", "large"} {
		for _, order := range []string{"removal first", "messages first", "receipt first"} {
			t.Run(kind+"/"+order, func(t *testing.T) {
				inNetwork(t, 3, func(t *testing.T, q *squad) {
					if q.create(kind != "room", "BC"); kind == "room" {
						q.do("A", q.role("C", room.Moderator))
					}
					if kind == "large" {
						q.do("A", q.crowd(7, q.a))
					}
					sop := q.put("A", "", "sop", "1")
					q.meetFor(2 * time.Minute)
					q.do("A", q.remove("C"))
					q.rest(time.Second)
					m := q.says("C", "contact")
					q.ok(q.one("C").drawers().Remove(t.Context(), q.in, sop.ID))
					q.put("C", "", "route", "2")
					texts, files := []string{"contact:late_author"}, "route=2:C"
					if order == "removal first" {
						q.among("AB")
						texts, files = nil, "sop=1:A"
					}
					var ofC []bundle.ID
					q.one("C").node.change(func() { ofC = bySeq(q.one("C").node.held) })
					q.among("BC")
					if q.rest(time.Minute); order == "receipt first" {
						giveSome(q.b, q.a, func(all []bundle.Bundle) []bundle.Bundle {
							return slices.DeleteFunc(all, func(b bundle.Bundle) bool { return slices.Contains(ofC, b.ID()) })
						})
						q.rest(2 * time.Minute)
						q.a.restart()
					}
					q.meetFor(2 * time.Minute)
					for _, d := range q.who("AB") {
						d.wantMarked(q.messages(d), texts...)
					}
					if q.wantDrawer("AB", files); texts == nil {
						q.one("C").wantState(m.ID, chat.StateFailed)
					}
				})
			})
		}
	}
}

// crowd adds users who live on one node.
func (q *squad) crowd(n int, on *node) room.Change {
	c := room.Change{Kind: envelope.OpAdd, Role: room.Member}
	for range n {
		d := q.device(q.user("z"), on)
		d.unlock()
		c.Users = append(c.Users, d.user.id)
	}
	return c
}

func TestRemovedMembersAreNoWitnesses(t *testing.T) {
	inSquad(t, 4, func(t *testing.T, q *squad) {
		q.create(true, "BCD")
		q.settle()
		q.do("A", q.remove("CD"))
		q.among("AB")
		q.says("C", "still here")
		q.among("CD")
		q.meetFor(2 * time.Minute)
		q.wantTexts("D", "still here")
		q.wantTexts("AB")
	})
}

func TestMembersAgreeOnARevokedMembersChanges(t *testing.T) {
	inNetwork(t, 3, func(t *testing.T, q *squad) {
		q.create(false, "BC")
		q.do("A", q.role("C", room.Moderator))
		q.meetFor(2 * time.Minute)
		q.off(8 * 24 * time.Hour) // so that C starts an epoch
		q.says("C", "in time for B")
		q.put("C", "", "route", "2")
		q.among("BC")
		q.tell()
		q.says("C", "late for all")
		q.revoke(q.one("C").user)
		q.meetFor(2 * time.Minute)
		a := q.one("A")
		a.wantMarked(q.messages(a), "in time for B:old_key")
		q.wantDrawer("AB", "route=2:C")

		// What one member opens on purpose makes no witness.
		a.wantRelease(q.one("C").user, 1, 0)
		must(a.session().Read(t.Context(), q.messages(a)[1].ID))
		q.meetFor(2 * time.Minute)
		a.wantMarked(q.messages(a), "in time for B:old_key", "late for all:unverified")
		q.wantTexts("B", "in time for B")
	})
}

func (d *device) wantRelease(of *user, opened, left int) {
	t := d.node.w.t
	t.Helper()
	if o, l, err := d.session().Release(t.Context(), of.id); o != opened || l != left || err != nil {
		t.Errorf("%s opens %d and leaves %d, want %d and %d: %v", d.user.name, o, l, opened, left, err)
	}
}

func TestHeldBackMailIsOpenedOnRequest(t *testing.T) {
	eachEnding(t, func(t *testing.T, name string, end func(*pair, *user)) {
		scene(t, func(t *testing.T, p *pair) {
			p.da.text(p.bob, "last report")
			m := sendFile(t, p.da, p.bob, "map", fileBytes)
			must(p.da.drawers().Save(t.Context(), m.ID, "", ""))
			p.a.svc.Lock(p.alice.id)
			end(p, p.alice)
			p.settle()
			p.db.wantRelease(p.bob, 0, 0)
			mark, opened, left := ":unverified", 2, 1
			if name == "replaced" {
				mark, opened, left = ":old_key", 1, 0
			}
			p.db.wantRelease(p.alice, opened, left)
			p.rest(2 * time.Minute)
			p.b.restart()
			p.settle()
			ms := p.db.with(p.alice)
			if p.db.wantMarked(ms, "last report"+mark, mark); len(ms) == 2 && !slices.Equal(readAll(t, p.db.session(), ms[1].ID), fileBytes) {
				t.Error("another file")
			}
			if saved := must(p.db.drawers().List(t.Context(), with(p.alice.id))).Entries; len(saved) != 1-left {
				t.Errorf("%d saved files", len(saved))
			}
		})
	})
}

// A removes C, and no remaining member hears of it before A's key has ended.
func TestARemovalThatComesLate(t *testing.T) {
	for _, c := range []struct{ ending, also, notice, want string }{
		{"replaced", "", "", "Convoy:ABD"},
		{"replaced", "renames", "C Convoy", "North:ABD"},
		{"revoked", "reaches C", "", "Convoy:BD"},
		{"revoked", "", "C Convoy", "Convoy:BCD"}, // a thief would empty the room
	} {
		t.Run(c.ending+" "+c.also, func(t *testing.T) {
			inSquad(t, 4, func(t *testing.T, q *squad) {
				q.create(false, "BCD")
				if q.meetFor(5 * time.Minute); c.also == "renames" {
					q.do("A", set(room.Edit{Title: new("North")}))
				}
				if q.do("A", q.remove("C")); c.also == "reaches C" {
					q.among("AC")
				}
				a, b := q.one("A").user, q.one("B").session()
				q.a.svc.Lock(a.id)
				endings[c.ending](q.pair, a)
				q.meetFor(3 * time.Minute)
				notice := ""
				for _, r := range must(b.Refused(t.Context())) {
					if r.Code == chat.RefusedRemoval && r.In == q.in {
						notice += r.From[0].Name + " " + r.Title
					}
				}
				if notice != c.notice {
					t.Errorf("B is told %q", notice)
				} else if notice != "" {
					_, _, err := b.Release(t.Context(), a.id)
					q.ok(err)
					q.meetFor(5 * time.Minute)
				}
				q.wantMembers("BD", c.want)
				m := q.says("D", "secret")
				if q.settle(); q.opens("C", "D", m) != strings.HasSuffix(c.want, "CD") {
					t.Error("C's keys do not follow the list of members")
				}
			})
		})
	}
}

func TestANewKeyGetsTheSavedFiles(t *testing.T) {
	for _, c := range []struct{ kind, who, by string }{{"room", "B", "A"}, {"group", "A", "A"}, {"room", "A", "BC"}, {"direct", "A", "A"}} {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			inNetwork(t, 3, func(t *testing.T, q *squad) {
				if q.create(c.kind == "group", "BC"); c.kind == "direct" {
					q.in = with(q.ids("B")[0])
				}
				q.put("A", "", "sop", "1")
				q.meetFor(3 * time.Minute)
				old := q.one(c.who)
				old.node.svc.Lock(old.user.id)
				q.all[c.who[0]-'A'] = q.rekey(old.user)
				q.meetFor(3 * time.Minute)
				got := must(q.one(c.who).drawers().List(t.Context(), q.in)).Entries
				if len(got) != 1 || !strings.Contains(c.by, got[0].By.Name) { // a plain member's copy bears that member's name
					t.Fatalf("%+v", got)
				}
				q.wantDrawer(c.who, "sop=1:"+got[0].By.Name)
				if sent := q.made(func() { q.rest(61 * time.Minute) }); sent > 0 {
					t.Errorf("%d bytes are sent once all have it", sent)
				}
				if c.kind != "direct" {
					q.wantDrawer("C", "sop=1:A")
					q.ok(q.one("A").drawers().Remove(t.Context(), q.in, got[0].ID))
					q.settle()
					q.wantDrawer("ABC", "")
				}
			})
		})
	}
}

func TestARestoredDeviceGetsItsOwnSavedChangesBack(t *testing.T) {
	inNetwork(t, 2, func(t *testing.T, q *squad) {
		q.create(true, "B")
		old := q.put("A", "", "old", "1")
		q.settle()
		backup := q.a.copyFolder()
		q.ok(q.one("A").drawers().Remove(t.Context(), q.in, old.ID))
		q.put("A", "", "new", "2")
		q.settle()
		q.a.putBack(backup, true)
		q.meetFor(5 * time.Minute)
		q.wantDrawer("AB", "new=2:A")
	})
}

func TestMailOfAnUnknownDeviceIsReported(t *testing.T) {
	scene(t, func(t *testing.T, p *pair) {
		p.b.hide(p.alice)
		p.tell()
		p.da.text(p.bob, "hello")
		p.settle()
		p.db.wantHeldBack("")
		p.rest(11 * time.Minute)
		if got := must(p.db.session().Refused(t.Context())); len(got) != 1 || got[0].Code != chat.RefusedUnknownKey {
			t.Errorf("%+v", got)
		}
		p.b.show(p.alice)
		p.settle()
		p.db.wantHeldBack("")
	})
}
