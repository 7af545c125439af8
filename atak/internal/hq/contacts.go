package hq

import (
	"maps"
	"slices"
	"strings"
	"time"

	"outrider/atak/cot"
	"outrider/atak/object"
	"outrider/atak/stream"
)

const (
	contactLife = 30 * 24 * time.Hour // after which an absent contact is forgotten
	onlineTime  = 10 * time.Minute    // after which a silent contact counts as offline
)

// A contact is a client of the server. Like the server, the gateway identifies it by callsign.
type contact struct {
	party
	Saved time.Time

	heard time.Time // its last event; zero while it is offline
	since time.Time // when it came online
}

func (c *contact) online() bool { return c != nil && time.Since(c.heard) < onlineTime }

// contacts is the durable list of the server's clients.
type contacts struct {
	table table[contact]
	byKey map[string]*contact
}

func openContacts(s Store) *contacts {
	t := table[contact]{s, "hq/contacts"}
	return &contacts{t, t.all()}
}

func contactKey(callsign string) string { return strings.ToLower(Label(callsign)) }

// IsContact reports whether an event is the position of a client that can be written to.
func IsContact(e *cot.Event) bool {
	return stream.IsPosition(e) && e.Find("contact").Attr("endpoint") != "" && party{e.UID, e.Callsign()}.valid()
}

func (p party) valid() bool {
	return p.UID != "" && len(p.UID) <= maxID && !object.Reserved(p.UID) && len(p.Callsign) <= maxID && Label(p.Callsign) != ""
}

// find returns the contact with a callsign, or nil.
func (cs *contacts) find(callsign string) *contact { return cs.byKey[contactKey(callsign)] }

// hear notes that a client is online. In a full list it replaces the contact that has been
// absent longest, if any is.
func (cs *contacts) hear(p party) {
	key, now := contactKey(p.Callsign), time.Now()
	c := cs.byKey[key]
	if c == nil {
		cs.makeRoom()
		if len(cs.byKey) >= MaxContacts {
			return
		}
		c = new(contact)
		cs.byKey[key] = c
	}
	if !c.online() {
		cs.leave(p.UID) // it may have changed its callsign
		c.since = now
	}
	c.heard = now
	c.party = p
	if now.Sub(c.Saved) > 24*time.Hour {
		c.Saved = now
		cs.table.set(key, *c)
	}
}

// remember adds a client that may be offline.
func (cs *contacts) remember(p party) {
	if cs.find(p.Callsign) == nil {
		cs.hear(p)
		cs.leave(p.UID)
	}
}

func (cs *contacts) makeRoom() {
	oldestFirst := slices.SortedFunc(maps.Keys(cs.byKey), func(a, b string) int { return cs.byKey[a].Saved.Compare(cs.byKey[b].Saved) })
	for _, key := range oldestFirst {
		if c := cs.byKey[key]; !c.online() && (len(cs.byKey) >= MaxContacts || time.Since(c.Saved) > contactLife) {
			delete(cs.byKey, key)
			cs.table.delete(key)
		}
	}
}

// leave notes that a client has disconnected.
func (cs *contacts) leave(uid string) {
	for _, c := range cs.byKey {
		if c.UID == uid {
			c.heard = time.Time{}
		}
	}
}

func (cs *contacts) leaveAll() {
	for _, c := range cs.byKey {
		c.heard = time.Time{}
	}
}

func (cs *contacts) labels() (out []string) {
	for _, c := range cs.byKey {
		out = append(out, Label(c.Callsign))
	}
	slices.Sort(out)
	return out
}
