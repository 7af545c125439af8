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
	LiveReceiver LiveSource = 0 // the node's position receiver
	LiveDevice   LiveSource = 1 // a device of the user, which reports to the node repeatedly
	LiveEntered  LiveSource = 2 // a fixed position that the user entered
)

// A LiveDraft is a request to start a live-location share.
type LiveDraft struct {
	To     identity.Conversation
	Span   time.Duration // duration, from now
	Every  time.Duration // between two positions
	Source LiveSource
	Place  *Location // the position for LiveEntered; otherwise nil
}

// A LiveShare is a standing request to send the user's position to a conversation at intervals,
// until a set time. It survives restarts. The component that has the positions sends them with
// SendLive.
type LiveShare struct {
	ID     MessageID // a later share to the same conversation gets a new ID
	In     identity.Conversation
	To     Person // the other user; for a group, only the name is set
	Until  time.Time
	Every  time.Duration
	Source LiveSource
	Place  *Location // the position for LiveEntered; otherwise nil
}
