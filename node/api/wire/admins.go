package wire

// An Admin describes an admin key of the network.
type Admin struct {
	ID      string `json:"id"`
	Role    string `json:"role"`           // full, invite, policy or read
	Node    string `json:"node,omitempty"` // the node that holds the key, if known
	Name    string `json:"name"`           // "founder", or the name of that node
	Here    bool   `json:"here"`           // this node holds the key
	Removed bool   `json:"removed"`
}

// Admins is the response of GET /v1/network/admins.
type Admins struct {
	Admins      []Admin `json:"admins"`
	RootHere    bool    `json:"root_here"`    // the root key is still stored on this node
	SecretStale bool    `json:"secret_stale"` // a revoked party may know the current network secret
}

// NewAdmin is the body of POST /v1/network/admins, which creates an admin key on this node.
type NewAdmin struct {
	Words         string `json:"words"`             // the network's recovery phrase
	Role          string `json:"role,omitempty"`    // full if empty
	Replace       bool   `json:"replace,omitempty"` // replace the admin key that the node has
	AdminPassword string `json:"admin_password"`    // password for the new key
}

// AdminRemoval is the body of POST /v1/network/admins/remove.
type AdminRemoval struct {
	Who           string   `json:"who"`
	Words         string   `json:"words,omitempty"` // the network's recovery phrase
	KeepNode      bool     `json:"keep_node,omitempty"`
	Without       []string `json:"without,omitempty"` // names, ids or kinds of the admin's decisions to drop
	DryRun        bool     `json:"dry_run,omitempty"` // needs neither Words nor AdminPassword
	AdminPassword string   `json:"admin_password,omitempty"`
}

// RemovedAdmin reports the result of an admin's removal or of its dry run: which of that
// admin's decisions stay valid, and which are dropped.
type RemovedAdmin struct {
	Admin      Admin      `json:"admin"`
	Kept       []Decision `json:"kept"`
	Dropped    []Decision `json:"dropped"`
	Generation uint32     `json:"generation,omitempty"` // of the new network secret
}

// A Decision is something that an admin has signed.
type Decision struct {
	Kind string `json:"kind"` // users, nodes, links, groups, operators or revocations
	ID   string `json:"id"`
	Name string `json:"name,omitempty"`
}

// NetworkSheet is the body and the response of POST /v1/network/sheet and /sheet/confirm.
type NetworkSheet struct {
	Words         string `json:"words,omitempty"` // the root key as a recovery phrase
	AdminPassword string `json:"admin_password,omitempty"`
}

// NewTeam is the body of POST /v1/network/teams, which creates one join link for several people.
type NewTeam struct {
	Name          string   `json:"name"`
	Uses          int      `json:"uses,omitempty"`  // number of people, named NAME-1, NAME-2 and so on
	Names         []string `json:"names,omitempty"` // their names, in place of Uses
	TTLS          int64    `json:"ttl_s,omitempty"`
	Guest         bool     `json:"guest,omitempty"`
	NoOperate     bool     `json:"no_operate,omitempty"` // as in NewUser
	Addrs         []string `json:"addrs,omitempty"`
	AdminPassword string   `json:"admin_password"`
}

// TeamLink is the response of POST /v1/network/teams: a join link for several people.
type TeamLink struct {
	Link     string   `json:"link"`
	Password string   `json:"password"`
	Expires  Time     `json:"expires"`
	Names    []string `json:"names"`
	Addrs    []string `json:"addrs"`
	Operates bool     `json:"operates,omitempty"` // as in AddedUser
}
