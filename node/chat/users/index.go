package users

import (
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope/content"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/search"
)

// An index follows the rows of a user. The sweep of a login fills it, since that opens every row anyway.
type index struct {
	*search.Index
	stamps *history.Stamps
	// dated is how the clock stood, by clockBase, when the entries of a conversation got their times; loaded where it has none.
	dated  map[chat.ConversationID]time.Time
	loaded time.Time
}

func placeOf(r *history.Record) search.Place { return search.Place{Order: r.Order, ID: r.Msg} }

// Stored is part of history.Watcher.
func (ix *index) Stored(r *history.Record) {
	if r.Arch != nil || r.Remark() {
		return
	}
	e := search.Entry{Place: placeOf(r), Sent: sentOf(ix.stamps, r).UnixMilli(), Ends: r.Ends, Arrival: r.Arrival, Unread: !r.Out && !r.Read}
	e.Alert, e.Unkept = e.Unread && r.Prec >= bundle.Immediate, r.Burn > 0 && !r.Gone // what burns has no second copy
	ix.Put(r.Conv, e, wordsOf(r))
}

// Erased is part of history.Watcher.
func (ix *index) Erased(r *history.Record) { ix.Drop(r.Conv, placeOf(r)) }

// load ends the filling. After a sweep that was cut short it reads the rows itself.
func (ix *index) load(h *history.History, swept bool) error {
	if !swept {
		for r, err := range h.All() {
			if err != nil {
				return err
			}
			ix.Stored(r)
		}
	}
	ix.Sort()
	ix.dated, ix.loaded = map[chat.ConversationID]time.Time{}, clockBase(h.Cfg.Clock)
	return nil
}

// clockBase moves only when the clock is set.
func clockBase(c chat.Clock) time.Time { return c.Now().Round(0).Add(-c.Elapsed()) }

// sentOf is the time that a message shows. A sender's clock may be a little ahead; nothing comes before it was sent.
func sentOf(st *history.Stamps, r *history.Record) time.Time {
	sent := st.Wrote(r)
	if !r.Out {
		if got := st.Got(r); sent.After(got) {
			return got
		}
	}
	return sent
}

// wordsOf is what a message is found by.
func wordsOf(r *history.Record) string {
	switch {
	case r.File != nil:
		f, _ := content.ParseFile(r.File.Body) // it was parsed when it came
		return f.Name
	case r.Loc != nil:
		l, _ := content.ParseLocation(r.Loc)
		return l.Note
	}
	return r.Words()
}
