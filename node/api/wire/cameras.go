package wire

// Cameras is the response of GET /v1/cameras.
type Cameras struct {
	Enabled bool     `json:"enabled"`
	Cameras []Camera `json:"cameras"`
}

// A Camera is a machine that may send its picture and sound to the node.
type Camera struct {
	Name    string `json:"name"`
	Sealed  bool   `json:"sealed"` // always false: camera media is not end-to-end encrypted
	Live    bool   `json:"live"`
	Since   Time   `json:"since,omitzero"`
	Video   string `json:"video,omitempty"` // the codec
	Audio   bool   `json:"audio"`
	RateBps int    `json:"rate_bps"` // of the video
	Viewers int    `json:"viewers"`
}

// NewCamera is the body of POST /v1/cameras.
type NewCamera struct {
	Name string `json:"name"`
}

// CameraTokens is the response of POST /v1/cameras. The tokens are shown only this once.
type CameraTokens struct {
	Name       string `json:"name"`
	Sealed     bool   `json:"sealed"`
	WHIP       string `json:"whip"` // path for publishing
	SendToken  string `json:"send_token"`
	WHEP       string `json:"whep"` // path for playing
	WatchToken string `json:"watch_token"`
	RTSPPort   uint16 `json:"rtsp_port,omitempty"`
}
