package chat

import (
	"context"
	"strconv"
	"time"

	"outrider/mesh/identity"
)

// MaxTrackPoints is the most points in the trail of a live position. A longer trail is thinned.
const MaxTrackPoints = 200

// MaxKeptPoints is the most additional points returned for a track that a policy keeps.
const MaxKeptPoints = 2000

// A Tracker returns the tracks of live positions.
type Tracker interface {
	// Tracks returns one track for each device whose live positions the user has, including the
	// user's own devices. Each track holds only the points in the given period. A zero time
	// leaves that end of the period open.
	Tracks(ctx context.Context, since, until time.Time) ([]Track, error)
}

// A Track is the path of one device.
type Track struct {
	Who      Person
	Device   identity.DeviceID
	Number   uint8                 // tells apart the TAK clients behind one Device
	In       identity.Conversation // where it was shared
	Callsign string
	Points   []TrackPoint // oldest first; never empty
}

// Source returns an identifier for the device or TAK client that made the track.
func (t Track) Source() string {
	if t.Number == 0 {
		return t.Device.String()
	}
	return t.Device.String() + "." + strconv.Itoa(int(t.Number))
}

// A TrackPoint is where a device was.
type TrackPoint struct {
	Lat, Lon float64
	Time     time.Time
}
