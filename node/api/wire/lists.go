package wire

// MaxNewUsers is the most people in one NewUsers.
const MaxNewUsers = 100

// NewUsers is the body of POST /v1/network/users/batch.
type NewUsers struct {
	People        []Invitee `json:"people"`
	TTLS          int64     `json:"ttl_s,omitempty"` // of the join links
	Addrs         []string  `json:"addrs,omitempty"`
	NoOperate     bool      `json:"no_operate,omitempty"` // as in NewUser
	AdminPassword string    `json:"admin_password,omitempty"`
}

// An Invitee is a person who is to get a join link.
type Invitee struct {
	Name  string `json:"name"`
	Guest bool   `json:"guest,omitempty"`
}

// AddedUsers answers NewUsers, in the same order.
type AddedUsers struct {
	Names []string    `json:"names"`
	Users []AddedUser `json:"users"`
}

// A ListColumn says how a spreadsheet's column was read.
type ListColumn struct {
	Letter  string `json:"letter"`
	Heading string `json:"heading,omitempty"`
	Use     string `json:"use"` // name, callsign, first_name, last_name, groups, role, guest or ignored
}
