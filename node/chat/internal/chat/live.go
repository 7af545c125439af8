package chat

import (
	"time"

	"outrider/mesh/identity"
)

// Limits of live shares.
const (
	MinLive       = MinLiveEvery
	MaxLive       = 24 * time.Hour
	MinLiveEvery  = 10 * time.Second
	MaxLiveEvery  = time.Hour
	MaxLiveShares = 16 // of one user at a time
)

// A LiveSource says where the positions of a live share come from.
type LiveSource uint8

// The sources of live shares.
const (
	LiveReceiver LiveSource = 0 // the node's receiver
	LiveDevice   LiveSource = 1 // a device of the user, which tells the node again and again
	LiveEntered  LiveSource = 2 // the user typed it, once
)

// A LiveDraft asks for a live share.
type LiveDraft struct {
	To     identity.Conversation
	Span   time.Duration // from now
	Every  time.Duration // between two positions
	Source LiveSource
	Place  *Location // of LiveEntered: where; else nil
}

// A LiveShare is the user's wish that another gets the position again and
// again, until a time. It is kept until then, over restarts; whoever knows
// positions sends them with SendLive.
type LiveShare struct {
	ID     MessageID // of this wish; the next one with the same person has another
	In     identity.Conversation
	To     Person // of a group only the name
	Until  time.Time
	Every  time.Duration
	Source LiveSource
	Place  *Location // of LiveEntered: where; else nil
}
