package wire

// A LinkCode lets its user set up their account on one more node.
type LinkCode struct {
	Code    string `json:"code"`
	Expires Time   `json:"expires"`
}

// NewLinkCode is the optional body of POST /v1/linking/code.
type NewLinkCode struct {
	Password string `json:"password,omitempty"` // with it, the other node need not send the password
}

// A LinkRequest redeems a LinkCode, with the password of the node that made it.
type LinkRequest struct {
	Code     string `json:"code"`
	Password string `json:"password"`

	// KeepPassword refuses a code for which the password would have to be sent to the other node.
	KeepPassword bool `json:"keep_password,omitempty"`
}

// The states in a LinkStatus.
const (
	LinkWaiting = "waiting"
	LinkCopying = "copying"
	LinkDone    = "done"
	LinkFailed  = "failed"
)

// A LinkStatus reports on a user's newest links from and to this node.
type LinkStatus struct {
	Outgoing string `json:"outgoing,omitempty"`
	Incoming string `json:"incoming,omitempty"`

	// Of the incoming link.
	Copied       int  `json:"copied"`
	SkippedFiles int  `json:"skipped_files"`
	TAK          bool `json:"tak,omitempty"` // the user has a TAK client at the other node

	VisitEnds Time `json:"visit_ends,omitzero"` // the user is a visitor here until then
}
