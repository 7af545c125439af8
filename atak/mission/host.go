// Package mission serves TAK missions (Data Sync) from a room's items, which are key-value
// entries that replicate to the room's members. The package is stateless: each response is
// computed from the current items, so nodes with the same items give the same responses.
//
// [Service.Serve] handles the HTTP API, and [Service.Take] and [Service.Changed] connect it to the
// event streams. README.md describes the spaces and keys, and how changes from both sides of a
// partition are merged.
package mission

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"time"

	"outrider/atak/cot"
)

// An Item is the current version of one key in a room's space.
type Item struct {
	In, Space, Key string // the room's id, the namespace within the room, and the key within the namespace
	Body           []byte // empty if the item was deleted or has expired
	Author         Person
	Changed        time.Time // by its author's clock
	Came           time.Time // when it arrived, by this node's clock
	Expires        time.Time
}

// A Store holds the items that one user can see.
type Store interface {
	// Items returns a space's items in all the user's rooms, including deleted ones.
	Items(ctx context.Context, space string) ([]Item, error)
	// Put stores Body under In, Space and Key, or deletes the item if Body is empty. The change is
	// durable on return.
	Put(ctx context.Context, it Item) error
}

// Files gives access to the content of the files that a [Drawer] lists. The parameter "in" is a
// room's id.
type Files interface {
	// Stat describes a file that the user has, by its hash.
	Stat(ctx context.Context, hash string) (File, error)
	// Share sends that file to a room, unless the room has it already.
	Share(ctx context.Context, in string, f File) error
	// Here reports whether a room's file has arrived completely.
	Here(ctx context.Context, in string, f File) bool
	Open(ctx context.Context, in string, f File) (io.ReadCloser, error)
}

// A Session gives access to one user's items, rooms and clients.
type Session interface {
	Store
	Self() Person
	// Rooms lists the user's rooms. The first is the room that holds all users of the network.
	Rooms(ctx context.Context) ([]Room, error)
	// Person finds a person by uid, name or callsign.
	Person(ctx context.Context, word string) (Person, error)
	// Send sends events to those of the user's clients that the function "to" selects by device
	// uid. The uid is empty for a client that has not identified itself.
	Send(to func(uid string) bool, events ...cot.Event)
	Now() time.Time
}

// A Host is everything that a Service needs from the TAK bridge (package atak).
type Host interface {
	Session
	Files
	// Event finds an object on the user's map.
	Event(ctx context.Context, uid string) (cot.Event, error)
	// Unpack stores and unpacks the data package in a request. Afterwards Stat finds its files.
	Unpack(w http.ResponseWriter, r *http.Request) ([]cot.Event, []File, error)
}

// A Person is a user of the network.
type Person struct{ UID, Name string }

// A Room is a conversation. In is its id, and Name is the group name under which clients see it.
type Room struct{ In, Name string }

// A Refusal is an error with the HTTP status and the text for the client.
type Refusal struct {
	Status int
	Text   string
}

func (r *Refusal) Error() string { return r.Text }

func refuse(status int, format string, args ...any) error {
	return &Refusal{status, fmt.Sprintf(format, args...)}
}

// A record is an item with its body decoded.
type record[T any] struct {
	Item
	decoded T
	rest    []byte // the bytes after the line of JSON
}

// gone reports whether the item was deleted or has expired.
func (it Item) gone() bool { return len(it.Body) == 0 }

// isHalfOver reports whether half of the item's lifetime has passed at a time.
func (it Item) isHalfOver(at time.Time) bool {
	return !it.Expires.IsZero() && at.Sub(it.Changed) > it.Expires.Sub(it.Changed)/2
}

// read decodes an item's body, and returns false if it is not valid JSON for T. A deleted item has
// the zero value.
func read[T any](it Item) (r record[T], ok bool) {
	line, rest, _ := bytes.Cut(it.Body, []byte("\n"))
	r.Item, r.rest = it, rest
	return r, it.gone() || json.Unmarshal(line, &r.decoded) == nil
}

// history returns the records of a room's space, deleted ones too, the oldest first.
func history[T any](ctx context.Context, s Store, in, space string) (out []record[T], err error) {
	items, err := s.Items(ctx, space)
	for _, it := range items {
		if r, ok := read[T](it); ok && it.In == in {
			out = append(out, r)
		}
	}
	slices.SortFunc(out, func(a, b record[T]) int { return cmp.Or(a.Changed.Compare(b.Changed), cmp.Compare(a.Key, b.Key)) })
	return out, err
}

// liveRecords is like history, but omits deleted records.
func liveRecords[T any](ctx context.Context, s Store, in, space string) ([]record[T], error) {
	all, err := history[T](ctx, s, in, space)
	return slices.DeleteFunc(all, func(r record[T]) bool { return r.gone() }), err
}

// byKey returns the live records of one of a mission's spaces.
func byKey[T any](ctx context.Context, m mission, part string) (map[string]record[T], error) {
	list, err := liveRecords[T](ctx, m.s, m.roomID(), m.space(part))
	records := map[string]record[T]{}
	for _, r := range list {
		records[r.Key] = r
	}
	return records, err
}

// lookup returns one record of a mission. It is zero if the key is missing or deleted.
func lookup[T any](ctx context.Context, m mission, part, key string) (record[T], error) {
	items, err := m.s.Items(ctx, m.space(part))
	if i := slices.IndexFunc(items, func(it Item) bool { return it.In == m.roomID() && it.Key == key && !it.gone() }); i >= 0 {
		if r, ok := read[T](items[i]); ok {
			return r, nil
		}
	}
	return record[T]{}, err
}

// write stores v as a line of JSON under a key, followed by the bytes of rest, if any.
func write(ctx context.Context, s Store, in, space, key string, v any, rest ...byte) error {
	body, err := json.Marshal(v)
	if err != nil {
		return fmt.Errorf("mission: write: %w", err)
	}
	if len(rest) > 0 {
		body = append(append(body, '\n'), rest...)
	}
	return s.Put(ctx, Item{In: in, Space: space, Key: key, Body: body})
}

// erase deletes a key if it exists. A needless deletion would still be replicated.
func erase(ctx context.Context, s Store, in, space, key string) error {
	items, err := s.Items(ctx, space)
	if err != nil || !slices.ContainsFunc(items, func(it Item) bool { return it.In == in && it.Key == key && !it.gone() }) {
		return err
	}
	return s.Put(ctx, Item{In: in, Space: space, Key: key})
}

// orEmpty replaces a nil slice by an empty one, because clients do not accept JSON null as a list.
func orEmpty[T any](list []T) []T {
	if list == nil {
		return []T{}
	}
	return list
}
