package wire

import "time"

// Status answers GET /v1/status.
type Status struct {
	API      string            `json:"api"` // version of the interface
	Banner   Banner            `json:"banner"`
	Gateway  *Gateway          `json:"gateway,omitempty"` // the one that serves this node best, which may be itself
	Contacts int               `json:"contacts"`
	Links    []Link            `json:"links"`
	Name     string            `json:"name"`
	Network  *NetworkName      `json:"network"` // null before there is one
	Node     string            `json:"node"`
	Refused  map[string]uint64 `json:"refused"` // by listener
	Store    Store             `json:"store"`
	UptimeS  int64             `json:"uptime_s"`
	Users    []Hosted          `json:"users,omitzero"` // for the operator
	Version  string            `json:"version"`
	Warnings []Warning         `json:"warnings,omitzero"` // not for strangers

	Channels     []Channel   `json:"channels,omitempty"`
	Radios       []Radio     `json:"radios,omitempty"`
	Silences     []Silence   `json:"silences,omitempty"`
	FailingDials []NamedNode `json:"failing_dials,omitempty"` // heard, but no link comes up
}

// A NetworkName names a network.
type NetworkName struct {
	ID   string `json:"id"`
	Name string `json:"name"`
}

// Store is what the node holds.
type Store struct {
	Bundles    int    `json:"bundles"`
	Bytes      int64  `json:"bytes"`
	LimitBytes int64  `json:"limit_bytes"`
	Syncs      uint64 `json:"syncs"`
}

// A Hosted user has keys on this node.
type Hosted struct {
	ID       string `json:"id"`
	Name     string `json:"name"`
	Unlocked bool   `json:"unlocked"`
	Waiting  int    `json:"waiting"`
}

// A Warning is something about the node that an operator must know: what it is,
// and what to do. A code never changes its meaning.
type Warning struct {
	Code    string `json:"code"`
	Message string `json:"message"`
	Hint    string `json:"hint"`
	Bytes   uint64 `json:"bytes,omitempty"` // of space that is lacking
	Name    string `json:"name,omitempty"`  // of the user on whose node it is
}

// A Banner is the node's situation in a word.
type Banner struct {
	State    string     `json:"state"`
	Contacts int        `json:"contacts"`
	CoreLast TimeOrNull `json:"core_last"`

	SilentUntil time.Time `json:"silent_until,omitzero"`
	SilentAll   bool      `json:"silent_all,omitempty"` // all links but for named exceptions
}

// A Link is one contact, open or the last one with that node.
type Link struct {
	Node      string     `json:"node"`
	Name      string     `json:"name"`
	Addr      string     `json:"addr"`
	Class     string     `json:"class"` // radio, wifi, lan
	Up        bool       `json:"up"`
	Since     TimeOrNull `json:"since"`
	TxBytes   uint64     `json:"tx_bytes"`
	RxBytes   uint64     `json:"rx_bytes"`
	LastHeard TimeOrNull `json:"last_heard"`
	Blocked   bool       `json:"blocked"`
}

// Links answers GET /v1/links.
type Links struct {
	Links []Link `json:"links"`
}

// A Gate answers POST /v1/links/{node}/up and /down.
type Gate struct {
	Blocked bool   `json:"blocked"`
	Node    string `json:"node"`
}

// A Contact is a time when another node was near.
type Contact struct {
	Node    string     `json:"node"`
	Name    string     `json:"name"`
	Class   string     `json:"class"`
	Start   Time       `json:"start"`
	End     TimeOrNull `json:"end"` // null while it lasts
	TxBytes uint64     `json:"tx_bytes"`
	RxBytes uint64     `json:"rx_bytes"`
	Times   int        `json:"times"` // how often it began
}

// Contacts answers GET /v1/contacts.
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

// An Offender is an address that was turned away at one of the node's ports.
type Offender struct {
	Listener string     `json:"listener"`
	Addr     string     `json:"addr"`
	Refused  uint64     `json:"refused"`
	Last     TimeOrNull `json:"last"`
}

// Peers answers GET /v1/peers.
type Peers struct {
	Peers   []Peer     `json:"peers"`
	Refused []Offender `json:"refused"`
}

// A BundleID answers POST /v1/bundles.
type BundleID struct {
	ID string `json:"id"`
}

// An ArrivedBundle is the event of GET /v1/bundles/arrived.
type ArrivedBundle struct {
	ID     string `json:"id"`
	SHA256 string `json:"sha256"` // of the payload, in hex
	Size   int    `json:"size"`
}
