package history

import (
	"slices"
	"sort"

	"outrider/mesh/identity"
)

// A lane orders one device's messages that have no usable moment, such as those from release 1.
// A moment is the logical timestamp by which a conversation is sorted; see order.go. The
// device's newest message goes to the end of the conversation, and one that arrives late is
// placed by its SentMS.
type lane struct {
	From    identity.DeviceID `cbor:"1,keyasint"`
	Newest  int64             `cbor:"2,keyasint"` // SentMS of the newest message received
	Anchors []anchor          `cbor:"3,keyasint"` // ascending in both Sent and Moment
}

// An anchor maps one message's SentMS to its moment. A later message's moment is the anchor's
// moment plus the difference in SentMS.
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

// before returns the moment of a message sent before the anchor.
func (a anchor) before(sent int64) uint64 { return a.Moment - min(span(sent, a.Sent), a.Moment-1) }

// at returns the moment of the lane's message with the given SentMS.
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

// extendLane records the moment of a lane's newest message. It copies the slices that it
// changes, because the transaction may fail.
func (c *ConvRecord) extendLane(l lane, sent int64, moment uint64) {
	l.Newest = sent
	if l.Anchors == nil || l.at(sent) != moment {
		l.Anchors = append(slices.Clip(l.Anchors[max(0, len(l.Anchors)-maxAnchors+1):]), anchor{Sent: sent, Moment: moment})
	}
	others := slices.DeleteFunc(slices.Clone(c.Lanes), func(o lane) bool { return o.From == l.From })
	c.Lanes = append(others[max(0, len(others)-maxLanes+1):], l)
}
