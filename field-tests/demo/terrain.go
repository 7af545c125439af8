package main

import (
	"context"
	"math"
	"os"
	"path/filepath"
	"time"

	"outrider/node/api/wire"
	"outrider/node/maps/mapstest"
)

// lapTime is how long a user takes for one round of their route.
const lapTime = 5 * time.Minute

// routes are the users' circles in the invented valley of mapstest: each has its centre, in
// degrees from the middle of the valley, and the angle at which it starts, in radians.
var routes = map[string]struct{ north, east, start float64 }{
	"alice": {-0.007, -0.001, 4},
	"bob":   {0.001, 0.003, 0},
	"carol": {0.010, 0.002, 2},
}

// move puts the member's GPS receiver where its user is after the given time.
func (m *member) move(elapsed time.Duration) {
	const radiusM, radiusLat, radiusLon = 334, 0.003, 0.0045
	r := routes[m.user]
	sin, cos := math.Sincos(r.start + 2*math.Pi*elapsed.Seconds()/lapTime.Seconds())
	m.gps.Move(mapstest.Lat+r.north+radiusLat*sin, mapstest.Lon+r.east+radiusLon*cos)
	course := math.Mod(360+math.Atan2(-sin, cos)*180/math.Pi, 360)
	m.gps.SetMotion(course, 2*math.Pi*radiusM/lapTime.Seconds())
}

// addMap installs the map of the valley on the member's node.
func (m *member) addMap(ctx context.Context) error {
	dir, err := os.MkdirTemp(filepath.Dir(m.Dir), "map-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	file := filepath.Join(dir, "valley.pmtiles")
	if err := os.WriteFile(file, mapstest.Vector(), 0o600); err != nil {
		return err
	}
	_, err = m.CLI(ctx, "", "map", "add", file)
	return err
}

// sharePosition starts a live share with everybody, as long and as frequent as a node allows.
func (m *member) sharePosition(ctx context.Context) error {
	share := wire.NewShare{In: "everybody", ForS: 24 * 60 * 60, EveryS: new(int64(10))}
	return m.API.Do(ctx, "POST", "/v1/locations/live", share, nil)
}

// markMap puts the places that the chat mentions on everybody's map.
func (m *member) markMap(ctx context.Context) error {
	for _, o := range []wire.Object{
		{Kind: "marker", Label: "Bridge", Colour: "#e5484d", Points: [][]float64{{mapstest.Lat + 0.0025, mapstest.Lon - 0.0102}}},
		{Kind: "marker", Label: "RV1", Colour: "#f08c1a", Points: [][]float64{{mapstest.Lat - 0.007, mapstest.Lon + 0.011}}},
	} {
		if err := m.API.Do(ctx, "PUT", "/v1/objects/"+o.Label, o, nil); err != nil {
			return err
		}
	}
	return nil
}
