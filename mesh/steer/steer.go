// Package steer defines a file's transfer schedule and estimates its arrival time. It
// does no I/O and uses integers only.
package steer

import (
	"errors"
	"slices"
)

// A Way is the kinds of link that a file may take; each is narrower than the one before.
type Way uint8

// The ways.
const (
	AnyWay Way = iota
	NotOverRadio
	OnlyByStick
)

var wayNames = []string{"any", "not-over-radio", "only-by-stick"}

func (w Way) String() string { return wayNames[w] }

// ParseWay reads what String writes; nothing is any way.
func ParseWay(s string) (Way, error) {
	if i := slices.Index(wayNames, s); i >= 0 || s == "" {
		return Way(max(i, 0)), nil
	}
	return 0, errors.New("the allowed links must be any, not-over-radio or only-by-stick")
}

// A Medium is what a link runs over.
type Medium uint8

// The media, each with the number of the narrowest way that takes it.
const (
	Radio = Medium(AnyWay)
	Cable = Medium(NotOverRadio)
	Stick = Medium(OnlyByStick)
)

// Takes reports whether a way leads over a medium.
func (w Way) Takes(m Medium) bool { return uint8(m) >= uint8(w) }

// A State is whether a file goes.
type State uint8

// The states.
const (
	Going     State = iota
	Paused          // what is here stays
	Cancelled       // what was here is deleted
)

// A Rule is what was decided about a file on one node. The zero rule allows everything.
type Rule struct {
	State State
	Way   Way
	Hours Hours
}

// Allows reports whether parts may cross a medium at a minute of the day in UTC. A stick
// is plugged in by hand and takes nobody's air, so hours do not hold for it.
func (r Rule) Allows(m Medium, minute int) bool {
	return r.State == Going && r.Way.Takes(m) && (m == Stick || r.Hours.Open(minute))
}

// A Change alters the parts of a rule that are not nil.
type Change struct {
	State *State
	Way   *Way
	Hours *Hours
	// Radio is the sender's confirmation for packet radios. Whoever runs them keeps it: it is no part of a Rule.
	Radio *bool
}

// Change makes any rule this one.
func (r Rule) Change() Change { return Change{State: &r.State, Way: &r.Way, Hours: &r.Hours} }

// On returns the rule after the change.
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
