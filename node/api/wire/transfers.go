package wire

// Steering changes the rule of a file; what is missing stays as it is.
type Steering struct {
	State *string `json:"state,omitempty"` // going, paused, cancelled
	Way   *string `json:"way,omitempty"`   // any, not-over-radio, only-by-stick
	Hours *string `json:"hours,omitempty"` // 22:00-06:00+02:00, always
	Radio *bool   `json:"radio,omitempty"` // the sender allows packet radios
}

// Transfer says how a file stands on its way.
type Transfer struct {
	State      string      `json:"state"` // as in Steering, or arrived
	Way        string      `json:"way"`
	Hours      string      `json:"hours"`
	Left       uint64      `json:"left"` // sealed bytes
	Due        *Due        `json:"due,omitempty"`
	HeldBy     []NamedNode `json:"held_by,omitempty"`
	FalseParts []NamedNode `json:"false_parts,omitempty"`
	Said       []Sentence  `json:"said"`
	Radio      *ByRadio    `json:"radio,omitempty"`
}

// ByRadio describes an own file for which a packet radio is the only link now.
type ByRadio struct {
	InS       int64 `json:"in_s"`
	Confirmed bool  `json:"confirmed"`
}

// Due says when a file will be there.
type Due struct {
	InS      int64  `json:"in_s"`
	Rate     uint64 `json:"rate"`     // bytes a second
	Contacts int    `json:"contacts"` // that it takes after the present one
}

// A NamedNode is a node with what people call it.
type NamedNode struct {
	Node string `json:"node"`
	Name string `json:"name"`
}
