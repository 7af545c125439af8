package wire

// Keep answers GET /v1/keep.
type Keep struct {
	Secret string `json:"secret"` // X25519, in hex
	Stamp  string `json:"stamp"`  // of this session
}

// An Upload says how many bytes of a file the node has.
type Upload struct {
	Have int64 `json:"have"`
}
