// Package board keeps the map state of one user's TAK clients up to date: contacts,
// device positions, objects and alerts. It reaches connections and chat only through
// the Session interface.
package board

import (
	"context"
	"crypto/rand"
	"log/slog"
	"time"

	"outrider/atak/cot"
	"outrider/atak/stream"
)

// The names that the node gives, opaque here.
type (
	PersonID       string
	ConversationID string // empty is everybody
)

// A Person is somebody of the network.
type Person struct {
	ID   PersonID
	Name string
}

// UIDPrefix marks the uids under which people appear. The rest is the person's id, so a uid
// is the same on every node and names the person whatever the device.
const UIDPrefix = "OUTRIDER-"

func uidOf(p PersonID) string { return UIDPrefix + string(p) }

// ViaServer is the endpoint of everybody who is reached through the server.
const ViaServer = "*:-1:stcp"

// A Screen is one client. Its values can be compared. Only Pace waits.
type Screen interface {
	Show(cot.Event)
	Tell(id, text string) // a device shows the text of an id once
	Repeat(text string)   // tells of what goes wrong again and again
	Pace(context.Context) // until it has room for more
	Device() string       // its uid, empty while nobody knows it
	// TeamOf is the colour in which it is shown somebody who names no team.
	TeamOf(context.Context, PersonID) string
}

// A Session gives access to one user's items, contacts and clients.
type Session interface {
	Screens() []Screen
	Contacts(context.Context) ([]Person, error)
	// Items returns the items of the map, or those of a uid: deleted ones too, by rising Version.
	Items(ctx context.Context, uid string) ([]Item, error)
	// Put returns when a draft is durable.
	Put(context.Context, Draft) error
	// Hears tells whether the channel of a conversation is on.
	Hears(context.Context, ConversationID) bool
	// Lost counts what moves and could not be carried, and tells its screen, which may be nil.
	Lost(from Screen, e *cot.Event, why error)
}

// A Voice makes the events of one node.
type Voice struct {
	Tag     string // in _flow-tags_: an event that carries it has been here
	Version string
	Now     func() time.Time
}

// Config is what Objects and People are made of.
type Config struct {
	Voice
	Desk     Session
	Interval time.Duration // between two versions of what moves
	Losses   *stream.Losses
	Log      *slog.Logger
}

// Event makes an event of now that is nowhere.
func (v Voice) Event(uid, kind, how string, holds time.Duration, detail ...cot.Element) cot.Event {
	now := v.Now().UTC().Truncate(time.Millisecond)
	detail = append(detail, cot.E("_flow-tags_", v.Tag, now.Format(time.RFC3339)))
	return cot.Event{UID: uid, Type: kind, How: how, Time: now, Start: now, Stale: now.Add(holds), Point: cot.NoPoint, Detail: detail}
}

// Deletion is the type of the event that takes something off a map.
const Deletion = "t-x-d-d"

// TakeOff makes that event.
func (v Voice) TakeOff(uid, kind string) cot.Event {
	return v.Event(rand.Text(), Deletion, "m-g", 20*time.Second, cot.E("link", "uid", uid, "type", kind, "relation", "p-p"), cot.E("__forcedelete"))
}
