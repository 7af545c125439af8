package wire

// Nodes is the response of GET /v1/nodes, and of the endpoints that send commands to nodes.
type Nodes struct {
	Nodes    []ListedNode `json:"nodes"`            // sorted by name
	Asked    Time         `json:"asked,omitzero"`   // when an admin last asked all nodes to report
	Update   *Update      `json:"update,omitempty"` // the newest update package
	Pushable []string     `json:"pushable"`         // keys of the settings that may be pushed

	SecondSignature bool `json:"second_signature,omitempty"` // update packages need a second admin's signature

	ReleaseKey string `json:"release_key,omitempty"` // the minisign public key that the network has pinned
}

// A ListedNode is one node of the network.
type ListedNode struct {
	ID       string      `json:"id"`
	Name     string      `json:"name"`
	Named    bool        `json:"named"` // an admin chose Name; otherwise it comes from the first user or the id
	Self     bool        `json:"self"`
	LastSeen Time        `json:"last_seen,omitzero"` // by a link or by a report
	Ends     Time        `json:"ends,omitzero"`      // expiry of its certificate
	Ended    bool        `json:"ended"`
	Report   *NodeReport `json:"report,omitempty"`
	Settings *Progress   `json:"settings,omitempty"` // progress of the last settings that were pushed to it
	Update   *Progress   `json:"update,omitempty"`   // its progress with the newest update package
}

// A NodeReport is the state that a node has reported about itself.
type NodeReport struct {
	At             Time              `json:"at"` // by the clock of the node that serves the list
	Version        string            `json:"version"`
	Arch           string            `json:"arch"`
	UptimeS        int64             `json:"uptime_s"`
	FreeBytes      uint64            `json:"free_bytes"`
	StorePercent   int               `json:"store_percent"`
	Clock          string            `json:"clock"`         // kernel, network, none
	ClockAheadS    int64             `json:"clock_ahead_s"` // relative to the node that serves the list
	Power          string            `json:"power"`         // mains, battery, undervoltage, unknown
	BatteryPercent *int              `json:"battery_percent,omitempty"`
	Findings       []NodeFinding     `json:"findings"`
	Pushed         map[string]string `json:"pushed"`               // settings in force that an admin pushed
	Neighbours     []string          `json:"neighbours,omitempty"` // ids of some nodes that it heard directly

	StorageLock string `json:"storage_lock,omitempty"` // passphrase, usb, tpm, unknown; absent without a lock
}

// A NodeFinding is a finding of `outrider doctor` on a node. Sentence and Cure are set only if
// that node alone was asked to report.
type NodeFinding struct {
	ID       string `json:"id"`
	Severity string `json:"severity"`
	Sentence string `json:"sentence,omitempty"`
	Cure     string `json:"cure,omitempty"`
}

// Progress is the state of pushed settings or of an update on one node.
type Progress struct {
	State string `json:"state"`         // sent, waiting, ready, trying, done, back, refused
	Why   string `json:"why,omitempty"` // reason for the states "back" (rolled back) and "refused"
}

// An Update is a signed update package, and the state of its rollout.
type Update struct {
	Version  string    `json:"version"`
	Signed   Time      `json:"signed"`
	Programs []Program `json:"programs"`
	State    string    `json:"state"` // waiting, running, halted, stopped, done, unapproved, undoing, undone

	Deltas []Delta `json:"deltas,omitempty"`
}

// A Delta is what nodes that run the version From download in place of the whole binary.
type Delta struct {
	Arch   string `json:"arch"`
	From   string `json:"from"`
	Packed int64  `json:"packed_bytes"`
}

// A Program is the binary for one architecture.
type Program struct {
	Arch   string `json:"arch"`
	SHA256 string `json:"sha256"`
	Size   int64  `json:"size"`
	Packed int64  `json:"packed_bytes"` // compressed size, as it is transferred

	Version string `json:"version,omitempty"` // only in the response to an upload
	Held    bool   `json:"held,omitempty"`    // only at the signing node: no node has needed more than a delta
}

// A Pulse is the response of GET /v1/nodes/pulse. During the trial period of an update, the
// installed program reads it from the new version, so it must stay compatible.
type Pulse struct {
	Version string `json:"version"`
	Contact bool   `json:"contact"` // with a node or the core; a USB drive does not count

	NotStored   bool `json:"not_stored,omitempty"`   // the trial's test message is not stored yet
	DiskFailing bool `json:"disk_failing,omitempty"` // a disk error has stopped the store
}

// A NodesCall is the body of the endpoints under /v1/nodes and /v1/updates. Each uses some of
// the fields.
type NodesCall struct {
	Node          string            `json:"node,omitempty"` // name or id
	Name          string            `json:"name,omitempty"`
	Set           map[string]string `json:"set,omitempty"`
	Reset         []string          `json:"reset,omitempty"`
	Version       string            `json:"version,omitempty"`
	Programs      []string          `json:"programs,omitempty"` // by SHA-256
	From          []string          `json:"from,omitempty"`     // earlier binaries to make deltas from, by SHA-256
	Whole         bool              `json:"whole,omitempty"`    // make no deltas
	Way           string            `json:"way,omitempty"`      // links that the package may use, as Steering.Way
	Nodes         []string          `json:"nodes,omitempty"`
	Signatures    int               `json:"signatures,omitempty"`
	WatchS        uint32            `json:"watch_s,omitempty"`  // seconds for which a node must keep answering after the change
	WithinS       uint32            `json:"within_s,omitempty"` // seconds within which it must have a neighbour again
	AdminPassword string            `json:"admin_password,omitempty"`

	Checksums          string `json:"checksums,omitempty"`           // the text of a release's SHA256SUMS
	ChecksumsSignature string `json:"checksums_signature,omitempty"` // the text of its SHA256SUMS.minisig
}
