// Package mission serves TAK missions (Data Sync) from the replicated items of a room. It
// is stateless: each response is computed from the current items, so nodes with the same
// items give the same responses.
//
// README.md has the spaces and keys, and what becomes of changes on both sides of a partition.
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

// An Item is the version of one key that counts.
type Item struct {
	In, Space, Key string
	Body           []byte // none: it was deleted, or its time is over
	Author         Person
	Changed        time.Time // by its author's clock
	Came           time.Time // by this node's
	Expires        time.Time
}

// A Store has the items that one user sees.
type Store interface {
	// Items returns those of a space in all the user's rooms, deleted ones too.
	Items(ctx context.Context, space string) ([]Item, error)
	// Put writes the Body of In, Space and Key, or deletes it. It is durable on return.
	Put(ctx context.Context, it Item) error
}

// Files are the bytes behind the entries of a drawer.
type Files interface {
	// Stat describes a file that the user has, by its hash.
	Stat(ctx context.Context, hash string) (File, error)
	// Share sends that file to a room, unless it is there.
	Share(ctx context.Context, in string, f File) error
	// Here tells whether all of a room's file has come.
	Here(ctx context.Context, in string, f File) bool
	Open(ctx context.Context, in string, f File) (io.ReadCloser, error)
}

// A Session gives access to one user's items, rooms and clients.
type Session interface {
	Store
	Self() Person
	// Rooms lists the user's rooms; the first is that of everybody.
	Rooms(ctx context.Context) ([]Room, error)
	// Person finds somebody by uid, name or callsign.
	Person(ctx context.Context, word string) (Person, error)
	// Send gives events to the user's clients for whose uid to says so. The uid is empty
	// of a client that has not said who it is.
	Send(to func(uid string) bool, events ...cot.Event)
	Now() time.Time
}

// A Host is all that missions need.
type Host interface {
	Session
	Files
	// Event finds what the user has on the map.
	Event(ctx context.Context, uid string) (cot.Event, error)
	// Unpack takes the data package of a request apart; Stat knows the files then.
	Unpack(w http.ResponseWriter, r *http.Request) ([]cot.Event, []File, error)
}

// A Person is a user of the network.
type Person struct{ UID, Name string }

// A Room is a conversation, with the name under which clients have it as a group.
type Room struct{ In, Name string }

// A Refusal says to a client why something is not done.
type Refusal struct {
	Status int
	Text   string
}

func (r *Refusal) Error() string { return r.Text }

func refuse(status int, format string, args ...any) error {
	return &Refusal{status, fmt.Sprintf(format, args...)}
}

// A record is an item with its body read.
type record[T any] struct {
	Item
	is   T
	rest []byte // what follows the line of JSON
}

func (it Item) gone() bool { return len(it.Body) == 0 }

// read is false for a body that is not of the kind. A deleted item has the zero value.
func read[T any](it Item) (r record[T], ok bool) {
	line, rest, _ := bytes.Cut(it.Body, []byte("\n"))
	r.Item, r.rest = it, rest
	return r, it.gone() || json.Unmarshal(line, &r.is) == nil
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

// standing is history without what was deleted.
func standing[T any](ctx context.Context, s Store, in, space string) ([]record[T], error) {
	all, err := history[T](ctx, s, in, space)
	return slices.DeleteFunc(all, func(r record[T]) bool { return r.gone() }), err
}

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

// erase deletes a key, if it stands: a deletion of nothing would travel too.
func erase(ctx context.Context, s Store, in, space, key string) error {
	items, err := s.Items(ctx, space)
	if err != nil || !slices.ContainsFunc(items, func(it Item) bool { return it.In == in && it.Key == key && !it.gone() }) {
		return err
	}
	return s.Put(ctx, Item{In: in, Space: space, Key: key})
}

func stamp(t time.Time) string { return t.UTC().Format("2006-01-02T15:04:05.000Z") }

// orEmpty is for JSON, where clients take null for no list.
func orEmpty[T any](list []T) []T {
	if list == nil {
		return []T{}
	}
	return list
}
