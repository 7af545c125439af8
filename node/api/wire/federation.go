package wire

// AgreementTerms is the body of the calls below /v1/federation.
type AgreementTerms struct {
	Paper         string   `json:"paper,omitempty"` // an offer or an answer, as text
	Code          string   `json:"code,omitempty"`  // of that, as its maker tells it
	Name          string   `json:"name,omitempty"`  // of the other network here
	Groups        []string `json:"groups,omitempty"`
	ForS          int64    `json:"for_s,omitempty"`
	Addresses     []string `json:"addresses,omitempty"`
	DryRun        bool     `json:"dry_run,omitempty"`
	AdminPassword string   `json:"admin_password,omitempty"`
}

// An AgreementSide is what one network's admin has signed.
type AgreementSide struct {
	Network   string   `json:"network"`
	Name      string   `json:"name"`
	Groups    []string `json:"groups"`
	People    int      `json:"people"` // who can write now, as far as this node knows
	Archived  bool     `json:"archived"`
	Border    string   `json:"border"`
	Addresses []string `json:"addresses"`
	Until     Time     `json:"until"`
}

// An AgreementPaper answers an offer or its acceptance.
type AgreementPaper struct {
	Name      string         `json:"name,omitempty"`
	Ours      AgreementSide  `json:"ours"`
	Theirs    *AgreementSide `json:"theirs,omitempty"`
	Code      string         `json:"code,omitempty"`    // of the paper that was given
	Answers   bool           `json:"answers,omitempty"` // that is an offer, so an answer goes back
	Paper     string         `json:"paper,omitempty"`   // for the other admin
	PaperCode string         `json:"paper_code,omitempty"`
}

// An Agreement is the one that counts with another network.
type Agreement struct {
	Name   string        `json:"name"`
	State  string        `json:"state"`
	Code   string        `json:"code"`
	Until  Time          `json:"until"`
	Ours   AgreementSide `json:"ours"`
	Theirs AgreementSide `json:"theirs"`

	// The rest is known on the border alone, since its start.
	BorderHere    bool   `json:"border_here"`
	Contact       bool   `json:"contact,omitempty"`
	LastContact   Time   `json:"last_contact,omitzero"`
	PortBusy      bool   `json:"port_busy,omitempty"`
	Untold        bool   `json:"untold,omitempty"` // the other border has not confirmed the parting
	SentBytes     uint64 `json:"sent_bytes,omitempty"`
	ReceivedBytes uint64 `json:"received_bytes,omitempty"`
}

// Agreements answers GET /v1/federation.
type Agreements struct {
	Agreements []Agreement `json:"agreements"`
}
