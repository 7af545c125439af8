package wire

// The values of Listed.State.
const (
	ListedJoined  = "joined"
	ListedInvited = "invited" // has a join link, and this node has not heard that it was used
	ListedEnded   = "ended"   // the certificate has expired and waits for renewal
)

// Listed is a user of the network, as an admin sees them.
type Listed struct {
	UserID string   `json:"user_id"`
	Name   string   `json:"name"`
	State  string   `json:"state"`
	Guest  bool     `json:"guest,omitempty"`
	Groups []string `json:"groups,omitempty"`

	Suspended bool `json:"suspended,omitempty"`
}

// A Roll is the response of GET /v1/network/people: all users of the network.
type Roll struct {
	People []Listed `json:"people"`
}
