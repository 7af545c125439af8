package chat

import (
	"context"
	"time"

	"outrider/mesh/identity"
)

// MaxTrackPoints is how many points a track has. A longer way is thinned.
const MaxTrackPoints = 200

// A Tracker knows the ways that live positions have taken.
type Tracker interface {
	// Tracks returns one track for each device whose live position the user has, the
	// user's own among them, with its points from since to until. A zero time is no limit.
	Tracks(ctx context.Context, since, until time.Time) ([]Track, error)
}

// A Track is the way of one device.
type Track struct {
	Who      Person
	Device   identity.DeviceID
	In       identity.Conversation // where it was shared
	Callsign string
	Points   []TrackPoint // the oldest first; never none
}

// A TrackPoint is where a device was.
type TrackPoint struct {
	Lat, Lon float64
	Time     time.Time
}
