// Package board keeps the map state of one user's TAK clients up to date. [People] maintains
// contacts and device positions, and [Objects] maintains map objects and alerts. Both reach
// connections and chat only through the [Session] interface.
package board

import (
	"context"
	"crypto/rand"
	"log/slog"
	"time"

	"outrider/atak/cot"
	"outrider/atak/stream"
)

// Identifiers that the node assigns. This package treats them as opaque.
type (
	PersonID       string
	ConversationID string // empty means everybody
)

// A Person is a user of the network.
type Person struct {
	ID   PersonID
	Name string
}

// UIDPrefix marks the uids under which people appear. The rest is the person's id, so a uid
// is the same on every node and names the person whatever the device.
const UIDPrefix = "OUTRIDER-"

func uidOf(p PersonID) string { return UIDPrefix + string(p) }

// ViaServer is the CoT endpoint of a contact who is reached through the server.
const ViaServer = "*:-1:stcp"

// A Screen is one connected client. Implementations must be comparable. Only Pace may block.
type Screen interface {
	Show(cot.Event)
	Tell(id, text string) // shows a notice; a device shows each id once
	Repeat(text string)   // shows a notice about a recurring failure
	Pace(context.Context) // waits until the client's queue has space
	Device() string       // the device's uid; empty until known
	// TeamOf returns the colour in which the client sees a person who names no team.
	TeamOf(context.Context, PersonID) string
}

// A Session gives access to one user's items, contacts and clients.
type Session interface {
	Screens() []Screen
	Contacts(context.Context) ([]Person, error)
	// Items returns the map's items with the given uid, or all of them if it is empty. They include
	// deleted items, and are in ascending order of Version.
	Items(ctx context.Context, uid string) ([]Item, error)
	// Put stores a draft, and returns when it is durable.
	Put(context.Context, Draft) error
	// Hears reports whether the user's clients show a conversation. TAK clients present each
	// conversation as a channel, which the user can switch on or off.
	Hears(context.Context, ConversationID) bool
	// Lost counts a moving object that could not be sent, and notifies the client that sent it,
	// which may be nil.
	Lost(from Screen, e *cot.Event, why error)
}

// A Voice builds the CoT events that one node sends to its clients.
type Voice struct {
	Tag     string // the name of this node's attribute in an event's _flow-tags_ element; an event that has the attribute has passed through this node
	Version string
	Now     func() time.Time
}

// Config configures Objects and People.
type Config struct {
	Voice
	Desk     Session
	Interval time.Duration // minimum time between two versions of a moving object
	Losses   *stream.Losses
	Log      *slog.Logger
	// Wake is called when Objects.Busy, Objects.NextRepeat or People.NextExpiry may have changed. It must not block, and may be nil.
	Wake func()
}

func (c Config) wake() {
	if c.Wake != nil {
		c.Wake()
	}
}

// Event returns an event with the current time and no location, which goes stale after lifetime.
func (v Voice) Event(uid, kind, how string, lifetime time.Duration, detail ...cot.Element) cot.Event {
	now := v.Now().UTC().Truncate(time.Millisecond)
	detail = append(detail, cot.E("_flow-tags_", v.Tag, now.Format(time.RFC3339)))
	return cot.Event{UID: uid, Type: kind, How: how, Time: now, Start: now, Stale: now.Add(lifetime), Point: cot.NoPoint, Detail: detail}
}

// Deletion is the type of the event that removes an object from a map.
const Deletion = "t-x-d-d"

// TakeOff returns the event that removes the object with the given uid and type from a map.
func (v Voice) TakeOff(uid, kind string) cot.Event {
	return v.Event(rand.Text(), Deletion, "m-g", 20*time.Second, cot.E("link", "uid", uid, "type", kind, "relation", "p-p"), cot.E("__forcedelete"))
}
