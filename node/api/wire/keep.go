package wire

// Keep is the response of GET /v1/keep: the key with which the web app encrypts drafts in the
// browser.
type Keep struct {
	Secret string `json:"secret"` // X25519, in hex
	Stamp  string `json:"stamp"`  // differs for each session; not secret
}

// An Upload says how many bytes of a file the node has.
type Upload struct {
	Have int64 `json:"have"`
}
