package wire

// Nodes answers GET /v1/nodes, and every call that changes what it lists.
type Nodes struct {
	Nodes    []ListedNode `json:"nodes"`            // by name
	Asked    Time         `json:"asked,omitzero"`   // when an admin last asked all of them
	Update   *Update      `json:"update,omitempty"` // the newest package
	Pushable []string     `json:"pushable"`         // keys of the settings that may be pushed

	SecondSignature bool `json:"second_signature,omitempty"` // packages need one
}

// A ListedNode is one node of the network.
type ListedNode struct {
	ID       string      `json:"id"`
	Name     string      `json:"name"`
	Named    bool        `json:"named"` // by an admin; else after its first user, or its id
	Self     bool        `json:"self"`
	LastSeen Time        `json:"last_seen,omitzero"` // by a link or by a report
	Ends     Time        `json:"ends,omitzero"`      // of its certificate
	Ended    bool        `json:"ended"`
	Report   *NodeReport `json:"report,omitempty"`
	Settings *Progress   `json:"settings,omitempty"` // of the last push
	Update   *Progress   `json:"update,omitempty"`   // with the newest package
}

// A NodeReport is what a node said of itself.
type NodeReport struct {
	At             Time              `json:"at"` // by the clock of the node that lists
	Version        string            `json:"version"`
	Arch           string            `json:"arch"`
	UptimeS        int64             `json:"uptime_s"`
	FreeBytes      uint64            `json:"free_bytes"`
	StorePercent   int               `json:"store_percent"`
	Clock          string            `json:"clock"`         // kernel, network, none
	ClockAheadS    int64             `json:"clock_ahead_s"` // of the node that lists
	Power          string            `json:"power"`         // mains, battery, undervoltage, unknown
	BatteryPercent *int              `json:"battery_percent,omitempty"`
	Findings       []NodeFinding     `json:"findings"`
	Pushed         map[string]string `json:"pushed"`               // settings in force that an admin pushed
	Neighbours     []string          `json:"neighbours,omitempty"` // ids of some nodes that it heard directly
}

// A NodeFinding is one of doctor's. Only a node that was asked alone sends its words.
type NodeFinding struct {
	ID       string `json:"id"`
	Severity string `json:"severity"`
	Sentence string `json:"sentence,omitempty"`
	Cure     string `json:"cure,omitempty"`
}

// Progress is how far a node is with an order.
type Progress struct {
	State string `json:"state"`         // sent, waiting, ready, trying, done, back, refused
	Why   string `json:"why,omitempty"` // with back and refused
}

// An Update is a signed package, and how far the network is with it.
type Update struct {
	Version  string    `json:"version"`
	Signed   Time      `json:"signed"`
	Programs []Program `json:"programs"`
	State    string    `json:"state"` // waiting, running, halted, stopped, done, unapproved, undoing, undone
}

// A Program is the binary for one architecture.
type Program struct {
	Arch   string `json:"arch"`
	SHA256 string `json:"sha256"`
	Size   int64  `json:"size"`
	Packed int64  `json:"packed_bytes"` // what travels
}

// A Pulse answers GET /v1/nodes/pulse. Installed programs ask it of later versions.
type Pulse struct {
	Version string `json:"version"`
	Contact bool   `json:"contact"` // with a node or the core; a stick is neither

	NotStored bool `json:"not_stored,omitempty"` // the test message of a trial
}

// A NodesCall is the body of the calls below /v1/nodes and /v1/updates; each uses
// some of it.
type NodesCall struct {
	Node          string            `json:"node,omitempty"` // name or id
	Name          string            `json:"name,omitempty"`
	Set           map[string]string `json:"set,omitempty"`
	Reset         []string          `json:"reset,omitempty"`
	Version       string            `json:"version,omitempty"`
	Programs      []string          `json:"programs,omitempty"` // by SHA-256
	Way           string            `json:"way,omitempty"`
	Nodes         []string          `json:"nodes,omitempty"`
	Signatures    int               `json:"signatures,omitempty"`
	WatchS        uint32            `json:"watch_s,omitempty"`
	WithinS       uint32            `json:"within_s,omitempty"`
	AdminPassword string            `json:"admin_password,omitempty"`
}
