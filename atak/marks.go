package atak

import (
	"sync"
	"time"

	"outrider/atak/board"
	"outrider/atak/cot"
)

// A mark is what the session remembers of a place on the map: until when it stands,
// or that it was taken back.
type mark struct {
	until time.Time
	gone  bool
}

// A markTracker keeps the places that others have sent on the clients' maps.
type markTracker struct {
	voice   board.Voice
	clients *clientSet

	mu    sync.Mutex    // keeps a mark's changes in order for each client; taken before the clientSet's
	shown *memory[mark] // what was shown, or taken off
}

// show shows a place somebody has sent, or takes it off the map. A client that
// comes meanwhile gets either: what was taken back is never shown after.
func (mt *markTracker) show(m Message, to ...*client) {
	mt.mu.Lock()
	defer mt.mu.Unlock()
	old, known := mt.shown.get(m.ID)
	switch {
	case known && old.gone:
		m.Gone = true
	case !m.Gone && !m.Expires.After(mt.voice.Now()):
		return // whoever has it sees it stale
	}
	mt.shown.change(m.ID, func(mark, bool) (mark, bool) { return mark{m.Expires, m.Gone}, true })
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

// update handles what the node tells about a mark: new ones and those taken back
// go to all clients, all else changes nothing on a map.
func (mt *markTracker) update(m Message) {
	mt.mu.Lock()
	old, known := mt.shown.get(m.ID)
	mt.mu.Unlock()
	if !known || m.Gone && !old.gone {
		mt.show(m, mt.clients.all()...)
	}
}

// removeExpired takes marks off the maps whose time is over.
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

// markUID names a mark on the map. It is the message's own, so that one that is
// shown again is the same object. It is nobody's uid.
func markUID(id MessageID) string { return "OUTRIDER.mark." + string(id) }

// spotColour is the colour of our markers, as a signed ARGB number: cyan, like
// the people's tracks.
const spotColour = "-16711681"

// markEvent is a place as a spot marker of ATAK, without <archive/>: a device that was
// lost does not keep it, and gets it again while it stands. Its label is the sender's own name: what
// they wrote is a remark, which passes for nobody's name.
func markEvent(v board.Voice, m Message) cot.Event {
	at := m.Position
	remarks := cot.E("remarks")
	if remarks.Text = m.Peer.Name; at.Note != "" {
		remarks.Text += ": " + at.Note
	}
	e := v.Event(markUID(m.ID), "b-m-p-s-m", "h-e", 0, cot.E("contact", "callsign", m.Peer.Name),
		cot.E("link", "uid", uidOf(m.Peer.ID), "type", "a-f-G-U-C", "relation", "p-p", "parent_callsign", m.Peer.Name),
		cot.E("usericon", "iconsetpath", "COT_MAPPING_SPOTMAP/b-m-p-s-m/"+spotColour), cot.E("color", "argb", spotColour), remarks)
	if at.How != "" {
		e.How = at.How
	}
	if sent := m.Sent.UTC().Truncate(time.Millisecond); sent.Before(e.Time) { // a clock ahead of ours makes nothing newer than now
		e.Time, e.Start = sent, sent
	}
	e.Stale = m.Expires.UTC().Truncate(time.Millisecond)
	e.Point = cot.Point{Lat: at.Lat, Lon: at.Lon, HAE: at.HAE, CE: at.CE, LE: cot.Unknown}
	return e
}

// unmarkEvent removes a marker.
func unmarkEvent(v board.Voice, id MessageID) cot.Event { return v.TakeOff(markUID(id), "b-m-p-s-m") }
