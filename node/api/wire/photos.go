package wire

// PhotoReady is the value of the parameter "size" for a photo or video that the client has
// already converted. The node sends it unchanged.
const PhotoReady = "ready"

// A SentPhoto is the response of POST /v1/photos.
type SentPhoto struct {
	Message Message  `json:"message"`
	Notes   []string `json:"notes"` // remarks for the sender
}
