package geo

import (
	"encoding/json"
	"fmt"
	"math"
	"slices"
)

// GeoJSONType is the media type of what GeoJSON returns.
const GeoJSONType = "application/geo+json"

type object = map[string]any

// GeoJSON writes a feature collection (RFC 7946). A track is a line whose property
// coordTimes has the time of each point.
func GeoJSON(features []Feature) ([]byte, error) {
	list := make([]object, len(features))
	for i, f := range features {
		list[i] = f.object()
	}
	b, err := json.Marshal(object{"type": "FeatureCollection", "features": list})
	if err != nil {
		return nil, fmt.Errorf("geo: write GeoJSON: %w", err)
	}
	return append(b, '\n'), nil
}

func (f Feature) object() object {
	props := object{"callsign": f.Name}
	for _, n := range f.notes() {
		props[n[0]] = n[1]
	}
	if f.Remarks != "" {
		props["remarks"] = f.Remarks
	}
	for name, argb := range map[string]uint32{"stroke": f.Stroke, "fill": f.Fill} {
		if argb != 0 {
			props[name], props[name+"-opacity"] = fmt.Sprintf("#%06x", argb&0xffffff), math.Round(float64(argb>>24)/2.55)/100
		}
	}
	at, times := make([][2]float64, len(f.Points)), make([]string, len(f.Points))
	for i, p := range f.Points {
		at[i], times[i] = [2]float64{p.Lon, p.Lat}, stamp(p.Time)
	}
	geometry := object{"type": "LineString", "coordinates": at}
	switch f.Shape {
	case Spot:
		geometry = object{"type": "Point", "coordinates": at[0]}
	case Area:
		geometry = object{"type": "Polygon", "coordinates": [][][2]float64{counterclockwise(at)}}
	case Track:
		props["coordTimes"] = times
	}
	return object{"type": "Feature", "id": f.UID, "properties": props, "geometry": geometry}
}

// counterclockwise orients a ring as RFC 7946 requires.
func counterclockwise(ring [][2]float64) [][2]float64 {
	sum := 0.0
	for i := 1; i < len(ring); i++ {
		sum += (ring[i][0] - ring[i-1][0]) * (ring[i][1] + ring[i-1][1])
	}
	if sum > 0 {
		slices.Reverse(ring)
	}
	return ring
}
