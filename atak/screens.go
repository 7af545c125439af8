package atak

import (
	"context"
	"slices"
	"sync/atomic"

	"outrider/atak/board"
	"outrider/atak/cot"
	"outrider/atak/object"
	"outrider/atak/stream"
)

// A screen adapts a client to board.Screen, through which package board shows contacts and map
// objects.
type screen struct{ c *client }

// A mapHost implements board.Session: it gives package board the user's items, contacts and clients.
type mapHost struct {
	gates      *atomic.Pointer[gates] // the running feeds; holds nil if there are none
	losses     *stream.Losses
	user       User
	self       Person
	groupIndex *groupIndex
	registry   *registry
	clients    *clientSet
}

func (s screen) Show(e cot.Event)         { s.c.show(e) }
func (s screen) Tell(id, text string)     { s.c.tellAs(id, text) }
func (s screen) Repeat(text string)       { s.c.repeat(text) }
func (s screen) Pace(ctx context.Context) { s.c.pace(ctx) }

// ShowConfirmed shows an event, and confirms id when the client is known to have received the
// event. It skips the event while the client's map updates are paused.
func (s screen) ShowConfirmed(id string, e cot.Event) {
	if !s.c.deferIfHushed() {
		s.c.sendThen(e, s.c.cursor.Expect(id))
	}
}

// ShowStored shows an object that devices store across restarts, unless the device's cursor
// (its record of deliveries) says that it has this version. A nil event only records the
// version.
func (s screen) ShowStored(uid, version string, e *cot.Event) {
	c := s.c
	key := "map/" + uid
	version = s.c.installation() + version
	switch {
	case e == nil:
		c.cursor.Queue(key, version)()
	case c.deferIfHushed():
	case c.wantsMap.Load():
		c.sendThen(*e, c.cursor.Queue(key, version))
	default:
		c.sendOnce(key, version, *e)
	}
}

// NameTrack records the device uid under which a person's track may be shown. While a feed
// multicasts people's positions, tracks keep the bridge's uids, which that feed uses.
func (m *mapHost) NameTrack(of PersonID, track, device string) {
	if m.gates.Load().multicastsPeople() {
		track = ""
	}
	m.registry.check(m.registry.uids.Claim(uidOf(of), track, device))
}

func (s screen) Device() string {
	uid, _, _ := s.c.identity()
	return uid
}

func (s screen) TeamOf(ctx context.Context, p PersonID) string {
	return s.c.groupIndex.teamOf(ctx, p, s.c)
}

func (m *mapHost) Screens() (out []board.Screen) {
	for _, c := range m.clients.all() {
		out = append(out, screen{c})
	}
	return out
}

func (m *mapHost) Contacts(ctx context.Context) (out []board.Person, err error) {
	list, err := contactsOf(ctx, m.user, m.self)
	for _, p := range list {
		out = append(out, p.onMap())
	}
	return out, err
}

func (m *mapHost) Items(ctx context.Context, uid string) (out []board.Item, err error) {
	list, err := m.user.Items(ctx, object.Space, uid)
	for _, it := range list {
		if it.Space == object.Space {
			out = append(out, it.onMap())
		}
	}
	return out, err
}

func (m *mapHost) Put(ctx context.Context, d board.Draft) error {
	put := m.user.PutItem
	if d.Body == nil {
		put = m.user.DeleteItem
	}
	_, err := put(ctx, ItemDraft{To: d.To, Space: object.Space, Key: d.UID, Body: d.Body, Personal: d.Alert, Flash: d.Alert, Urgent: d.Urgent, TTL: d.TTL, IfVersion: d.IfVersion})
	return err
}

func (m *mapHost) Hears(ctx context.Context, in ConversationID) bool {
	return m.groupIndex.hears(ctx, in)
}

func (m *mapHost) Lost(from board.Screen, e *cot.Event, why error) {
	m.losses.Add(stream.KindOf(e.Type), reasonOf(why), 1)
	if s, is := from.(screen); is {
		s.c.repeat("Tracks of your device are not sent: " + why.Error())
	}
}

func (p Person) onMap() board.Person { return board.Person{ID: p.ID, Name: p.Name} }

func (it Item) onMap() board.Item {
	out := board.Item{
		In: it.In, Everybody: it.Everybody, Key: it.Key, Body: it.Body, Deleted: it.Deleted, Personal: it.Personal, Mine: it.Mine, Version: it.Version,
		Author: it.Author.onMap(), Changed: it.Changed, Expires: it.Expires, Readers: it.Readers, Failed: it.Failed, FetchID: it.FetchID,
		Skew: it.Skew, AgeNote: it.AgeNote,
	}
	for _, p := range it.Reached {
		if slices.Contains(it.AtNode, p.ID) {
			out.AtNode = append(out.AtNode, p.Name)
		} else {
			out.Reached = append(out.Reached, p.Name)
		}
	}
	return out
}
