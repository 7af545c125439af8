package wire

// NewAPIToken is the body of POST /v1/tokens.
type NewAPIToken struct {
	Label    string `json:"label"`
	Scope    string `json:"scope"` // names separated by spaces
	Password string `json:"password"`
}

// An APIToken is a new token with its secret, which is returned only once.
type APIToken struct {
	Credential
	Token string `json:"token"`
}

// Arrivals answers GET /v1/events/messages.
type Arrivals struct {
	Messages []Message `json:"messages"`
	Cursor   string    `json:"cursor"`
	Reset    bool      `json:"reset,omitempty"` // the cursor was of another history, so the list starts over
}
