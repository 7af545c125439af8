package history

import (
	"slices"
	"sort"

	"outrider/mesh/identity"
)

// A lane keeps in their order the messages of a device that say no moment, as those of the
// first release, or one that is not believed. The newest goes to the end of the
// conversation, and one that comes late is placed by the sender's own count (SentMS).
type lane struct {
	From    identity.DeviceID `cbor:"1,keyasint"`
	Newest  int64             `cbor:"2,keyasint"` // SentMS of the newest message that came
	Anchors []anchor          `cbor:"3,keyasint"` // ascending in both
}

// An anchor says where a message stands; those after it follow as they were sent.
type anchor struct {
	_      struct{} `cbor:",toarray"`
	Sent   int64
	Moment uint64
}

const (
	maxAnchors = 16
	maxLanes   = 8
)

func span(from, to int64) uint64 { return min(uint64(to)-uint64(from), lastMoment) }

// before is the moment of what was sent before an anchor.
func (a anchor) before(sent int64) uint64 { return a.Moment - min(span(sent, a.Sent), a.Moment-1) }

// at is the moment of a message among those of its device.
func (l lane) at(sent int64) uint64 {
	i := sort.Search(len(l.Anchors), func(i int) bool { return l.Anchors[i].Sent > sent })
	if i == 0 {
		return l.Anchors[0].before(sent)
	}
	last := l.Anchors[i-1]
	m := last.Moment + span(last.Sent, sent)
	if i < len(l.Anchors) {
		m = max(last.Moment, min(m, l.Anchors[i].before(sent)))
	}
	return m
}

func (c *ConvRecord) laneOf(from identity.DeviceID) lane {
	if i := slices.IndexFunc(c.Lanes, func(l lane) bool { return l.From == from }); i >= 0 {
		return c.Lanes[i]
	}
	return lane{From: from}
}

// follow notes where the newest message of a lane stands. It changes copies: the tx may fail.
func (c *ConvRecord) follow(l lane, sent int64, moment uint64) {
	if l.Newest = sent; l.Anchors == nil || l.at(sent) != moment {
		l.Anchors = append(slices.Clip(l.Anchors[max(0, len(l.Anchors)-maxAnchors+1):]), anchor{Sent: sent, Moment: moment})
	}
	others := slices.DeleteFunc(slices.Clone(c.Lanes), func(o lane) bool { return o.From == l.From })
	c.Lanes = append(others[max(0, len(others)-maxLanes+1):], l)
}
