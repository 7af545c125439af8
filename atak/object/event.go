// Package object models shared map objects: markers, drawings, routes, evacuation requests and
// alerts. Each is a CoT event, which [Pack] stores with all its details. An [Object] is the subset
// that a simple map can draw and edit.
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

// Space is the namespace of the shared items (replicated key-value entries) that hold map
// objects. An item's key is the object's uid.
const Space = "map"

// MaxBody is the size limit of a packed object in bytes, which is that of an item.
const MaxBody = 48 << 10

// ErrInvalid is wrapped by the errors for events and values that are not valid objects.
var ErrInvalid = errors.New("no map object")

func invalid(format string, a ...any) error {
	return fmt.Errorf("%w: %s", ErrInvalid, fmt.Sprintf(format, a...))
}

// Cancel is the type of the event that ends an alert.
const Cancel = "b-a-o-can"

// IsAlert reports whether a CoT type is an emergency alert, which is active until it is cancelled.
func IsAlert(kind string) bool { return strings.HasPrefix(kind, "b-a-") && kind != Cancel }

// IsCall reports whether a CoT type is a call for help: an alert or an evacuation request.
func IsCall(kind string) bool {
	return strings.HasPrefix(kind, "b-a-") || strings.HasPrefix(kind, "b-r-")
}

// Is reports whether events of a CoT type are map objects. Chats, files and commands are not.
func Is(kind string) bool {
	family, _, _ := strings.Cut(kind, "-")
	return (family == "a" || family == "b" || family == "u") && kind != Cancel && !strings.HasPrefix(kind, "b-t-") && !strings.HasPrefix(kind, "b-f-")
}

// Reserved reports whether a uid is in the range that the bridge uses for people and groups.
func Reserved(uid string) bool { return strings.HasPrefix(uid, "OUTRIDER") }

// check rejects an object that could pass for a person, a chat or a command.
func check(e *cot.Event) error {
	switch {
	case !Is(e.Type):
		return invalid("its type is that of a chat, a file or a command")
	case Reserved(e.UID):
		return invalid("ids that begin with OUTRIDER are those of people and groups")
	}
	return nil
}

// plain returns an event without its addresses, and without the elements that would make it a
// contact, a chat or a file offer.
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

// Pack validates an object and returns the body of its item.
func Pack(e cot.Event) ([]byte, error) {
	if err := errors.Join(check(&e), e.Check()); err != nil {
		return nil, err
	}
	e = plain(e)
	return e.Compact(), nil
}

// Unpack is the inverse of Pack. It validates the object again, because the node that packed it is
// not trusted.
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
	minLife   = time.Hour      // so that an object that goes stale in transit is still delivered
)

// Life returns how long an object is kept; 0 means as long as the network allows. As on clients, an
// object with <archive/> is kept after it goes stale.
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

// Compare orders the versions of one uid from several conversations. The greatest is shown. An
// alert is greater than any other object, so that nothing hides it.
func Compare(aAlert bool, aVersion uint64, bAlert bool, bVersion uint64) int {
	rank := map[bool]int{true: 1}
	return cmp.Or(rank[aAlert]-rank[bAlert], cmp.Compare(aVersion, bVersion))
}

// Moves reports whether an object is reported repeatedly by a machine, as an aircraft is.
func Moves(e *cot.Event) bool {
	return strings.HasPrefix(e.How, "m-") && e.Find("archive") == nil && !IsCall(e.Type)
}

// Same reports whether two events would be stored identically, apart from their times.
func Same(a, b cot.Event) bool {
	a, b = plain(a), plain(b)
	b.Time = a.Time
	b.Start = a.Start
	b.Stale = a.Stale
	return bytes.Equal(a.Compact(), b.Compact())
}
