package wire

// A Person is a user's id and display name.
type Person struct {
	ID   string `json:"id"`
	Name string `json:"name"`
}

// Label returns the person's name, or the id if the name is empty.
func (p Person) Label() string {
	if p.Name == "" {
		return p.ID
	}
	return p.Name
}

// A User is a Person with the state of that user's keys.
type User struct {
	Person
	Self    bool `json:"self"`     // this is the caller
	Here    bool `json:"here"`     // the user's keys are stored on this node
	HasKeys bool `json:"has_keys"` // a message can be encrypted to the user now
	Devices int  `json:"devices"`

	LastSeen Time `json:"last_seen,omitzero"`

	Fingerprint string `json:"fingerprint,omitempty"` // six groups of five digits
	Verified    bool   `json:"verified"`              // the caller has compared the fingerprint
	KeyChanged  bool   `json:"key_changed"`           // the key has changed, and the caller has not taken note yet
	Frozen      bool   `json:"frozen,omitempty"`      // the user's join link was used twice, and an admin must decide

	Guest bool   `json:"guest,omitempty"`
	Bot   bool   `json:"bot,omitempty"`
	Tag   string `json:"tag,omitempty"` // COLOUR:NAME
}

// Users is the response of GET /v1/users.
type Users struct {
	Users []User `json:"users"`

	Announcements []Announcement `json:"announcements,omitempty"`
}

// Trust is the body of POST /v1/users/{id}/key; both fields are needed.
type Trust struct {
	Fingerprint string `json:"fingerprint"`
	Verified    *bool  `json:"verified"`
}

// Roster is the response of GET /v1/roster.
type Roster struct {
	People       []RosterEntry `json:"people"` // the silent first
	SilentAfterS int64         `json:"silent_after_s"`
}

// A RosterEntry says when a person was last heard, and where.
type RosterEntry struct {
	Person
	Self      bool        `json:"self,omitempty"`
	State     string      `json:"state"` // silent, heard or untracked
	LastHeard Time        `json:"last_heard,omitzero"`
	Phone     string      `json:"phone,omitempty"` // connected or away; empty if unknown
	Position  Time        `json:"position_time,omitzero"`
	Node      *RosterNode `json:"node,omitempty"`
}

// A RosterNode is the node that hosts a person.
type RosterNode struct {
	ID        string `json:"id"`
	Name      string `json:"name"`
	Here      bool   `json:"here,omitempty"` // it is this node
	InReach   bool   `json:"in_reach"`
	LastHeard Time   `json:"last_heard,omitzero"` // only while it is unreachable
}
