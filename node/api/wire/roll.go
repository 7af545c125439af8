package wire

// The states of who is Listed.
const (
	ListedJoined  = "joined"
	ListedInvited = "invited" // has a link, and this node has not heard that it was used
	ListedEnded   = "ended"   // the certificate is over and waits for its renewal
)

// Listed is somebody of the network, as the admin sees them.
type Listed struct {
	UserID string   `json:"user_id"`
	Name   string   `json:"name"`
	State  string   `json:"state"`
	Guest  bool     `json:"guest,omitempty"`
	Groups []string `json:"groups,omitempty"`

	Suspended bool `json:"suspended,omitempty"`
}

// A Roll answers GET /v1/network/people.
type Roll struct {
	People []Listed `json:"people"`
}
