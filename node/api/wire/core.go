package wire

// A Core is the response of GET /v1/core and POST /v1/core/sync: the state of the node's
// connection to the core, the optional servers that relay bundles (encrypted messages) between
// sites. The counters run from the node's start.
type Core struct {
	Configured bool       `json:"configured"`
	Up         bool       `json:"up"`
	Node       string     `json:"node,omitempty"` // this node's name at the core
	Reached    TimeOrNull `json:"last_reached"`
	Code       string     `json:"code,omitempty"` // why it is not up
	Error      string     `json:"error,omitempty"`
	ErrorSince Time       `json:"down_since,omitzero"`
	SkewS      int64      `json:"clock_skew_s"`
	Mailboxes  int        `json:"mailboxes"`
	Waiting    int        `json:"waiting"`  // bundles that wait to be uploaded
	Arriving   int        `json:"arriving"` // downloads that are not on this node's disk yet
	InSync     bool       `json:"in_sync"`  // nothing is waiting or arriving
	Full       bool       `json:"full"`
	Stored     uint64     `json:"stored"`  // uploads that the core stored
	Present    uint64     `json:"present"` // uploads that the core already had
	Resent     uint64     `json:"resent"`
	Pulled     uint64     `json:"pulled"`    // downloads
	Squatted   uint64     `json:"squatted"`  // uploads whose name at the core was already taken by other content
	Malformed  uint64     `json:"malformed"` // downloads that did not match their name

	Route         string `json:"route,omitempty"`          // direct, or the proxy in use
	Pending       int    `json:"pending,omitempty"`        // items that wait at the core
	MinPrecedence string `json:"min_precedence,omitempty"` // a metered link now holds back bundles below this precedence
	UsedBytes     int64  `json:"used_bytes,omitempty"`     // traffic on the link today
	BudgetBytes   int64  `json:"budget_bytes,omitempty"`

	Checked uint64 `json:"checked,omitempty"` // acknowledged items that were verified at the core
	Lost    uint64 `json:"lost,omitempty"`    // items and chunks that the core had lost, and that are sent again

	UniqueBytes int64     `json:"unique_bytes,omitempty"` // size of the distinct items transferred, without files
	Gateways    *Gateways `json:"gateways,omitempty"`     // other nodes that connect this one to the core
}

// Gateways is a list of gateways. Core holds it by pointer, because a slice field would stop
// Core values from being comparable, which they were in earlier releases.
type Gateways []Gateway

// List returns the gateways. g may be nil.
func (g *Gateways) List() []Gateway {
	if g == nil {
		return nil
	}
	return *g
}

// A Gateway is a node that connects the other nodes of its site to the core, as of its last report.
type Gateway struct {
	Node    string     `json:"node"`
	Name    string     `json:"name"`
	Up      bool       `json:"up"`
	Silent  bool       `json:"silent,omitempty"`  // its report is overdue
	Limited bool       `json:"limited,omitempty"` // its link is metered, or the core is full
	Sharing bool       `json:"sharing,omitempty"` // it does part of this gateway's work
	Heard   Time       `json:"last_heard,omitzero"`
	Synced  TimeOrNull `json:"last_sync"`
	Waiting int        `json:"waiting"`

	ServiceFails bool `json:"service_fails,omitempty"` // not up: its backhaul works, but the core's mailbox service does not
}

// A CoreSync is the body of POST /v1/core/sync.
type CoreSync struct {
	WaitS int64 `json:"wait_s"`
}
