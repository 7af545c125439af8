package users

import (
	"bytes"
	"fmt"
	"slices"
	"testing"
	"time"

	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/internal/chat"
)

// tell has every node look at the roster, a while after the last bundle has arrived.
func (w *world) tell() {
	w.rest(2 * time.Second)
	for _, n := range w.nodes {
		n.rosterChanged()
	}
	w.rest(2 * time.Second)
}

// rekey gives a user the next generation of keys, on a new node.
func (p *pair) rekey(u *user) *device {
	p.tell()
	key := must(identity.NewPrivateKey())
	c := must(identity.Issue(p.network, p.admin, p.year(identity.Certificate{Class: identity.ClassUser, Subject: u.id[:], Key: key.Public(), Generation: u.chain[0].Generation + 1})))
	p.change(func() {
		u.key, u.chain, u.revoked = key, identity.Chain{c, p.cert}, false
		for _, d := range u.devices {
			d.dead = true
		}
	})
	d := p.device(u, p.world.node(u.name+"2"))
	d.node.up()
	d.unlock()
	p.tell()
	return d
}

// endings are the ways in which a key ends.
var endings = map[string]func(p *pair, u *user){
	"revoked":  func(p *pair, u *user) { p.tell(); p.revoke(u) },
	"replaced": func(p *pair, u *user) { p.rekey(u) },
	"revoked and added again": func(p *pair, u *user) {
		p.tell()
		p.revoke(u)
		p.rekey(u)
	},
	"expired": func(p *pair, u *user) {
		p.tell()
		p.change(func() { u.ended, u.devices[0].dead = true, true })
		p.rest(2 * time.Minute)
	},
}

func eachEnding(t *testing.T, do func(t *testing.T, name string, end func(*pair, *user))) {
	for name, end := range endings {
		t.Run(name, func(t *testing.T) { do(t, name, end) })
	}
}

func marked(ms []chat.Message) (out []string) {
	for _, m := range ms {
		out = append(out, m.Text+":"+m.Reason.Code)
	}
	return out
}

func (d *device) wantMarked(ms []chat.Message, want ...string) {
	d.node.w.t.Helper()
	if got := marked(ms); !slices.Equal(got, want) {
		d.node.w.t.Errorf("%s has %q, want %q", d.user.name, got, want)
	}
}

func (d *device) wantHeldBack(want string) {
	d.node.w.t.Helper()
	got := ""
	for _, r := range must(d.session().Refused(d.node.w.t.Context())) {
		got += fmt.Sprint(r.Code, " ", r.Count, " ", r.From[0].Name)
	}
	if got != want {
		d.node.w.t.Errorf("%s is told %q, want %q", d.user.name, got, want)
	}
}

func TestMailThatCameBeforeAKeyEndedIsShown(t *testing.T) {
	eachEnding(t, func(t *testing.T, _ string, end func(*pair, *user)) {
		scene(t, func(t *testing.T, p *pair) {
			p.b.svc.Lock(p.bob.id)
			p.da.text(p.bob, "last report") // in an epoch that Bob's node does not know yet
			must(p.da.session().SendFile(t.Context(), chat.FileDraft{To: with(p.bob.id), Name: "map"}, bytes.NewReader(fileBytes)))
			p.settle()
			p.a.svc.Lock(p.alice.id)
			end(p, p.alice)
			p.b.restart()
			p.rest(time.Minute)
			ms := p.db.with(p.alice)
			p.db.wantMarked(ms, "last report:old_key", ":old_key")
			if len(ms) == 2 && !bytes.Equal(readAll(t, p.db.session(), ms[1].ID), fileBytes) {
				t.Error("another file")
			}
			p.db.wantHeldBack("")
		})
	})
}

