package wire

// A Map is a map file of the node.
type Map struct {
	Name        string     `json:"name"`
	Size        int64      `json:"size"`
	Tag         string     `json:"tag,omitempty"`  // changes when the file does
	Kind        string     `json:"kind,omitempty"` // vector, raster or layer
	MinZoom     int        `json:"min_zoom"`
	MaxZoom     int        `json:"max_zoom"`
	Bounds      [4]float64 `json:"bounds"` // west, south, east, north
	Attribution string     `json:"attribution,omitempty"`
	Layers      []string   `json:"layers,omitempty"`
	Removable   bool       `json:"removable"`         // the caller may remove it
	Problem     string     `json:"problem,omitempty"` // why it cannot be shown
}

// Maps is the response of GET /v1/maps.
type Maps struct {
	Maps  []Map      `json:"maps"`
	Begun *MapUpload `json:"begun,omitempty"` // the caller's unfinished upload
}

// A MapUpload is an unfinished upload of a map file: Have of its Size bytes have arrived.
type MapUpload struct {
	Name string `json:"name"`
	Size int64  `json:"size"`
	Have int64  `json:"have"`
}
