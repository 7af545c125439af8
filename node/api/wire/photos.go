package wire

// PhotoReady is the value of the parameter "size" for a photo or video that the client has
// already converted. The node sends it unchanged.
const PhotoReady = "ready"

// A SentPhoto is the response of POST /v1/photos.
type SentPhoto struct {
	Message Message  `json:"message"`
	Notes   []string `json:"notes"` // remarks for the sender
}

// A FilePath is the response of GET /v1/files/path.
type FilePath struct {
	RateBps uint64 `json:"rate_bps"` // of the slowest radio on the way; 0 if none is known
}
