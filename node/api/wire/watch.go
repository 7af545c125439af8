package wire

// Watch answers PUT /v1/watch.
type Watch struct {
	Locked bool    `json:"locked"`
	Alerts []Alert `json:"alerts"`
	Silent bool    `json:"silent,omitempty"` // the node keeps radio silence

	Obligations ObligationCounts `json:"obligations,omitzero"`
}

// NewEmergency is the body of PUT /v1/watch/emergency/{id}. It is empty if the position is unknown.
type NewEmergency struct {
	Lat     float64 `json:"lat,omitempty"`
	Lon     float64 `json:"lon,omitempty"`
	FixTime Time    `json:"fix_time,omitzero"`
}

// An Alert says that something waits for the user, without its sender or content.
type Alert struct {
	ID   string `json:"id"`
	Kind string `json:"kind"` // EMERGENCY, FLASH, IMMEDIATE, CALL, UNCONFIRMED, ALL_CLEAR or MESSAGE
}

// NewApp is the body of POST /v1/apps.
type NewApp struct {
	App      string `json:"app"`            // ntfy, owntracks or traccar
	In       string `json:"in,omitempty"`   // where positions go; by default to everybody
	Lang     string `json:"lang,omitempty"` // of ntfy's alerts
	Password string `json:"password"`

	// SendOnly gives a tracker a token that holds none of its user's keys.
	SendOnly bool `json:"send_only,omitempty"`
}
