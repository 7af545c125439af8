package wire

// A RadioBridge joins a plain Meshtastic channel to a room.
type RadioBridge struct {
	Channel string `json:"channel"`
	In      string `json:"in"`
	User    string `json:"user"`  // in whose name it posts
	State   string `json:"state"` // running, not-allowed, logged-out, not-in-room or no-radio

	// Texts since the node started.
	Sent     int `json:"sent"`
	Received int `json:"received"`
	Dropped  int `json:"dropped"`
}

// RadioBridges is the answer to GET /v1/radio-bridges.
type RadioBridges struct {
	Bridges []RadioBridge `json:"bridges"`
}
