package wire

// A Network is the response of GET /v1/network.
type Network struct {
	Admin       bool   `json:"admin"`       // this node holds an admin key
	Fingerprint string `json:"fingerprint"` // words to compare by voice
	ID          string `json:"id"`
	Name        string `json:"name"`
	Preset      string `json:"preset"`
}

// A NewUser is the body of POST /v1/network/users. If the field Here is set, the user's keys
// are created on the node and protected by Password. Otherwise a join link is issued.
type NewUser struct {
	Name     string   `json:"name"`
	TTLS     *int64   `json:"ttl_s,omitempty"` // of the join link
	Roles    []string `json:"roles,omitempty"`
	Here     bool     `json:"here,omitempty"`
	Again    bool     `json:"again,omitempty"` // the link is for an existing user, who gets new keys
	Password string   `json:"password,omitempty"`

	AdminPassword string   `json:"admin_password,omitempty"`
	Addrs         []string `json:"addrs,omitempty"`      // node addresses to put in the link, best first; default: this node's
	NoOperate     bool     `json:"no_operate,omitempty"` // the link does not grant the operation of the node that is set up with it
}

// An AddedUser is the response of POST /v1/network/users.
type AddedUser struct {
	Addrs    []string `json:"addrs,omitzero"` // node addresses in the link
	Expires  Time     `json:"expires,omitzero"`
	Link     string   `json:"link,omitempty"`
	Name     string   `json:"name"`
	PageLink *string  `json:"page_link,omitempty"` // empty when the address fits no URL
	Password *string  `json:"password,omitempty"`  // of the link
	UserID   string   `json:"user_id,omitempty"`   // once the user has keys
	Operates bool     `json:"operates,omitempty"`  // the user may operate the node that is set up with the link
}

// A Join is the body of POST /v1/network/join.
type Join struct {
	Link         string `json:"link"`
	Password     string `json:"password"`      // of the link
	UserPassword string `json:"user_password"` // new password for the user's keys on this node
}

// A Joined is the response of POST /v1/network/join.
type Joined struct {
	Hint    string      `json:"hint,omitempty"`
	Name    string      `json:"name"`
	Network NetworkName `json:"network"`
	Reached bool        `json:"reached"` // a node of the network has answered already
	UserID  string      `json:"user_id"`
}

// An AdminCall is the body of the endpoints under /v1/network that revoke, accept, refuse and
// renew, or unlock the admin key. Each uses some of the fields.
type AdminCall struct {
	Kind          string `json:"kind,omitempty"` // user or node
	Who           string `json:"who,omitempty"`  // name or id
	UserKey       string `json:"user_key,omitempty"`
	Node          string `json:"node,omitempty"`
	AdminPassword string `json:"admin_password,omitempty"`
}

// Revoked tells what was revoked.
type Revoked struct {
	Generation uint32 `json:"generation"` // of the new network secret
	ID         string `json:"id"`
	Kind       string `json:"kind"`
	Name       string `json:"name"`
}

// Enrolments is the response of GET /v1/network/enrolments.
type Enrolments struct {
	Endings    []Ending    `json:"endings"`
	Enrolments []Enrolment `json:"enrolments"`
}

// An Enrolment is a join link with the user keys and nodes that were created with it.
type Enrolment struct {
	Ends  Time       `json:"ends"`
	ID    string     `json:"id"`
	Name  string     `json:"name"`
	Nodes []Enrolled `json:"nodes"`
	State string     `json:"state"` // unused, waiting, conflict
	Users []Enrolled `json:"users"`
}

// An Enrolled is one user key or node that was made with a link.
type Enrolled struct {
	Here bool   `json:"here"` // on this node
	ID   string `json:"id"`
}

// An Ending is a certificate that expires soon, or has expired, and is not renewed
// automatically. The field Why has the reason's code, and Hint has the remedy.
type Ending struct {
	Ends Time   `json:"ends"`
	Hint string `json:"hint"`
	ID   string `json:"id"`
	Kind string `json:"kind"`
	Name string `json:"name"`
	Why  string `json:"why"`
}

// Admitted counts certificates that were issued.
type Admitted struct {
	Nodes int `json:"nodes"`
	Users int `json:"users"`
}

// AdminKey says whether the admin key is unlocked in the node's memory.
type AdminKey struct {
	Unlocked bool `json:"unlocked"`
}
