package layer

import (
	"encoding/json"
	"encoding/xml"
	"math"
	"strconv"
)

const errOutside Error = "its shapes lie outside the area that it declares, as when latitude and longitude are swapped: correct its bounds, or export it again"

// checkDeclared fails if the shapes from first on lie wholly outside a GeoJSON bounding box. A box
// that is malformed or has no size declares nothing, and one across the antimeridian only latitudes.
func (d *drawing) checkDeclared(first int, box []float64) {
	const margin = 0.01 // degrees, for rounded bounds
	if len(box) != 4 && len(box) != 6 || first >= len(d.shapes) {
		return
	}
	for axis, limit := range []float64{180, 90} {
		low, high := math.Inf(1), math.Inf(-1)
		for _, s := range d.shapes[first:] {
			for _, p := range s.points {
				low, high = min(low, p[axis]), max(high, p[axis])
			}
		}
		from, to := box[axis], box[len(box)/2+axis]
		declared := -limit <= from && from < to && to <= limit
		if declared && (high < from-margin || low > to+margin) {
			d.fail(errOutside)
		}
	}
}

// jsonBounds returns the numbers of a "bbox", or nil.
func jsonBounds(raw json.RawMessage) (box []float64) {
	const maxBytes = 1000
	if len(raw) > maxBytes || json.Unmarshal(raw, &box) != nil {
		return nil
	}
	return box
}

// gpxBounds returns the bounding box of a GPX bounds element, without the edges that it lacks.
func gpxBounds(t xml.StartElement) (box []float64) {
	for _, edge := range []string{"minlon", "minlat", "maxlon", "maxlat"} {
		for _, a := range t.Attr {
			if v, err := strconv.ParseFloat(a.Value, 64); err == nil && a.Name.Local == edge {
				box = append(box, v)
			}
		}
	}
	return box
}