// Mail that was sent in time and arrives late cannot be told from a thief's backdated mail.
func TestMailThatCameAfterAKeyEnded(t *testing.T) {
	eachEnding(t, func(t *testing.T, name string, end func(*pair, *user)) {
		for _, known := range []bool{false, true} { // the epoch
			scene(t, func(t *testing.T, p *pair) {
				var want []string
				if known {
					p.da.text(p.bob, "zero")
					p.settle()
					want = []string{"zero:"}
				}
				p.da.text(p.bob, "dated before")
				p.a.svc.Lock(p.alice.id)
				end(p, p.alice)
				held := "old_key 1 Alice"
				if name == "replaced" {
					want, held = append(want, "dated before:old_key"), ""
				}
				for range 2 {
					p.b.restart() // which uses arrival numbers again
					p.settle()
					p.db.wantMarked(p.db.with(p.alice), want...)
					p.db.wantHeldBack(held)
					if cs := must(p.db.session().Conversations(t.Context())); len(cs) != 1 {
						t.Errorf("%d conversations", len(cs))
					}
				}
			})
		}
	})
}

func TestAReplacedKeyChangesNothingThatIsHere(t *testing.T) {
	scene(t, func(t *testing.T, p *pair) {
		m := p.da.text(p.bob, "hold the bridge")
		p.settle()
		p.rekey(p.alice)
		must(p.da.session().Recall(t.Context(), m.ID))
		p.settle()
		p.db.wantMarked(p.db.with(p.alice), "hold the bridge:")

		p.a.down()
		p.b.down()
		p.nodes[2].down()
		time.Sleep(29 * 24 * time.Hour)
		p.a.up()
		p.da.unlock()
		p.rest(time.Second)
		locked(t, p.da.session(), func(s *Session) error {
			e := must(s.parts.Hist.Get(m.ID)).Sealed.Epoch
			in := envelope.Inner{Type: content.TypeText, Sent: uint64(time.Now().UnixMilli()), TTL: 7 * 24 * time.Hour, Body: must(content.Text{Text: "a month later"}.Encode())}
			return s.Cfg.Agent.Submit(t.Context(), must(s.parts.Epochs.Seal(e, 0, in.TTL, in, false)).Bundle, nil)
		})
		p.a.down()
		time.Sleep(2 * 24 * time.Hour)
		p.b.up()
		p.db.unlock()
		p.settle()
		if p.db.has(p.alice, "a month later") {
			t.Error("a replaced key writes for ever")
		}
		p.db.wantHeldBack("old_key 1 Alice")
	})
}

// A stolen user key certifies devices, and a join link that was used twice makes an impostor.
func TestADeviceThatWasNeverBelievedHasNoPast(t *testing.T) {
	for _, frozen := range []bool{false, true} {
		scene(t, func(t *testing.T, p *pair) {
			p.tell()
			p.change(func() { p.alice.frozen = frozen })
			p.tell()
			p.b.svc.Lock(p.bob.id)
			thief := p.da
			if !frozen {
				thief = p.device(p.alice, p.world.node("thief"))
				p.change(func() { thief.dead = true })
				thief.node.up()
				thief.unlock()
			}
			thief.text(p.bob, "forged")
			p.settle()
			p.tell()
			p.change(func() { p.alice.frozen, p.da.dead = false, true })
			p.rekey(p.alice)
			p.db.unlock()
			p.settle()
			p.db.wantTexts(p.alice)
		})
	}
}

func TestRoomMessagesOfARevokedMember(t *testing.T) {
	for _, byPolicy := range []bool{false, true} {
		inSquad(t, 3, func(t *testing.T, q *squad) {
			if byPolicy {
				q.hear("ABC", q.convoy("ABC", "Convoy"))
			} else {
				q.create(false, "BC")
			}
			q.meetFor(5 * time.Minute)
			b := q.one("B")
			q.b.svc.Lock(b.user.id)
			q.says("C", "in time")
			q.settle()
			q.tell()
			q.says("C", "late")
			q.revoke(q.one("C").user)
			q.settle()
			b.unlock()
			q.meetFor(time.Minute)
			b.wantMarked(q.messages(b), "in time:old_key")
			b.wantHeldBack("old_key 1 C")
		})
	}
}

