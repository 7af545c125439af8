package wire

// A Person is a user as messages name them.
type Person struct {
	ID   string `json:"id"`
	Name string `json:"name"`
}

// Label is how a person is shown: by name, else by id.
func (p Person) Label() string {
	if p.Name == "" {
		return p.ID
	}
	return p.Name
}

// A User is a person with what is known of their keys.
type User struct {
	Person
	Self    bool `json:"self"`
	Here    bool `json:"here"`
	HasKeys bool `json:"has_keys"`
	Devices int  `json:"devices"`

	LastSeen Time `json:"last_seen,omitzero"`

	Fingerprint string `json:"fingerprint,omitempty"` // six groups of five digits
	Verified    bool   `json:"verified"`
	KeyChanged  bool   `json:"key_changed"`
	Frozen      bool   `json:"frozen,omitempty"`

	Guest bool   `json:"guest,omitempty"`
	Bot   bool   `json:"bot,omitempty"`
	Tag   string `json:"tag,omitempty"` // COLOUR:NAME
}

// Users answers GET /v1/users.
type Users struct {
	Users []User `json:"users"`
}

// Trust is the body of POST /v1/users/{id}/key; both fields are needed.
type Trust struct {
	Fingerprint string `json:"fingerprint"`
	Verified    *bool  `json:"verified"`
}
