package wire

import "time"

// Status is the response of GET /v1/status.
type Status struct {
	API      string            `json:"api"` // version of the API
	Banner   Banner            `json:"banner"`
	Gateway  *Gateway          `json:"gateway,omitempty"` // the best gateway to the core, which may be this node
	Contacts int               `json:"contacts"`
	Links    []Link            `json:"links"`
	Name     string            `json:"name"`
	Network  *NetworkName      `json:"network"` // null before the node has joined a network
	Node     string            `json:"node"`
	Refused  map[string]uint64 `json:"refused"` // refused connections or requests, by listener
	Store    Store             `json:"store"`
	UptimeS  int64             `json:"uptime_s"`
	Users    []Hosted          `json:"users,omitzero"` // only for the operator
	Version  string            `json:"version"`
	Warnings []Warning         `json:"warnings,omitzero"` // only for the operator and logged-in users

	HasAdmin bool `json:"has_admin,omitempty"` // this node holds an admin's key; only for the operator and logged-in users

	Channels     []Channel   `json:"channels,omitempty"`
	Radios       []Radio     `json:"radios,omitempty"`
	Silences     []Silence   `json:"silences,omitempty"`
	FailingDials []NamedNode `json:"failing_dials,omitempty"` // nodes that are heard, but cannot be connected to
}

// A NetworkName names a network.
type NetworkName struct {
	ID   string `json:"id"`
	Name string `json:"name"`
}

// Store summarises the node's store of bundles, the encrypted units that nodes forward.
type Store struct {
	Bundles    int    `json:"bundles"`
	Bytes      int64  `json:"bytes"`
	LimitBytes int64  `json:"limit_bytes"`
	Syncs      uint64 `json:"syncs"`
}

// Hosted is a user whose keys are stored on this node.
type Hosted struct {
	ID       string `json:"id"`
	Name     string `json:"name"`
	Unlocked bool   `json:"unlocked"`
	Waiting  int    `json:"waiting"` // bundles that wait for the user to log in
}

// A Warning is a condition of the node that an operator must know about, with a remedy in Hint.
// A Code never changes its meaning.
type Warning struct {
	Code    string `json:"code"`
	Message string `json:"message"`
	Hint    string `json:"hint"`
	Bytes   uint64 `json:"bytes,omitempty"` // the space that is lacking
	Name    string `json:"name,omitempty"`  // the user on whose node it is lacking, or the users who are out of contact
	Note    bool   `json:"note,omitempty"`  // a normal state without NTP or GPS, which needs no action
}

// A Banner summarises the node's connectivity, for the web app's status line.
type Banner struct {
	State    string     `json:"state"` // alone, contact or core
	Contacts int        `json:"contacts"`
	CoreLast TimeOrNull `json:"core_last"` // when the core was last reachable

	SilentUntil time.Time `json:"silent_until,omitzero"` // end of radio silence
	SilentAll   bool      `json:"silent_all,omitempty"`  // the silence covers all links, apart from named exceptions
}

// A Link is the current or last connection to another node.
type Link struct {
	Node      string     `json:"node"`
	Name      string     `json:"name"`
	Addr      string     `json:"addr"`
	Class     string     `json:"class"` // radio, wifi, lan
	Up        bool       `json:"up"`
	Since     TimeOrNull `json:"since"`
	TxBytes   uint64     `json:"tx_bytes"`
	RxBytes   uint64     `json:"rx_bytes"`
	RateBps   uint64     `json:"rate_bps,omitempty"` // what traffic has achieved on the link; 0 until it has filled it
	LastHeard TimeOrNull `json:"last_heard"`
	Blocked   bool       `json:"blocked"`
}

// Links is the response of GET /v1/links.
type Links struct {
	Links []Link `json:"links"`
}

// A Gate is the response of POST /v1/links/{node}/up and /down. It says whether that node is
// now blocked.
type Gate struct {
	Blocked bool   `json:"blocked"`
	Node    string `json:"node"`
}

// A Contact is a period in which a link to another node was up. Short interruptions do not end it.
type Contact struct {
	Node    string     `json:"node"`
	Name    string     `json:"name"`
	Class   string     `json:"class"`
	Start   Time       `json:"start"`
	End     TimeOrNull `json:"end"` // null while it lasts
	TxBytes uint64     `json:"tx_bytes"`
	RxBytes uint64     `json:"rx_bytes"`
	Times   int        `json:"times"` // how often the link came up in this period
}

// Contacts is the response of GET /v1/contacts.
type Contacts struct {
	Contacts []Contact `json:"contacts"`
	Hours    int       `json:"hours"` // how far back the list goes
}

// A Peer is a node that this one knows of.
type Peer struct {
	ID        string     `json:"id"`
	Name      string     `json:"name"`
	Addrs     []string   `json:"addrs"`
	Up        bool       `json:"up"` // linked
	Blocked   bool       `json:"blocked"`
	LastHeard TimeOrNull `json:"last_heard"`
	InReach   bool       `json:"in_reach"`        // linked, or could be at once
	Radio     string     `json:"radio,omitempty"` // the packet radio on which it is heard
}

// An Offender is an address or local account that one of the node's listeners has refused.
type Offender struct {
	Listener string     `json:"listener"`
	Addr     string     `json:"addr"`
	Refused  uint64     `json:"refused"`
	Last     TimeOrNull `json:"last"`
}

// Peers is the response of GET /v1/peers.
type Peers struct {
	Peers   []Peer     `json:"peers"`
	Refused []Offender `json:"refused"`
}

// A BundleID is the response of POST /v1/bundles.
type BundleID struct {
	ID string `json:"id"`
}

// An ArrivedBundle is the event of GET /v1/bundles/arrived.
type ArrivedBundle struct {
	ID     string `json:"id"`
	SHA256 string `json:"sha256"` // of the payload, in hex
	Size   int    `json:"size"`
}
