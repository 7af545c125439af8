package wire

// AgreementTerms is the body of the endpoints under /v1/federation. An agreement lets the users
// of two networks talk. Their admins make it by exchanging a signed offer and a signed answer,
// each called a paper.
type AgreementTerms struct {
	Paper         string   `json:"paper,omitempty"` // an offer or an answer, as text
	Code          string   `json:"code,omitempty"`  // verification code of Paper, as its author gives it
	Name          string   `json:"name,omitempty"`  // local name for the other network
	Groups        []string `json:"groups,omitempty"`
	ForS          int64    `json:"for_s,omitempty"`
	Addresses     []string `json:"addresses,omitempty"`
	DryRun        bool     `json:"dry_run,omitempty"`
	AdminPassword string   `json:"admin_password,omitempty"`
}

// An AgreementSide is the terms that one network's admin has signed.
type AgreementSide struct {
	Network   string   `json:"network"`
	Name      string   `json:"name"`
	Groups    []string `json:"groups"`
	People    int      `json:"people"` // users who can write under the agreement now, as far as this node knows
	Archived  bool     `json:"archived"`
	Border    string   `json:"border"` // the node that is this side's federation gateway
	Addresses []string `json:"addresses"`
	Until     Time     `json:"until"`
}

// An AgreementPaper is the response of POST /v1/federation/offer and /accept.
type AgreementPaper struct {
	Name      string         `json:"name,omitempty"`
	Ours      AgreementSide  `json:"ours"`
	Theirs    *AgreementSide `json:"theirs,omitempty"`
	Code      string         `json:"code,omitempty"`    // verification code of the paper in the request
	Answers   bool           `json:"answers,omitempty"` // that paper was an offer, so Paper is the answer to it
	Paper     string         `json:"paper,omitempty"`   // the offer or answer to give to the other admin
	PaperCode string         `json:"paper_code,omitempty"`
}

// An Agreement is the newest federation agreement with another network.
type Agreement struct {
	Name   string        `json:"name"`
	State  string        `json:"state"`
	Code   string        `json:"code"`
	Until  Time          `json:"until"`
	Ours   AgreementSide `json:"ours"`
	Theirs AgreementSide `json:"theirs"`

	// BorderHere says that this node is the federation gateway. Only then are the fields below
	// set. The byte counts run from the node's start.
	BorderHere    bool   `json:"border_here"`
	Contact       bool   `json:"contact,omitempty"`
	LastContact   Time   `json:"last_contact,omitzero"`
	PortBusy      bool   `json:"port_busy,omitempty"`
	Untold        bool   `json:"untold,omitempty"` // the other gateway has not confirmed the end of the agreement
	SentBytes     uint64 `json:"sent_bytes,omitempty"`
	ReceivedBytes uint64 `json:"received_bytes,omitempty"`
}

// Agreements is the response of GET /v1/federation.
type Agreements struct {
	Agreements []Agreement `json:"agreements"`
}
