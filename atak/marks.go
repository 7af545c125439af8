package atak

import (
	"crypto/sha256"
	"slices"
	"sync"
	"time"

	"outrider/atak/board"
	"outrider/atak/cot"
)

// A mark is the session's record of a position that was sent once: when it expires, and whether it
// was recalled.
type mark struct {
	until time.Time
	gone  bool
	text  [sha256.Size]byte // hash of a report's text, which an edit changes
}

// A markTracker keeps the marks that other users sent on the clients' maps.
type markTracker struct {
	voice   board.Voice
	clients *clientSet

	mu    sync.Mutex        // keeps a mark's changes in order for each client; locked before the clientSet's mutex
	shown *recentByID[mark] // marks that were shown or removed
}

// show displays a mark on the given clients, or removes it if it was recalled. A client that
// connects during a recall may get either the mark or its removal, but after the recall the
// mark is never shown again.
func (mt *markTracker) show(m Message, to ...*client) {
	mt.mu.Lock()
	defer mt.mu.Unlock()
	old, known := mt.shown.get(m.ID)
	if m.Symbol != nil {
		m.Expires = m.Symbol.Stale
		m.Unread = false // the report's text is confirmed instead
	}
	switch {
	case known && old.gone:
		m.Gone = true
	case !m.Gone && !m.Expires.After(mt.voice.Now()):
		return // clients that have it already see it as stale
	}
	recalled := old.gone || m.Recalled || m.Gone && m.Text == "" // an edit that removes a report's place can be undone
	mt.shown.change(m.ID, func(mark, bool) (mark, bool) { return mark{m.Expires, recalled, sha256.Sum256([]byte(m.Text))}, true })
	mt.clients.wakeSession()
	e := unmarkEvent(mt.voice, m.ID)
	if !m.Gone {
		e = markEvent(mt.voice, m)
	}
	for _, c := range to {
		if m.Unread && !m.Gone {
			screen{c}.ShowConfirmed(string(m.ID), e)
		} else {
			c.show(e)
		}
	}
}

// update handles the node's notification about a mark. New and recalled marks go to all clients.
// Other changes do not affect a map.
func (mt *markTracker) update(m Message) {
	mt.mu.Lock()
	old, known := mt.shown.get(m.ID)
	mt.mu.Unlock()
	if !known || m.Gone && !old.gone {
		mt.show(m, mt.clients.all()...)
	}
}

// updateReport handles the node's notification about a text. It shows the symbol of a new or edited
// report, and removes that of a text that no longer has one.
func (mt *markTracker) updateReport(m Message) {
	mt.mu.Lock()
	old, known := mt.shown.get(m.ID)
	mt.mu.Unlock()
	if !known && m.Symbol == nil || known && old.text == sha256.Sum256([]byte(m.Text)) {
		return
	}
	m.Gone = m.Symbol == nil
	mt.show(m, mt.clients.all()...)
}

// nextExpiry returns when the first mark expires, or the zero time if none is shown.
func (mt *markTracker) nextExpiry() (first time.Time) {
	mt.shown.each(func(o mark) {
		if !o.gone && (first.IsZero() || o.until.Before(first)) {
			first = o.until
		}
	})
	return first
}

// removeExpired removes expired marks from the maps.
func (mt *markTracker) removeExpired() {
	now := mt.voice.Now()
	mt.mu.Lock()
	defer mt.mu.Unlock()
	for _, id := range mt.shown.drop(func(o mark) bool { return !o.gone && !o.until.After(now) }) {
		for _, c := range mt.clients.all() {
			c.show(unmarkEvent(mt.voice, id))
		}
	}
}

// markUID returns a mark's uid. It derives from the message id, so a mark that is sent again is the
// same object, and it never equals a person's uid.
func markUID(id MessageID) string { return "OUTRIDER.mark." + string(id) }

// spotColour is the colour of our markers, as a signed ARGB number: cyan, like
// the people's tracks.
const spotColour = "-16711681"

// markEvent converts a mark to an ATAK spot marker. The marker has no <archive/> element, so
// devices do not store it and a lost device does not keep it. Instead, the node sends the
// marker again until it expires. Its label is the sender's name. The sender's note goes into
// the remarks, where it cannot pass for somebody's name.
func markEvent(v board.Voice, m Message) cot.Event {
	if m.Symbol != nil {
		return symbolEvent(v, m)
	}
	at := m.Position
	remarks := cot.E("remarks")
	remarks.Text = m.Peer.Name
	if at.Note != "" {
		remarks.Text += ": " + at.Note
	}
	e := v.Event(markUID(m.ID), "b-m-p-s-m", "h-e", 0, cot.E("contact", "callsign", m.Peer.Name),
		cot.E("link", "uid", uidOf(m.Peer.ID), "type", "a-f-G-U-C", "relation", "p-p", "parent_callsign", m.Peer.Name),
		cot.E("usericon", "iconsetpath", "COT_MAPPING_SPOTMAP/b-m-p-s-m/"+spotColour), cot.E("color", "argb", spotColour), remarks)
	if at.How != "" {
		e.How = at.How
	}
	if sent := m.Sent.UTC().Truncate(time.Millisecond); sent.Before(e.Time) { // a sender's fast clock must not date the event in the future
		e.Time, e.Start = sent, sent
	}
	e.Stale = m.Expires.UTC().Truncate(time.Millisecond)
	e.Point = cot.Point{Lat: at.Lat, Lon: at.Lon, HAE: at.HAE, CE: at.CE, LE: cot.Unknown}
	return e
}

// symbolEvent returns a report's marker. It has the current time, so that it replaces the marker of
// the text before an edit.
func symbolEvent(v board.Voice, m Message) cot.Event {
	e := v.Event(markUID(m.ID), m.Symbol.Type, "h-g-i-g-o", 0, slices.Clone(m.Symbol.Detail)...)
	e.Point = m.Symbol.Point
	e.Stale = m.Symbol.Stale.UTC().Truncate(time.Millisecond)
	return e
}

// unmarkEvent returns the event that removes a mark.
func unmarkEvent(v board.Voice, id MessageID) cot.Event { return v.TakeOff(markUID(id), "b-m-p-s-m") }
