package users

import (
	"encoding/hex"
	"slices"
	"testing"
	"time"

	"outrider/node/chat/internal/chat"
)

// drained takes the reads that wait, as the archiver does.
func (d *device) drained(t *testing.T) []chat.ArchiveEntry {
	t.Helper()
	book := Logbook(d.session())
	reads := must(book.Reads(t.Context()))
	var ids []chat.MessageID
	for _, e := range reads {
		ids = append(ids, e.ID)
	}
	if err := book.Done(t.Context(), slices.Compact(ids)); err != nil {
		t.Fatal(err)
	}
	return reads
}

func TestArchiveHearsOfEachReadOnce(t *testing.T) {
	archived(t, func(t *testing.T, p *pair, dk *device) {
		p.nameEverywhere(dk.user)
		for i, text := range []string{"first", "second"} { // the second receipt repeats the first
			p.da.text(p.bob, text)
			p.settle()
			got := p.db.with(p.alice)
			must(p.db.session().Read(t.Context(), got[slices.Index(texts(got), text)].ID))
			p.settle()
			dk.node.restart()
			reads, queue := dk.drained(t), dk.queue(t)
			if len(queue) != i+1 || len(reads) != 1 || reads[0].From.ID != p.bob.id || *reads[0].About != queue[i].Ref || reads[0].Talk.Missing {
				t.Fatalf("%s: %+v of %+v", text, reads, queue)
			}
		}
		gaps, epochs, err := Logbook(dk.session()).Gaps()
		if left := dk.drained(t); len(left)+len(gaps) > 0 || len(epochs) == 0 || err != nil {
			t.Errorf("left %+v, gaps %+v in %v, %v", left, gaps, epochs, err)
		}
		if cs := must(dk.session().Conversations(t.Context())); len(cs) > 0 {
			t.Errorf("the reader sees %+v", cs)
		}
		if now, ever, err := Logbook(p.da.session()).Reader(t.Context()); now || ever || err != nil {
			t.Errorf("alice is a reader: %v %v %v", now, ever, err)
		}
	})
}

func TestArchiveKnowsOfAMessageThatNeverCame(t *testing.T) {
	archived(t, func(t *testing.T, p *pair, dk *device) {
		p.nameEverywhere(dk.user)
		p.da.text(p.bob, "first")
		p.settle()
		must(p.da.session().Send(t.Context(), chat.Draft{To: with(p.bob.id), Text: "lost", TTL: time.Minute}))
		p.rest(time.Second)
		meet(p.da.node, p.db.node)
		p.rest(time.Second)
		got := p.db.with(p.alice)
		must(p.db.session().Read(t.Context(), got[slices.Index(texts(got), "lost")].ID))
		p.rest(2 * time.Minute) // it ends before anybody meets the reader
		p.da.text(p.bob, "third")
		p.settle()
		gaps, _, err := Logbook(dk.session()).Gaps()
		if err != nil || len(gaps) != 1 || gaps[0].Missing != 1 || gaps[0].From.ID != p.alice.id || gaps[0].To.ID != p.bob.id {
			t.Errorf("gaps %+v, %v", gaps, err)
		}
		if reads := dk.drained(t); len(reads) != 1 || !reads[0].Talk.Missing {
			t.Errorf("reads %+v", reads)
		}
	})
}

// The user's other device is told, in an epoch that the archive opens too.
func TestArchiveHearsOfNoReadWherePolicyTellsNobody(t *testing.T) {
	archived(t, func(t *testing.T, p *pair, dk *device) {
		other := p.world.device(p.bob, p.world.node("delta"))
		other.node.up()
		other.unlock()
		p.settle()
		p.nameEverywhere(dk.user)
		p.db.node.rule(p.bob, chat.Policy{NoReadReceipts: "quiet"})
		p.da.text(p.bob, "x")
		p.settle()
		must(p.db.session().Read(t.Context(), p.db.with(p.alice)[0].ID))
		p.settle()
		if reads := dk.drained(t); len(reads) > 0 || other.with(p.alice)[0].Unread {
			t.Errorf("reads %+v, the other device has %+v", reads, other.with(p.alice))
		}
	})
}

func TestM22ComparedKeyIsArchived(t *testing.T) {
	archived(t, func(t *testing.T, p *pair, dk *device) {
		p.nameEverywhere(dk.user)
		bob, _ := p.da.session().Cfg.Roster.User(p.bob.id)
		for _, compared := range []bool{false, true, true} {
			must(p.da.session().Trust(t.Context(), bob.ID, chat.Fingerprint(bob.ID, bob.Key), compared))
			p.settle()
			if !compared && len(dk.queue(t)) > 0 {
				t.Error("a key that was only seen is archived")
			}
		}
		if es := dk.queue(t); len(es) != 1 || es[0].Type != chat.TypeCompared || es[0].From.ID != p.alice.id || es[0].To.ID != bob.ID || es[0].Text != hex.EncodeToString(bob.Key[:]) {
			t.Errorf("%+v", es)
		}
	})
}

func TestArchiveKnowsAudienceAndReadsOfALargeRoom(t *testing.T) {
	inSquad(t, 11, func(t *testing.T, q *squad) {
		keeper := q.join(q.user("Keeper"))
		q.settle()
		q.nameEverywhere(keeper.user)
		q.create(false, ten+"K")
		q.says("A", "all")
		q.settle()
		b := q.one("B")
		must(b.session().Read(t.Context(), q.messages(b)[0].ID))
		q.tallied(12)
		q.do("A", q.remove("I"))
		q.says("A", "without I")
		q.settle()
		es := slices.DeleteFunc(keeper.queue(t), func(e chat.ArchiveEntry) bool { return e.Type != chat.TypeText })
		if len(es) != 2 || len(es[0].Audience) != 11 || len(es[1].Audience) != 10 || slices.Contains(es[1].Audience, q.one("I").user.id) {
			t.Fatalf("%+v", es)
		}
		if reads := keeper.drained(t); len(reads) != 1 || reads[0].From.ID != b.user.id || *reads[0].About != es[0].Ref || reads[0].Sent.Before(es[0].Sent) {
			t.Errorf("%+v", reads)
		}
	})
}
