package wire

// A Map is a map file of the node.
type Map struct {
	Name        string     `json:"name"`
	Size        int64      `json:"size"`
	Tag         string     `json:"tag,omitempty"`
	Kind        string     `json:"kind,omitempty"`
	MinZoom     int        `json:"min_zoom"`
	MaxZoom     int        `json:"max_zoom"`
	Bounds      [4]float64 `json:"bounds"` // west, south, east, north
	Attribution string     `json:"attribution,omitempty"`
	Layers      []string   `json:"layers,omitempty"`
	Removable   bool       `json:"removable"`         // by who asks
	Problem     string     `json:"problem,omitempty"` // why it cannot be shown
}

// Maps is the answer of GET /v1/maps.
type Maps struct {
	Maps  []Map      `json:"maps"`
	Begun *MapUpload `json:"begun,omitempty"` // by who asks
}

// A MapUpload is a map of which a part has arrived.
type MapUpload struct {
	Name string `json:"name"`
	Size int64  `json:"size"`
	Have int64  `json:"have"`
}
