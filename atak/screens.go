package atak

import (
	"context"
	"slices"
	"strings"

	"outrider/atak/board"
	"outrider/atak/cot"
	"outrider/atak/object"
	"outrider/atak/stream"
	"outrider/offline/typed"
)

// A screen is a client, and a mapDesk a desk, as package board needs them.
type (
	screen  struct{ c *client }
	mapDesk struct{ d *desk }
)

func (s screen) Show(e cot.Event)         { s.c.show(e) }
func (s screen) Tell(id, text string)     { s.c.tellAs(id, text) }
func (s screen) Repeat(text string)       { s.c.repeat(text) }
func (s screen) Pace(ctx context.Context) { s.c.pace(ctx) }

func (s screen) ShowStored(uid, version string, e *cot.Event) {
	c, key, version := s.c, "map/"+uid, s.c.installation()+version
	switch {
	case e == nil:
		c.cursor.Queue(key, version)()
	case c.postpones():
	case c.wantsMap.Load():
		c.sendThen(*e, c.cursor.Queue(key, version))
	default:
		c.sendOnce(key, version, *e)
	}
}

func (m mapDesk) NameTrack(of PersonID, track, device string) {
	if m.d.srv.gates.Load().multicastsPeople() {
		track = ""
	}
	m.d.registry.check(m.d.registry.uids.Claim(uidOf(of), track, device))
}

func (s screen) Device() string {
	uid, _, _ := s.c.identity()
	return uid
}

func (s screen) TeamOf(ctx context.Context, p PersonID) string {
	return s.c.desk.roll.teamOf(ctx, p, s.c)
}

func (m mapDesk) Screens() (out []board.Screen) {
	for _, c := range m.d.all() {
		out = append(out, screen{c})
	}
	return out
}

func (m mapDesk) Contacts(ctx context.Context) (out []board.Person, err error) {
	list, err := m.d.contacts(ctx)
	for _, p := range list {
		out = append(out, p.onMap())
	}
	return out, err
}

func (m mapDesk) Items(ctx context.Context, uid string) (out []board.Item, err error) {
	list, err := m.d.user.Items(ctx, object.Space, uid)
	for _, it := range list {
		if it.Space == object.Space {
			out = append(out, it.onMap())
		}
	}
	return out, err
}

func (m mapDesk) Put(ctx context.Context, d board.Draft) error {
	put := m.d.user.PutItem
	if d.Body == nil {
		put = m.d.user.DeleteItem
	}
	_, err := put(ctx, ItemDraft{To: d.To, Space: object.Space, Key: d.UID, Body: d.Body, Personal: d.Alert, Flash: d.Alert, Urgent: d.Urgent, TTL: d.TTL})
	return err
}

func (m mapDesk) Hears(ctx context.Context, in ConversationID) bool { return m.d.roll.hears(ctx, in) }

func (m mapDesk) Lost(from board.Screen, e *cot.Event, why error) {
	m.d.srv.lose(stream.KindOf(e.Type), reasonOf(why))
	if s, is := from.(screen); is {
		s.c.repeat("Tracks of your device are not sent: " + why.Error())
	}
}

func (p Person) onMap() board.Person { return board.Person{ID: p.ID, Name: p.Name} }

func (it Item) onMap() board.Item {
	out := board.Item{
		In: it.In, Everybody: it.Everybody, Key: it.Key, Body: it.Body, Deleted: it.Deleted, Personal: it.Personal, Mine: it.Mine, Version: it.Version,
		Author: it.Author.onMap(), Changed: it.Changed, Expires: it.Expires, Readers: it.Readers, Failed: it.Failed,
	}
	for _, p := range it.Reached {
		out.Reached = append(out.Reached, p.Name)
	}
	return out
}

// moved shows a newer position to the clients, or the newest to one that has come.
func (d *desk) moved(ctx context.Context, m Message, newcomer board.Screen) {
	if !d.roll.hears(ctx, m.Group.In) {
		return
	}
	d.mu.Lock()
	if old, known := d.tracks[m.Peer.ID]; !known || !m.Position.Time.Before(old.Time) || old.Time.After(d.srv.cfg.Now()) {
		d.tracks[m.Peer.ID] = m.Position
	}
	d.mu.Unlock()
	d.people.Moved(ctx, m.Peer.onMap(), d.honest(ctx, m), newcomer)
}

// honest drops a callsign that is somebody else's name, and marks one that a device of the user has.
func (d *desk) honest(ctx context.Context, m Message) Position {
	p := m.Position
	if p.Callsign == "" {
		return p
	}
	people, err := d.user.People(ctx)
	if err != nil || typed.SameName(p.Callsign, d.self.Name) || slices.ContainsFunc(people, func(o Person) bool {
		return o.ID != m.Peer.ID && (typed.SameName(o.Name, p.Callsign) || endsWithName(p.Callsign, o.Name))
	}) {
		p.Callsign = ""
	} else if strings.Contains(p.Callsign, " (my ") || slices.ContainsFunc(d.registry.contacts(), func(own knownDevice) bool { return typed.SameName(own.Callsign, p.Callsign) }) {
		p.Callsign += " (" + m.Peer.Name + ")"
	}
	return p
}
