package users

import (
	"time"

	"outrider/mesh/envelope/content"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/search"
)

// An index keeps a user's in-memory search index in step with the stored messages. The indexer
// fills it after login.
type index struct {
	*search.Index
	stamps *history.Stamps
	open   openRows
	// dated holds, per conversation, the clockBase at which its entries' times were computed. A
	// conversation that is not in this map uses loadedBase, the clockBase when the index was
	// built.
	dated      map[chat.ConversationID]time.Time
	loadedBase time.Time
}

func placeOf(r *history.Record) search.Place { return search.Place{Order: r.Order, ID: r.Msg} }

// Stored implements history.Watcher. It adds or updates the entry of a stored message.
func (ix *index) Stored(r *history.Record) {
	ix.open.put(r)
	if r.Arch != nil || r.Remark() || r.Unlisted {
		return
	}
	e := search.Entry{Place: placeOf(r), Sent: sentOf(ix.stamps, r).UnixMilli(), Ends: r.Ends, Arrival: r.Arrival, Unread: !r.Out && !r.Read}
	e.Alert = r.Unseen() && r.Urgent()
	e.Live = r.Live()
	e.Sent -= r.ShareMS              // a share is listed where it began
	e.Unkept = r.Burn > 0 && !r.Gone // the index keeps no copy of a text that burns after reading
	ix.Put(r.Conv, e, searchText(r))
}

// Erased implements history.Watcher. It removes the entry of a message.
func (ix *index) Erased(r *history.Record) {
	ix.open.drop(r.Msg)
	ix.Drop(r.Conv, placeOf(r))
}

// clockBase returns wall time minus elapsed time, which changes only when the clock is set.
func clockBase(c chat.Clock) time.Time { return c.Now().Round(0).Add(-c.Elapsed()) }

// sentOf returns the send time to display. It is capped at the time of receipt, because the
// sender's clock may be ahead.
func sentOf(st *history.Stamps, r *history.Record) time.Time {
	sent := st.Wrote(r)
	if !r.Out {
		if got := st.Got(r); sent.After(got) {
			return got
		}
	}
	return sent
}

// searchText returns the text by which a message can be found.
func searchText(r *history.Record) string {
	switch {
	case r.File != nil:
		f, _ := content.ParseFile(r.File.Body) // the body was validated on arrival
		return f.Name
	case r.Loc != nil:
		l, _ := content.ParseLocation(r.Loc)
		return l.Note
	}
	return r.Words()
}
