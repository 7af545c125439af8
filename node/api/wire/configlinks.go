package wire

// The kinds of config link.
const (
	LinkPolicy     = "policy"
	LinkSettings   = "settings"
	LinkCore       = "core"
	LinkRevocation = "revocation"
)

// LinkAllGroups is the name of a link with a policy for every security group. No group can have it.
const LinkAllGroups = "all groups"

// A NewConfigLink is the body of POST /v1/admin/links.
type NewConfigLink struct {
	Kind          string            `json:"kind"`
	Policy        *NewConfig        `json:"policy,omitempty"`
	Node          string            `json:"node,omitempty"` // to configure or revoke
	User          string            `json:"user,omitempty"` // to revoke
	Set           map[string]string `json:"set,omitempty"`
	Reset         []string          `json:"reset,omitempty"`
	Files         map[string]string `json:"files,omitempty"` // the core's credentials, by base name
	TTLS          uint32            `json:"ttl_s,omitempty"`
	AdminPassword string            `json:"admin_password,omitempty"`
}

// A ConfigLink is one that was made on this node.
type ConfigLink struct {
	ID      string       `json:"id"`
	Kind    string       `json:"kind"`
	Name    string       `json:"name"`
	Link    string       `json:"link"`
	Made    Time         `json:"made"`
	Expires Time         `json:"expires"`
	Expired bool         `json:"expired"`
	Nodes   []LinkTarget `json:"nodes"`
	Changes []string     `json:"changes,omitempty"` // only when it is made
}

// A LinkTarget is a node that a config link concerns, with what it has reported.
type LinkTarget struct {
	ID   string `json:"id"`
	Name string `json:"name"`
	Progress
}

// ConfigLinks is the answer of GET /v1/admin/links, newest first.
type ConfigLinks struct {
	Links []ConfigLink `json:"links"`
}

// An OpenedLink is the answer of POST /v1/config-links/read and /apply.
type OpenedLink struct {
	Kind      string       `json:"kind"`
	Name      string       `json:"name"`
	Network   string       `json:"network"`
	Signer    string       `json:"signer"` // empty if this node does not know the admin's name
	SignerKey string       `json:"signer_key"`
	Expires   Time         `json:"expires,omitzero"`
	Changes   []LinkChange `json:"changes"`
	Known     bool         `json:"known"` // this node had it before the call
	Local     bool         `json:"local"` // an exported policy, which does not spread
}

// A LinkChange is one value that a link changes. From or To is empty if there is none, or it is not known here.
type LinkChange struct {
	Field string `json:"field"`
	From  string `json:"from,omitempty"`
	To    string `json:"to,omitempty"`
	Group string `json:"group,omitempty"` // in a link for all groups, unless the change is the same in each
}

// A NodeCard tells a person how to reach a node's web app.
type NodeCard struct {
	URLs         []string `json:"urls"`
	Fingerprint  string   `json:"fingerprint"` // SHA-256 of the web app's CA
	WiFi         string   `json:"wifi,omitempty"`
	WiFiPassword string   `json:"wifi_password,omitempty"`
}

// A ReportedCard is the answer of GET /v1/admin/cards/{node}. It is empty until the node has reported.
type ReportedCard struct {
	Card *NodeCard `json:"card,omitempty"`
	At   Time      `json:"at,omitzero"`
}
