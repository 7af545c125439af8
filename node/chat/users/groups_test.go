package users

import (
	"testing"
	"time"

	"outrider/mesh/envelope/content"
	"outrider/node/chat/epochs"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// Who is in a group and comes to archive the network gets a copy of what the others
// say there, and they go on reading each other.
func TestMemberOfAGroupArchives(t *testing.T) {
	inCompany(t, func(t *testing.T, p *company) {
		p.nameEverywhere(p.carol)
		m := p.da.say("on the record")
		p.settle()
		if got := p.db.heard(); len(got) != 1 {
			t.Errorf("Bob has %q", got)
		}
		if es := p.dc.queue(t); len(es) != 1 || es[0].Text != "on the record" || es[0].Group != three {
			t.Errorf("the archive has %+v", es)
		}
		p.da.wantState(m.ID, chat.StateDelivered)
	})
}

// After a restore, a message of a group that burns is shown when its own author has
// said that it was not read yet, and not when another member has.
func TestRestoredGroupWaitsForTheAuthor(t *testing.T) {
	inCompany(t, func(t *testing.T, p *company) {
		m, err := p.da.session().Send(t.Context(), chat.Draft{To: three, Text: "burns", Burn: time.Minute})
		if err != nil {
			t.Fatal(err)
		}
		p.settle()
		p.beforeRepair()
		const restore = 7
		locked(t, p.db.session(), func(s *Session) error {
			s.parts.Board.Back = epochs.BackRecord{At: restore, Began: s.NowMS() + 1, Elapsed: s.Elapsed()}
			tx := s.parts.Hist.Begin()
			s.parts.Recs.Set(tx, epochs.RecBackAsked+history.RecordName(three), restore)
			return s.parts.Hist.Commit(t.Context(), tx)
		})
		for _, c := range []struct {
			d    *device
			want string
		}{{p.dc, "Alice: "}, {p.da, "Alice: burns"}} {
			locked(t, c.d.session(), func(s *Session) error {
				return s.parts.Epochs.SendRekey(t.Context(), content.NeedRekey{Reason: content.RekeyCloned}, three) // that was all
			})
			p.settle()
			if got := p.db.heard(); len(got) != 1 || got[0] != c.want {
				t.Errorf("once %s has answered, Bob sees %q, want %q", c.d.user.name, got, c.want)
			}
		}
		p.da.wantState(m.ID, chat.StateDelivered)
	})
}

// locked does something with the parts of a session.
func locked(t testing.TB, s *Session, do func(*Session) error) {
	t.Helper()
	if err := s.lock(); err != nil {
		t.Fatal(err)
	}
	defer s.mu.Unlock()
	if err := do(s); err != nil {
		t.Fatal(err)
	}
}
