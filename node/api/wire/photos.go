package wire

// PhotoReady is the size of a photo or video that its client has made fit itself.
const PhotoReady = "ready"

// A SentPhoto is the answer of POST /v1/photos.
type SentPhoto struct {
	Message Message  `json:"message"`
	Notes   []string `json:"notes"` // what the sender should know
}
