package users

import (
	"bytes"
	"encoding/hex"
	"slices"
	"testing"
	"time"

	"outrider/field-tests/tier"
	"outrider/mesh/blob"
	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/delivery"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// edition is a file of 400 kB of which each n has moved a part and changed a few bytes.
func edition(n int) []byte {
	b := noise(400_000)
	return slices.Concat(b[n*9000:], []byte{byte(n)}, b[:n*9000])
}

func (d *device) sendMap(draft chat.FileDraft, content []byte) chat.Message {
	draft.Name = "map"
	return must(d.session().SendFile(d.node.w.t.Context(), draft, bytes.NewReader(content)))
}

// files are the messages with a file, the newest first.
func (d *device) files() []chat.Message {
	return must(d.session().Files(d.node.w.t.Context(), chat.MessageID{}, 50))
}

// wantFile checks a device's newest file, and whether it came as changes.
func wantFile(t *testing.T, d *device, want []byte, changes bool) {
	t.Helper()
	m := d.files()[0]
	if f := m.File; !f.Complete || f.Size != uint64(len(want)) || (f.Changes > 0) != changes || f.Changes > f.Size/10 {
		t.Fatalf("%s has %+v", d.user.name, f)
	}
	if !bytes.Equal(readAll(t, d.session(), m.ID), want) {
		t.Errorf("%s has another file", d.user.name)
	}
}

func (d *device) deleteOldest(t *testing.T) {
	t.Helper()
	all := d.files()
	if err := d.talk().Delete(t.Context(), all[len(all)-1].ID); err != nil {
		t.Fatal(err)
	}
}

func wantNoBlobs(t *testing.T, w *world) {
	t.Helper()
	for _, n := range w.nodes {
		if len(n.svc.pins.By) != 0 || len(n.blobs) != 0 {
			t.Errorf("%s keeps %d blobs and %d pins", n.name, len(n.blobs), len(n.svc.pins.By))
		}
	}
}

func TestOnlyChangesGoTheSecondTime(t *testing.T) {
	for name, form := range map[string]func([]byte) []byte{"noise": slices.Clone[[]byte], "packed": func(b []byte) []byte { return hex.AppendEncode(nil, b) }} {
		t.Run(name, func(t *testing.T) {
			scene(t, func(t *testing.T, p *pair) {
				to := chat.FileDraft{To: with(p.bob.id), TTL: 10 * time.Minute}
				for n := range 3 {
					m := p.da.sendMap(to, form(edition(n)))
					whole := must(p.da.session().parts.Hist.Get(m.ID)).File.Of
					p.settle()
					p.settle()
					wantFile(t, p.da, form(edition(n)), n > 0)
					wantFile(t, p.db, form(edition(n)), n > 0)
					p.da.wantState(m.ID, chat.StateDelivered)
					if p.b.blobs[whole] != nil || len(p.db.files()) != n+1 || len(p.b.blobs) != 2*n+1 {
						t.Fatalf("the reader has %d files in %d blobs", len(p.db.files()), len(p.b.blobs))
					}
				}
				// No version needs an earlier one to stay, and a forwarded one is whole.
				p.db.deleteOldest(t)
				p.db.deleteOldest(t)
				p.b.restart()
				wantFile(t, p.db, form(edition(2)), true)
				must(p.db.talk().Find().Forward(t.Context(), p.db.files()[0].ID, with(p.alice.id), 0, ""))
				p.settle()
				wantFile(t, p.da, form(edition(2)), false)
				p.rest(12 * time.Minute)
				wantNoBlobs(t, p.world)
			})
		})
	}
}

func TestReaderWithoutTheEarlierVersionGetsTheWhole(t *testing.T) {
	for name, lose := range map[string]func(t *testing.T, p *pair, second chat.Message){
		"deleted": func(t *testing.T, p *pair, _ chat.Message) { p.db.deleteOldest(t) },
		"expired": func(_ *testing.T, p *pair, _ chat.Message) { p.rest(12 * time.Minute) },
		"damaged": func(t *testing.T, p *pair, _ chat.Message) {
			root := p.root(t, p.db, p.db.files()[0].ID)
			p.b.change(func() { p.b.blobs[root].leaves[3] = make([]byte, blob.LeafSize) })
		},
		"deleted while the changes come": func(t *testing.T, p *pair, second chat.Message) {
			root := p.root(t, p.da, second.ID)
			held := p.a.blobs[root]
			p.a.change(func() { delete(p.a.blobs, root) })
			p.settle()
			p.db.deleteOldest(t)
			p.a.change(func() { p.a.blobs[root] = held })
		},
		"deleted, and the question is lost": func(t *testing.T, p *pair, _ chat.Message) {
			p.db.deleteOldest(t)
			p.b.lose(func() { give(p.a, p.b); p.rest(time.Second) })
			p.settle()
			if f := p.db.files()[0].File; f.Complete || f.Have != 0 {
				t.Errorf("before the whole has come: %+v", f)
			}
			p.b.restart()
			p.rest(62 * time.Minute)
		},
	} {
		t.Run(name, func(t *testing.T) {
			scene(t, func(t *testing.T, p *pair) {
				p.da.sendMap(chat.FileDraft{To: with(p.bob.id), TTL: 10 * time.Minute}, edition(0))
				p.settle()
				m := p.da.sendMap(chat.FileDraft{To: with(p.bob.id), TTL: 70 * time.Minute}, edition(1))
				wantFile(t, p.da, edition(1), true)
				lose(t, p, m)
				p.settle()
				p.settle()
				wantFile(t, p.db, edition(1), false)
				wantFile(t, p.da, edition(1), false)
				p.da.wantState(m.ID, chat.StateDelivered)
				if n := len(slices.DeleteFunc(p.db.files(), func(o chat.Message) bool { return !o.Sent.Equal(m.Sent) })); n != 1 {
					t.Errorf("it came %d times", n)
				}
				must(p.da.session().Recall(t.Context(), m.ID))
				p.settle()
				p.rest(12 * time.Minute)
				wantNoBlobs(t, p.world)
			})
		})
	}
}

func TestChangesGoOnlyToWhoCanUseThem(t *testing.T) {
	for name, meanwhile := range map[string]func(q *squad, next *chat.FileDraft) (reader *device){
		"a newcomer":     func(q *squad, _ *chat.FileDraft) *device { q.do("A", q.add("C")); return q.one("C") },
		"another device": func(q *squad, _ *chat.FileDraft) *device { return q.another(q.one("B").user) },
		"an own device":  func(q *squad, _ *chat.FileDraft) *device { return q.another(q.one("A").user) },
		"another conversation": func(q *squad, next *chat.FileDraft) *device {
			next.To = with(q.one("B").user.id)
			return q.one("B")
		},
		"the first release": func(q *squad, next *chat.FileDraft) *device {
			next.To = with(q.one("C").user.id)
			q.setOld("C", true)
			q.one("A").sendMap(*next, edition(0))
			return q.one("C")
		},
		"asked for whole": func(q *squad, next *chat.FileDraft) *device { next.Whole = true; return q.one("B") },
	} {
		t.Run(name, func(t *testing.T) {
			group(t, 3, "B", func(t *testing.T, q *squad) {
				next := chat.FileDraft{To: q.in}
				q.one("A").sendMap(next, edition(0))
				q.settle()
				q.fetchAll("B") // otherwise it would follow B to another device
				q.settle()
				reader := meanwhile(q, &next)
				q.settle()
				q.one("A").sendMap(next, edition(1))
				wantFile(t, q.one("A"), edition(1), false) // nobody has to ask
				q.settle()
				wantFile(t, reader, edition(1), false)
			})
		})
	}
}

func TestArchiveGetsEveryVersionWhole(t *testing.T) {
	archived(t, func(t *testing.T, p *pair, dk *device) {
		for n := range 3 {
			if n == 1 {
				p.nameEverywhere(dk.user)
			}
			p.da.sendMap(chat.FileDraft{To: with(p.bob.id)}, edition(n))
			p.settle()
			p.settle()
		}
		entries := dk.queue(t)
		if len(entries) != 2 {
			t.Fatalf("%d entries", len(entries))
		}
		for i, e := range entries {
			if !bytes.Equal(readAll(t, dk.session(), e.ID), edition(i+1)) {
				t.Errorf("version %d is another", i+1)
			}
		}
	})
}

func TestOneOfAGroupAsksForTheWhole(t *testing.T) {
	group(t, 3, "BC", func(t *testing.T, q *squad) {
		to, a := chat.FileDraft{To: q.in}, q.one("A")
		for n := range 3 {
			if n == 1 {
				q.one("C").deleteOldest(t)
			}
			m := a.sendMap(to, edition(n))
			for range 3 {
				q.settle()
			}
			wantFile(t, q.one("B"), edition(n), n > 0)
			wantFile(t, q.one("C"), edition(n), n == 2)
			if got := a.wantState(m.ID, chat.StateDelivered); got.Delivered != 2 || len(q.one("B").files()) != n+1 {
				t.Fatalf("version %d: %+v", n, got)
			}
		}
	})
}

// A sender who names a file of another conversation is answered as for one that is not there.
func TestChangesReachIntoNoOtherConversation(t *testing.T) {
	group(t, 2, "B", func(t *testing.T, q *squad) {
		a, b := q.one("A"), q.one("B")
		a.sendMap(chat.FileDraft{To: q.in}, edition(0))
		q.settle()
		s, d := a.session(), chat.FileDraft{To: q.in, Name: "map"}
		body, root, err := s.parts.Files.WriteFile(t.Context(), d, bytes.NewReader(edition(1)))
		if err != nil {
			t.Fatal(err)
		}
		file := s.parts.Changes.Prepare(t.Context(), d, body, root)
		if must(content.ParseFile(file.Body)).Changes == nil {
			t.Fatal("no changes were made")
		}
		must(s.post(t.Context(), delivery.Address{To: identity.With(b.user.id)}, delivery.Act{}, func(r *history.Record, t *history.Tx) error {
			r.Type, r.File = chat.TypeFile, &history.FileRecord{Body: file.Body, Root: file.Root, Done: true}
			s.parts.Files.PinOp(t, r)
			return nil
		}))
		q.settle()
		if r := must(b.session().parts.Hist.Get(b.files()[0].ID)); r.File.Done || !r.File.Lacks {
			t.Errorf("done %v, lacks %v", r.File.Done, r.File.Lacks)
		}
	})
}

// Whichever end stops before whichever durable step, the next version arrives whole and once.
func TestChangesOutliveEveryCrash(t *testing.T) {
	tier.Sweep(t)
	first := noise(40_000)
	second := append(slices.Clone(first), "more"...)
	for _, lost := range []bool{false, true} {
		for _, victim := range []string{"alpha", "bravo"} {
			for k, crashed := 1, true; crashed && !t.Failed(); k++ {
				scene(t, func(t *testing.T, p *pair) {
					to, v := chat.FileDraft{To: with(p.bob.id), Name: "map"}, p.node(victim)
					p.da.sendMap(to, first)
					p.settle()
					if lost {
						p.db.deleteOldest(t)
					}
					before := len(p.db.files())
					v.change(func() { v.crashAt = v.steps + k })
					_, refused := p.da.session().SendFile(t.Context(), to, bytes.NewReader(second))
					p.settle()
					v.change(func() { crashed = v.crashed })
					v.restart()
					p.settle()
					if p.rest(time.Minute); lost && p.da.files()[0].File.Changes > 0 {
						p.settle()
						if p.da.files()[0].File.Changes > 0 { // the question went down with its taker
							p.rest(61 * time.Minute)
						}
					}
					p.settle()
					got, sent := p.db.files(), p.da.files()
					if refused != nil && len(sent) == 1 && len(got) == before {
						return
					}
					if len(got) != before+1 || !got[0].File.Complete || sent[0].State != chat.StateDelivered {
						t.Fatalf("%s before step %d, earlier version lost: %v; Bob has %d files, and Alice sees %s", victim, k, lost, len(got), sent[0].State)
					}
					if !bytes.Equal(readAll(t, p.db.session(), got[0].ID), second) || !bytes.Equal(readAll(t, p.da.session(), sent[0].ID), second) {
						t.Errorf("%s before step %d: it is another file", victim, k)
					}
				})
			}
		}
	}
}
