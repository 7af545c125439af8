package wire

// A Call is a voice call between two users, as one of them sees it. API.md, Calls, lists the
// states and reasons.
type Call struct {
	ID         string `json:"id"`
	With       Person `json:"with"`
	Outgoing   bool   `json:"outgoing"`
	State      string `json:"state"`
	Reason     string `json:"reason,omitempty"`
	Began      Time   `json:"began"`
	Accepted   Time   `json:"accepted,omitzero"`
	DurationS  *int64 `json:"duration_s,omitempty"`
	Flowing    bool   `json:"flowing"`               // this side's media is connected
	Away       bool   `json:"away,omitempty"`        // no link to the other user's node can carry voice now
	Commit     string `json:"commit,omitempty"`      // the caller's commitment to its key
	PeerKey    string `json:"peer_key,omitempty"`    // the other side's public key
	PeerRandom string `json:"peer_random,omitempty"` // the other side's random bytes
}

// Calls is the response of GET /v1/calls.
type Calls struct {
	Calls []Call `json:"calls"`
}

// A CallLog is the content of a message that records a call or conference.
type CallLog struct {
	ID        string `json:"id"`
	Status    string `json:"status"`
	Began     Time   `json:"began"`
	DurationS int64  `json:"duration_s"`

	Conference bool `json:"conference,omitempty"`
	Broadcast  bool `json:"broadcast,omitempty"`
	Video      bool `json:"video,omitempty"`
}

// A NewCall is the body of POST /v1/calls. Keys, commitments and random bytes are
// base64url without padding.
type NewCall struct {
	To     string `json:"to,omitempty"`
	In     string `json:"in,omitempty"` // in place of To
	ID     string `json:"id"`
	Commit string `json:"commit"`
	Random string `json:"random,omitempty"`
}

// A CallAnswer is the body of POST /v1/calls/{id}/answer.
type CallAnswer struct {
	Key    string `json:"key"`
	Random string `json:"random,omitempty"`
}

// A CallKey is the body of POST /v1/calls/{id}/key.
type CallKey struct {
	Key string `json:"key"`
}

// A MediaOffer is the body of POST /v1/calls/{id}/media.
type MediaOffer struct {
	SDP       string `json:"sdp"`
	Transport string `json:"transport,omitempty"` // "tcp", or left out
}

// A MediaAnswer is the response of POST /v1/calls/{id}/media.
type MediaAnswer struct {
	SDP string `json:"sdp"`
}

// A CallEnd is the body of POST /v1/calls/{id}/end.
type CallEnd struct {
	Reason string `json:"reason,omitempty"` // lost, keys, or left out
}
