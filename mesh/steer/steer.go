// Package steer defines a file's transfer schedule (Rule), stores a node's schedules (Book),
// and estimates a file's arrival time (Case.Forecast). It does no I/O and uses integers only.
package steer

import (
	"errors"
	"slices"
)

// A Way restricts the kinds of link over which a file may travel. Each value is stricter than
// the one before.
type Way uint8

// The values of Way. A stick is a USB drive.
const (
	AnyWay Way = iota
	NotOverRadio
	OnlyByStick
)

var wayNames = []string{"any", "not-over-radio", "only-by-stick"}

func (w Way) String() string { return wayNames[w] }

// ParseWay parses the result of String. The empty string means AnyWay.
func ParseWay(s string) (Way, error) {
	if i := slices.Index(wayNames, s); i >= 0 || s == "" {
		return Way(max(i, 0)), nil
	}
	return 0, errors.New("the allowed links must be any, not-over-radio or only-by-stick")
}

// A Medium is the kind of carrier under a link.
type Medium uint8

// The media. Each has the value of the strictest Way that allows it.
const (
	Radio = Medium(AnyWay)
	Cable = Medium(NotOverRadio)
	Stick = Medium(OnlyByStick)
)

// Takes reports whether w allows medium m.
func (w Way) Takes(m Medium) bool { return uint8(m) >= uint8(w) }

// A State says whether a file's transfer is running.
type State uint8

// The states.
const (
	Going     State = iota
	Paused          // received chunks are kept
	Cancelled       // received chunks are deleted
)

// A Rule is one node's transfer schedule for a file. The zero Rule allows everything.
type Rule struct {
	State State
	Way   Way
	Hours Hours
}

// Allows reports whether chunks may cross a medium at a minute of the day in UTC. Hours do not
// apply to a USB drive, which is plugged in by hand and uses no airtime.
func (r Rule) Allows(m Medium, minute int) bool {
	return r.State == Going && r.Way.Takes(m) && (m == Stick || r.Hours.Open(minute))
}

// A Change updates a Rule. A nil field leaves the rule's field unchanged.
type Change struct {
	State *State
	Way   *Way
	Hours *Hours
	// Radio is the sender's confirmation that the file may use packet radios. The code that
	// runs those radios stores it; it is not part of a Rule.
	Radio *bool
}

// Change returns the Change that turns any rule into r.
func (r Rule) Change() Change { return Change{State: &r.State, Way: &r.Way, Hours: &r.Hours} }

// On returns r with the change applied.
func (c Change) On(r Rule) Rule {
	if c.State != nil {
		r.State = *c.State
	}
	if c.Way != nil {
		r.Way = *c.Way
	}
	if c.Hours != nil {
		r.Hours = *c.Hours
	}
	return r
}
