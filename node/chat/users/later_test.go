package users

import (
	"bytes"
	"testing"
	"time"

	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// rewrite puts another form of a row into the store, as a later version may have left
// it, and returns what was there.
func (d *device) rewrite(id chat.MessageID, change func(s *Session, row *chat.Row)) (was chat.Row) {
	d.node.w.t.Helper()
	s := d.session()
	s.mu.Lock()
	defer s.mu.Unlock()
	row, err := s.Cfg.Store.Row(d.user.id, id)
	if err != nil {
		d.node.w.t.Fatal(err)
	}
	was, row.Data = row, bytes.Clone(row.Data)
	change(s, &row)
	d.putRow(row)
	return was
}

func (d *device) putRow(row chat.Row) {
	d.node.w.t.Helper()
	if err := (storeOf{d.node}).Commit(d.node.w.t.Context(), chat.PutRow{Row: row}); err != nil {
		d.node.w.t.Fatal(err)
	}
}

// TestRowsOfALaterVersionStay: a user goes back to this version from a later one for a
// day. What that had stored in forms of its own is not shown, keeps nobody from logging
// in, and is whole when the later version is back.
func TestRowsOfALaterVersionStay(t *testing.T) {
	scene(t, func(t *testing.T, p *pair) {
		for _, text := range []string{"one", "two", "three"} {
			if _, err := p.da.session().Send(t.Context(), chat.Draft{To: with(p.bob.id), Text: text, TTL: 4 * time.Hour}); err != nil {
				t.Fatal(err)
			}
			p.settle()
		}
		ms := p.db.with(p.alice)
		kind := p.db.rewrite(ms[0].ID, func(_ *Session, row *chat.Row) { row.Data[0] = 'q' })
		form := p.db.rewrite(ms[1].ID, func(s *Session, row *chat.Row) {
			key, err := s.parts.Hist.RowKey(history.RowContent, row.Msg)
			if err != nil {
				t.Fatal(err)
			}
			b, err := identity.Marshal(map[uint64]any{1: "another form"})
			if err != nil {
				t.Fatal(err)
			}
			row.Data = append([]byte{history.RowContent}, identity.Seal(key, history.Pad(b), history.RowAAD(history.RowContent, row.User, row.Msg))...)
		})
		p.b.restart()
		p.db.wantTexts(p.alice, "three")
		p.world.rest(2 * time.Hour)
		p.b.restart()
		p.db.putRow(kind)
		p.db.putRow(form)
		p.b.restart() // as the later version, which reads them
		p.db.wantTexts(p.alice, "one", "two", "three")
		p.db.rewrite(ms[0].ID, func(_ *Session, row *chat.Row) { row.Data[0] = 'q' })
		p.world.rest(3 * time.Hour)
		if row, err := p.db.session().Cfg.Store.Row(p.bob.id, ms[0].ID); err == nil {
			t.Errorf("a row stays for ever, kind %q", row.Data[0])
		}
	})
}

// TestEpochOfALaterVersionWaits: an epoch that a later version stored in a form of its own
// is not forgotten, and its mail goes on coming to this node.
func TestEpochOfALaterVersionWaits(t *testing.T) {
	scene(t, func(t *testing.T, p *pair) {
		p.da.text(p.bob, "before")
		p.settle()
		records := func(change func(name string, value []byte) []byte) {
			t.Helper()
			s := p.db.session()
			s.mu.Lock()
			defer s.mu.Unlock()
			n := 0
			for name, value := range s.parts.Recs.Records("epoch/") {
				n++
				if err := s.parts.Recs.PutRecord(name, change(name, value)); err != nil {
					t.Fatal(err)
				}
			}
			if n == 0 {
				t.Fatal("no epoch")
			}
		}
		was := map[string][]byte{}
		records(func(name string, value []byte) []byte {
			was[name] = value
			var fields []any
			if err := identity.UnmarshalOpen(value, &fields); err != nil {
				t.Fatal(err)
			}
			fields[0] = uint64(2)
			return must(identity.Marshal(append(fields, "of a room")))
		})
		p.b.restart()
		p.da.text(p.bob, "meanwhile")
		p.settle()
		p.world.rest(2 * time.Hour) // swept many times
		p.db.wantTexts(p.alice, "before")
		records(func(name string, _ []byte) []byte { return was[name] })
		p.b.restart()
		p.settle()
		p.db.wantTexts(p.alice, "before", "meanwhile")
	})
}
