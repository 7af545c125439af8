package wire

// An Admin is a key that may decide in the network.
type Admin struct {
	ID      string `json:"id"`
	Role    string `json:"role"`           // full, invite, policy or read
	Node    string `json:"node,omitempty"` // where the key lies, if that is known
	Name    string `json:"name"`           // "founder", or as its node is called
	Here    bool   `json:"here"`
	Removed bool   `json:"removed"`
}

// Admins is the answer of GET /v1/network/admins.
type Admins struct {
	Admins      []Admin `json:"admins"`
	RootHere    bool    `json:"root_here"`    // the root key lies on this node still
	SecretStale bool    `json:"secret_stale"` // somebody who was put out may have the network secret
}

// NewAdmin makes this node an admin's.
type NewAdmin struct {
	Words         string `json:"words"`          // of the network's sheet
	Role          string `json:"role,omitempty"` // full if empty
	Replace       bool   `json:"replace,omitempty"`
	AdminPassword string `json:"admin_password"` // the new one
}

// AdminRemoval asks to remove an admin.
type AdminRemoval struct {
	Who           string   `json:"who"`
	Words         string   `json:"words,omitempty"`
	KeepNode      bool     `json:"keep_node,omitempty"`
	Without       []string `json:"without,omitempty"` // names, ids or kinds that are not taken over
	DryRun        bool     `json:"dry_run,omitempty"` // needs neither words nor password
	AdminPassword string   `json:"admin_password,omitempty"`
}

// RemovedAdmin tells what a removal did, or would do.
type RemovedAdmin struct {
	Admin      Admin      `json:"admin"`
	Kept       []Decision `json:"kept"`
	Dropped    []Decision `json:"dropped"`
	Generation uint32     `json:"generation,omitempty"` // of the new network secret
}

// A Decision is something that an admin has signed.
type Decision struct {
	Kind string `json:"kind"` // users, nodes, links, groups or revocations
	ID   string `json:"id"`
	Name string `json:"name,omitempty"`
}

// NetworkSheet carries the root key as words, or asks for them.
type NetworkSheet struct {
	Words         string `json:"words,omitempty"`
	AdminPassword string `json:"admin_password,omitempty"`
}

// NewTeam asks for one link that several people use.
type NewTeam struct {
	Name          string   `json:"name"`
	Uses          int      `json:"uses,omitempty"`  // NAME-1 to NAME-uses
	Names         []string `json:"names,omitempty"` // or these
	TTLS          int64    `json:"ttl_s,omitempty"`
	Guest         bool     `json:"guest,omitempty"`
	Addrs         []string `json:"addrs,omitempty"`
	AdminPassword string   `json:"admin_password"`
}

// TeamLink is that link.
type TeamLink struct {
	Link     string   `json:"link"`
	Password string   `json:"password"`
	Expires  Time     `json:"expires"`
	Names    []string `json:"names"`
	Addrs    []string `json:"addrs"`
}
