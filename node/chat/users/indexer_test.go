package users

import (
	"errors"
	"fmt"
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// longHistory is more messages than a login indexes.
const longHistory = rowsAtLogin + 500

// seedHistory stores texts from alice at bob's device, and returns their IDs, oldest first. The oldest
// is an unread FLASH order, the next expires in an hour, and the newest is unread too.
func (p *pair) seedHistory() (ids []chat.MessageID) {
	s := p.db.session()
	must(0, s.locked(func() error {
		h := s.parts.Hist
		t := h.Begin()
		for i := range longHistory {
			r := &history.Record{
				Msg: history.NewID(), In: p.alice.id, From: identity.DeviceID{1}, Type: chat.TypeText, Text: fmt.Sprintf("text%d.", i),
				SentMS: h.NowMS() - longHistory + int64(i), GotMS: h.NowMS(), State: chat.StateDelivered, Read: i > 0 && i < longHistory-1,
				TTL: 86400, Ends: h.Elapsed() + 86400, Sealed: &history.SealedRecord{Index: uint32(i), Taken: true},
			}
			switch i {
			case 0:
				r.Prec, r.Talk.Ask = bundle.Flash, true
			case 1:
				r.TTL, r.Ends = 3600, h.Elapsed()+3600
			}
			s.parts.Recs.NoteArrival(t, r)
			h.Put(t, r)
			t.Add(h.NameOps(r)...)
			ids = append(ids, r.Msg)
		}
		return h.Commit(p.t.Context(), t)
	}))
	return ids
}

// loginWithoutJobs logs bob in anew. Only requests then fill his index.
func (p *pair) loginWithoutJobs() *Session {
	p.b.svc.Lock(p.bob.id)
	p.b.svc.jobs.End()
	s := p.db.unlock()
	synctest.Wait()
	return s
}

func TestAnswersAreCompleteWhileIndexing(t *testing.T) {
	scene(t, func(t *testing.T, p *pair) {
		ctx, ids := t.Context(), p.seedHistory()
		conv := must(p.db.session().Conversations(ctx))[0].ID
		window := func(w chat.Where) func(*Session) any {
			w.Limit = 10
			return func(s *Session) any { return must(s.finder.Window(ctx, conv, w)) }
		}
		for _, c := range []struct {
			name  string
			cheap bool // it must not read the whole history
			ask   func(*Session) any
		}{
			{"list", true, func(s *Session) any { return must(s.Conversations(ctx)) }},
			{"newest", true, window(chat.Where{})},
			{"before", true, window(chat.Where{Before: ids[495]})},
			{"after", true, window(chat.Where{After: ids[400]})},
			{"around", false, window(chat.Where{Around: ids[3]})},
			{"start", false, window(chat.Where{Start: true})},
			{"unread", false, window(chat.Where{Unread: true})},
			{"at", false, window(chat.Where{At: time.Unix(1, 0)})},
			{"days", false, func(s *Session) any { return must(s.finder.Days(ctx, with(p.alice.id), time.UTC)) }},
			{"alerts", false, func(s *Session) any { return must(s.finder.Alerts(ctx)) }},
			{"orders", false, func(s *Session) any { return must(s.OpenMessages(ctx)) }},
			{"search", false, func(s *Session) any {
				found, _, err := s.finder.Search(ctx, chat.Search{Query: "text2.", Limit: 5})
				return must(found, err)
			}},
			{"arrivals", false, func(s *Session) any {
				found, _, err := s.Arrivals(ctx, 0, 5)
				return must(found, err)
			}},
		} {
			s := p.loginWithoutJobs()
			got := c.ask(s)
			if read := s.indexer.scan.Rows; c.cheap && read >= longHistory {
				t.Errorf("%s: read %d rows, want fewer than all", c.name, read)
			}
			must(0, s.indexer.needAll(ctx))
			if want := c.ask(s); !reflect.DeepEqual(got, want) || reflect.ValueOf(want).IsZero() {
				t.Errorf("%s: got %+v, want %+v and not nothing", c.name, got, want)
			}
		}
	})
}

func TestANewFlashAlertsBeforeTheIndexIsComplete(t *testing.T) {
	scene(t, func(t *testing.T, p *pair) {
		p.seedHistory()
		s := p.loginWithoutJobs()
		p.da.send(chat.Draft{To: with(p.bob.id), Text: "move", Precedence: bundle.Flash})
		p.settle()
		ctx, partial := AllowPartial(t.Context(), s)
		alerts := must(s.finder.Alerts(ctx))
		must(s.OpenMessages(ctx))
		must(s.PersonalItems(ctx))
		if len(alerts) != 1 || alerts[0].Text != "move" || !partial || s.indexer.done.Load() {
			t.Fatalf("got %+v, partial = %t; want the new FLASH from an incomplete index", alerts, partial)
		}
		must(0, s.indexer.needAll(t.Context()))
		ctx, partial = AllowPartial(t.Context(), s)
		if got := len(must(s.finder.Alerts(ctx))); got != 2 || partial {
			t.Errorf("after indexing: got %d alerts, partial = %t; want 2 and false", got, partial)
		}
	})
}

func TestHistoryChangesWhileIndexing(t *testing.T) {
	scene(t, func(t *testing.T, p *pair) {
		ctx, ids := t.Context(), p.seedHistory()
		s := p.loginWithoutJobs()
		must(s.Read(ctx, ids[0]))
		must(0, p.db.talk().Delete(ctx, ids[2]))
		p.da.text(p.bob, "fresh")
		p.settle()
		if s.indexer.done.Load() {
			t.Fatal("the index is complete, want the changes to precede that")
		}
		p.db.wantFound("fresh", "fresh")
		p.db.wantFound("text0.", "text0.")
		if got := len(s.index.Of(s.hist.ConvOf(with(p.alice.id)))); got != longHistory {
			t.Errorf("entries = %d, want %d", got, longHistory)
		}

		s = p.loginWithoutJobs()
		p.b.svc.Lock(p.bob.id)
		if _, err := s.finder.Alerts(ctx); !errors.Is(err, chat.ErrLocked) {
			t.Errorf("indexing after logout: got %v, want ErrLocked", err)
		}
	})
}

func TestIndexingFinishesAndErasesWithoutRequests(t *testing.T) {
	scene(t, func(t *testing.T, p *pair) {
		ids := p.seedHistory()
		p.b.svc.Lock(p.bob.id)
		p.rest(62 * time.Minute)
		s := p.db.unlock()
		synctest.Wait()
		if !s.indexer.done.Load() {
			t.Error("the index is incomplete, want it complete")
		}
		if _, err := s.hist.Vault.Get(ids[1]); err == nil {
			t.Error("the key of an expired message is in the vault, want it erased")
		}
	})
}
