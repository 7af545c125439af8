package wire

// A Ping answers POST /v1/peers/{node}/ping.
type Ping struct {
	Node    string `json:"node"`
	Name    string `json:"name"`
	Blocked bool   `json:"blocked"`
	Reached bool   `json:"reached"`
	TimeUS  int64  `json:"time_us"` // handshake and one request; 0 unless reached
}
