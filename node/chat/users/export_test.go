package users

import (
	"bytes"
	"testing"
	"time"

	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// copyTo copies the history. inTransit runs after each batch is made.
func (d *device) copyTo(to *device, files bool, inTransit func(batch []byte)) Import {
	ctx, e := d.node.w.t.Context(), NewExport(d.session())
	im := Import{Session: to.session(), Chunk: func(n int) ([]byte, error) { return e.Chunk(ctx, n) }, Next: func() ([]byte, error) {
		b, err := e.Next(files)
		if inTransit != nil {
			inTransit(b)
		}
		return b, err
	}}
	for !must(im.Take(ctx)) {
	}
	d.node.w.settle()
	return im
}

func TestHistoryComesAlong(t *testing.T) {
	group(t, 3, "BC", func(t *testing.T, q *squad) {
		a, b := q.one("A"), q.one("B")
		alice := with(a.user.id)
		for range 20 { // more than a batch
			q.says("A", "question")
			q.says("B", "answer")
		}
		a.putItem(q.in, "bridge", "open")
		q.put("A", "", "plan.txt", "north")
		b.text(b.user, "note")
		data := noise(40_000)
		must(a.session().SendFile(t.Context(), chat.FileDraft{To: with(b.user.id), Name: "f.bin"}, bytes.NewReader(data)))
		b.mark(q.in, chat.MarkChange{Muted: new(true)})
		known, _ := b.session().Cfg.Roster.User(a.user.id)
		must(b.session().Trust(t.Context(), known.ID, chat.Fingerprint(known.ID, known.Key), true))
		q.settle()
		q.settle()

		second := q.another(b.user)
		q.says("C", "after linking")
		second.told()
		if im := b.copyTo(second, false, nil); im.Skipped != 2 {
			t.Errorf("a slow route leaves %d files behind", im.Skipped)
		}
		if im := b.copyTo(second, true, nil); im.Copied != 2 || im.Skipped != 0 {
			t.Errorf("the second time copies %d and skips %d", im.Copied, im.Skipped)
		}
		if told := second.told(); len(told) > 0 {
			t.Errorf("announced as new: %q", told)
		}
		second.node.restart()
		second.unlock()
		for _, in := range []identity.Conversation{q.in, alice, with(b.user.id)} {
			wantSeen(t, in, []*device{second}, b.sees(in)...)
		}
		q.wantItems("BD", "bridge=open:A")
		q.wantDrawer("BD", "plan.txt=north:A")
		file := second.list(alice)[0]
		if !bytes.Equal(readAll(t, second.session(), file.ID), data) || !file.Unread || must(second.session().Read(t.Context(), file.ID)).Unread {
			t.Error("the file differs, or its read state does")
		}
		q.settle()
		if p := second.session().parts; !p.Marks.Of(q.in).Muted || !p.People.WithKey(chat.Person{ID: known.ID}).Verified {
			t.Error("a flag or a verification is missing")
		}
	})
}

func TestCopiedHistoryHonoursBurnExpiryAndPolicy(t *testing.T) {
	inSquad(t, 2, func(t *testing.T, q *squad) {
		a, b := q.one("A"), q.one("B")
		bob := with(b.user.id)
		a.send(chat.Draft{To: bob, Text: "secret: burns", Burn: time.Minute})
		a.send(chat.Draft{To: bob, Text: "secret: expires", TTL: 10 * time.Minute})
		recalled := a.text(b.user, "secret: recalled")
		must(a.session().SendFile(t.Context(), chat.FileDraft{To: bob, Name: "secret.bin"}, bytes.NewReader(noise(100))))
		a.send(chat.Draft{To: bob, Text: "for an hour", TTL: time.Hour})
		q.settle()
		must(a.session().Recall(t.Context(), recalled.ID))
		q.settle()
		q.rest(40 * time.Minute)
		b.node.rule(b.user, noFiles)
		second := q.another(b.user)
		b.copyTo(second, true, func(batch []byte) {
			if bytes.Contains(batch, []byte("secret")) {
				t.Errorf("it leaves the node: %q", batch)
			}
			q.rest(5 * time.Minute)
		})
		second.wantTexts(a.user, "for an hour")
		q.rest(12 * time.Minute)
		wantShredded(t, "for an hour", b, second)
	})
}

func TestRecallsReachCopiedHistory(t *testing.T) {
	group(t, 3, "BC", func(t *testing.T, q *squad) {
		a, b, c := q.one("A"), q.one("B"), q.one("C")
		direct, inRoom, early, own := a.text(b.user, "taken back direct"), q.says("A", "taken back room"), q.says("A", "taken back early"), q.says("B", "taken back own")
		q.says("A", "kept")
		q.settle()
		second := q.another(b.user)
		recall := func(d *device, m chat.Message) {
			must(d.session().Recall(t.Context(), m.ID))
			q.settle()
			q.settle()
		}
		im := b.copyTo(second, true, func(batch []byte) {
			if bytes.Contains(batch, []byte("taken back early")) {
				recall(a, early)
			}
		})
		if im.Copied != 4 {
			t.Fatalf("%d were copied", im.Copied)
		}
		recall(b, own)

		var at *history.SealedRecord
		for _, r := range second.rows() {
			if r.Text == "kept" {
				at = r.Sealed
			}
		}
		kept := content.Recall{Messages: []envelope.Ref{{Epoch: at.Epoch, Slot: at.Slot, Index: at.Index}}}
		c.says(q.in, content.TypeRecall, kept)
		q.settle()
		second.find(q.in, "kept") // only its sender can recall it

		// As a sender does who has not heard of the new device.
		s := a.session()
		s.mu.Lock()
		must(s.parts.Epochs.SendControl(t.Context(), at.Epoch, content.TypeRecall, must(kept.Encode()), 0, time.Hour))
		s.mu.Unlock()
		q.settle()
		q.settle()
		wantShredded(t, "kept", second)

		b.node.svc.Lock(b.user.id)
		recall(a, direct)
		recall(a, inRoom)
		wantShredded(t, "taken back ", second)
	})
}

func TestARecallIsForwardedWhileAThirdDeviceLacksPrekeys(t *testing.T) {
	inSquad(t, 2, func(t *testing.T, q *squad) {
		a, b := q.one("A"), q.one("B")
		a.text(b.user, "taken back")
		q.settle()
		second := q.another(b.user)
		b.copyTo(second, true, func([]byte) {})
		q.withoutPrekeys(b.user)

		// As a sender does who has not heard of the new devices.
		at := second.rows()[0].Sealed
		recall := content.Recall{Messages: []envelope.Ref{{Epoch: at.Epoch, Slot: at.Slot, Index: at.Index}}}
		s := a.session()
		s.mu.Lock()
		must(s.parts.Epochs.SendControl(t.Context(), at.Epoch, content.TypeRecall, must(recall.Encode()), 0, time.Hour))
		s.mu.Unlock()
		q.settle()
		q.settle()
		wantShredded(t, "taken back", b, second)
	})
}

func TestAMarkWaitsForANewDevicesPrekeys(t *testing.T) {
	for name, earlier := range map[string]int{"second device": 1, "third device": 2} {
		t.Run(name, func(t *testing.T) {
			group(t, 2, "B", func(t *testing.T, q *squad) {
				b := q.one("B")
				for range earlier - 1 {
					q.another(b.user)
				}
				newest := q.withoutPrekeys(b.user)
				b.mark(q.in, chat.MarkChange{Muted: new(true)})
				q.settle()

				newest.node.change(func() { newest.node.uncertified = false })
				q.nodes = append(q.nodes, newest.node)
				q.meetFor(5 * time.Minute)
				if !newest.session().parts.Marks.Of(q.in).Muted {
					t.Error("the room is not muted on the new device, want it muted")
				}
			})
		})
	}
}

func FuzzHistoryBatch(f *testing.F) {
	f.Add(must(identity.Marshal(historyBatch{Rows: []*history.Record{nil, {Type: chat.TypeText, Text: "a", Out: true, Alone: true}}})))
	f.Fuzz(func(t *testing.T, raw []byte) {
		b, err := parseBatch(raw, 5)
		for _, r := range b.Rows {
			if err == nil && (!r.Copied || r.Unsent() || r.Sealed == nil) {
				t.Errorf("%+v", r)
			}
		}
	})
}