func TestTheArchiveKeepsMailOfAKeyThatHasEnded(t *testing.T) {
	eachEnding(t, func(t *testing.T, _ string, end func(*pair, *user)) {
		for _, late := range []bool{false, true} {
			archived(t, func(t *testing.T, p *pair, dk *device) {
				p.nameEverywhere(dk.user)
				before := 0
				if !late { // what Bob purges in an epoch that the archive does not know, it fetches only after its login
					p.da.text(p.bob, "zero")
					p.settle()
					before = 1
				}
				p.tell()
				dk.node.svc.Lock(dk.user.id)
				p.da.text(p.bob, "sold the fuel")
				p.settle()
				p.a.svc.Lock(p.alice.id)
				end(p, p.alice)
				p.settle()
				dk.unlock()
				p.settle()
				if es := dk.queue(t)[before:]; len(es) != 1 || es[0].Text != "sold the fuel" || !es[0].OldKey || es[0].LateKey != late {
					t.Errorf("late %v: %+v", late, es)
				}
			})
		}
	})
}

func TestTheArchiveNamesCopiesThatItCannotOpen(t *testing.T) {
	archived(t, func(t *testing.T, p *pair, dk *device) {
		unopened := func() (n int) {
			gaps, _, _ := Logbook(dk.session()).Gaps()
			for _, g := range gaps {
				if g.Unopened && g.Ref.Device == p.da.id {
					n += g.Missing
				}
			}
			return n
		}
		p.nameEverywhere(dk.user)
		dk.node.hide(p.alice)
		p.tell()
		p.da.text(p.bob, "from somebody whom the archive does not know")
		p.meetFor(2 * time.Minute)
		if unopened() == 0 {
			t.Error("nothing is known to be missing")
		}
		was := dk.node.copyFolder()
		dk.node.show(p.alice)
		p.meetFor(time.Minute)
		if unopened() != 0 || len(dk.queue(t)) != 1 {
			t.Errorf("with the certificate: %d unopened, %+v", unopened(), dk.queue(t))
		}
		dk.node.putBack(was, false) // without the bundles, as after their expiry
		p.rest(2 * time.Minute)
		if unopened() == 0 {
			t.Error("the gap has gone with its bundles")
		}
	})
}

func TestARoomOutlastsItsCreatorsKey(t *testing.T) {
	eachEnding(t, func(t *testing.T, name string, end func(*pair, *user)) {
		inSquad(t, 3, func(t *testing.T, q *squad) {
			q.tell()
			q.create(false, "BC")
			q.says("A", "go")
			q.settle()
			q.a.svc.Lock(q.one("A").user.id)
			end(q.pair, q.one("A").user)
			q.b.restart()
			q.says("C", "who leads?")
			q.settle()
			want := "Convoy:ABC"
			if name == "revoked" {
				want = "Convoy:BC"
			}
			q.wantMembers("BC", want)
			q.wantTexts("BC", "go", "who leads?")
		})
	})
}

// B is logged out and gets the removal of C in time. C and D get it too late, and with it
// what a thief has done since.
func TestARemovalOutlastsItsIssuersKey(t *testing.T) {
	eachEnding(t, func(t *testing.T, name string, end func(*pair, *user)) {
		inSquad(t, 5, func(t *testing.T, q *squad) {
			q.create(false, "BCD")
			q.meetFor(10 * time.Minute)
			b := q.one("B")
			q.b.svc.Lock(b.user.id)
			q.do("A", q.remove("C"))
			q.among("AB")
			q.do("A", q.add("E"))
			q.do("A", q.remove("D"))
			q.a.svc.Lock(q.one("A").user.id)
			end(q.pair, q.one("A").user)
			q.settle()
			b.unlock()
			want := "Convoy:ABD"
			if name == "revoked" {
				want = "Convoy:BD"
			}
			q.rest(time.Second)
			q.wantMembers("B", want)
			q.meetFor(5 * time.Minute)
			q.wantMembers("BCD", want)
			if m := q.says("D", "secret"); q.opens("C", "D", m) {
				t.Error("the removed member has the key")
			}
			q.settle()
			q.wantTexts("BD", "secret")
			q.wantTexts("CE")
		})
	})
}
