// Package object models shared map objects: markers, drawings, routes, evacuation
// requests and alerts. Each is a CoT event and is stored unabridged. An Object is the
// subset that a simple map can draw and edit.
package object

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"outrider/atak/cot"
)

// Space is the space of the shared items that are objects. An item's key is the uid.
const Space = "map"

// MaxBody is the most bytes of a packed object: those of an item.
const MaxBody = 48 << 10

// ErrInvalid is wrapped by errors about what can be no object.
var ErrInvalid = errors.New("no map object")

func invalid(format string, a ...any) error {
	return fmt.Errorf("%w: %s", ErrInvalid, fmt.Sprintf(format, a...))
}

// Cancel is the type of the event that ends an alert.
const Cancel = "b-a-o-can"

// IsAlert tells whether an event of a type calls for help until it is cancelled.
func IsAlert(kind string) bool { return strings.HasPrefix(kind, "b-a-") && kind != Cancel }

// IsCall tells whether somebody calls for help: alerts, and requests for evacuation.
func IsCall(kind string) bool {
	return strings.HasPrefix(kind, "b-a-") || strings.HasPrefix(kind, "b-r-")
}

// Is tells whether events of a type are objects. Chats, files and commands are none.
func Is(kind string) bool {
	family, _, _ := strings.Cut(kind, "-")
	return (family == "a" || family == "b" || family == "u") && kind != Cancel && !strings.HasPrefix(kind, "b-t-") && !strings.HasPrefix(kind, "b-f-")
}

// Reserved tells whether a uid is of those that the bridge gives to people and groups.
func Reserved(uid string) bool { return strings.HasPrefix(uid, "OUTRIDER") }

// check keeps an object from passing for a person, a chat or a command.
func check(e *cot.Event) error {
	switch {
	case !Is(e.Type):
		return invalid("its type is that of a chat, a file or a command")
	case Reserved(e.UID):
		return invalid("ids that begin with OUTRIDER are those of people and groups")
	}
	return nil
}

// plain takes from an event whom it was addressed to, and what would make a contact or a
// chat of it.
func plain(e cot.Event) cot.Event {
	e.Detail = slices.DeleteFunc(slices.Clone(e.Detail), func(d cot.Element) bool {
		return d.Name == "marti" || d.Name == "__chat" || d.Name == "__chatreceipt" || d.Name == "fileshare"
	})
	for i := range e.Detail {
		if d := &e.Detail[i]; d.Name == "contact" {
			d.Attrs = slices.DeleteFunc(slices.Clone(d.Attrs), func(a cot.Attr) bool { return a.Name == "endpoint" })
		}
	}
	return e
}

// Pack makes the body of an object's item.
func Pack(e cot.Event) ([]byte, error) {
	if err := errors.Join(check(&e), e.Check()); err != nil {
		return nil, err
	}
	e = plain(e)
	return e.Compact(), nil
}

// Unpack undoes Pack. It trusts the node that packed it with nothing.
func Unpack(uid string, body []byte) (cot.Event, error) {
	e, err := cot.ParseCompact(uid, body)
	if err == nil {
		err = check(&e)
	}
	return plain(e), err
}

// How long objects live.
const (
	AlertLife = 24 * time.Hour // an alert that nobody cancels
	minLife   = time.Hour      // late is better than never, also for what is stale by then
)

// Life is how long an object is kept; 0 is for as long as the network allows. Clients keep
// what has <archive/> when it is stale, and so do we.
func Life(e *cot.Event) time.Duration {
	switch {
	case IsAlert(e.Type):
		return AlertLife
	case e.Find("archive") != nil:
		return 0
	case Moves(e):
		return max(e.Span(), time.Minute)
	}
	return max(e.Span(), minLife)
}

// Compare orders what stands under one uid in several conversations: the greatest is shown.
// No other object hides an alert.
func Compare(aAlert bool, aVersion uint64, bAlert bool, bVersion uint64) int {
	rank := map[bool]int{true: 1}
	return cmp.Or(rank[aAlert]-rank[bAlert], cmp.Compare(aVersion, bVersion))
}

// Moves tells whether a machine reports an object again and again, such as an aircraft.
func Moves(e *cot.Event) bool {
	return strings.HasPrefix(e.How, "m-") && e.Find("archive") == nil && !IsCall(e.Type)
}

// Same tells whether two events differ in nothing that is kept but their times.
func Same(a, b cot.Event) bool {
	a, b = plain(a), plain(b)
	b.Time, b.Start, b.Stale = a.Time, a.Start, a.Stale
	return bytes.Equal(a.Compact(), b.Compact())
}
