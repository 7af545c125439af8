package wire

// A Position is the response of GET /v1/position: the node's own position.
type Position struct {
	Fix   *Fix   `json:"fix"`   // the newest fix; null before the first
	State string `json:"state"` // off, unreachable, searching or fix
}

// A Fix is a position from the node's receiver. Values that the receiver does not report are omitted.
type Fix struct {
	Lat       float64  `json:"lat"`
	Lon       float64  `json:"lon"`
	MGRS      string   `json:"mgrs,omitempty"`
	Time      Time     `json:"time"`
	AgeS      int64    `json:"age_s"`
	AccuracyM *float64 `json:"accuracy_m,omitempty"`
	AltitudeM *float64 `json:"altitude_m,omitempty"`
	CourseDeg *float64 `json:"course_deg,omitempty"`
	SpeedMS   *float64 `json:"speed_ms,omitempty"`
}

// A Place is a position that a user gives.
type Place struct {
	Lat       *float64 `json:"lat,omitempty"`
	Lon       *float64 `json:"lon,omitempty"`
	AccuracyM float64  `json:"accuracy_m,omitempty"`
}

// A Moved is the body of PUT /v1/locations/live/position: where the user's device
// is now.
type Moved struct {
	Place
	AltitudeM *float64 `json:"altitude_m,omitempty"`
	CourseDeg *float64 `json:"course_deg,omitempty"`
	SpeedMS   *float64 `json:"speed_ms,omitempty"`
	AgeS      float64  `json:"age_s,omitempty"`     // of the fix
	Emergency string   `json:"emergency,omitempty"` // id of the user's emergency alert that is to follow the device
}

// A NewShare is the body of POST /v1/locations/live, which starts sharing a live position.
// Place is used with the source "entered".
type NewShare struct {
	To     string `json:"to,omitempty"`
	In     string `json:"in,omitempty"` // in place of To
	ForS   int64  `json:"for_s"`
	EveryS *int64 `json:"every_s,omitempty"`
	Source string `json:"source,omitempty"` // receiver, device, entered
	Place
}

// A Share is a live share of the user's position.
type Share struct {
	In     string    `json:"in"`
	To     Person    `json:"to"`
	Until  Time      `json:"until"`
	EveryS int64     `json:"every_s"`
	Source string    `json:"source"`
	Place  *Location `json:"location,omitempty"`
}

// Shares is the response of GET /v1/locations/live.
type Shares struct {
	Shares []Share `json:"shares"`
}

// Stopped is the response of DELETE /v1/locations/live.
type Stopped struct {
	Stopped int `json:"stopped"` // number of shares that were stopped
}
