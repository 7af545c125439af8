package wire

// Steering is the body of POST /v1/files/{id}/transfer, which changes a file's transfer
// schedule. A nil field is left unchanged.
type Steering struct {
	State *string `json:"state,omitempty"` // going, paused, cancelled
	Way   *string `json:"way,omitempty"`   // any, not-over-radio, only-by-stick
	Hours *string `json:"hours,omitempty"` // 22:00-06:00+02:00, always
	Radio *bool   `json:"radio,omitempty"` // the sender allows packet radios
}

// Transfer is the schedule and progress of a file's transfer.
type Transfer struct {
	State      string      `json:"state"` // as in Steering, or arrived
	Way        string      `json:"way"`
	Hours      string      `json:"hours"`
	Left       uint64      `json:"left"` // encrypted bytes still to transfer
	Due        *Due        `json:"due,omitempty"`
	HeldBy     []NamedNode `json:"held_by,omitempty"`     // neighbours whose own schedule holds the file back
	FalseParts []NamedNode `json:"false_parts,omitempty"` // neighbours that sent a corrupt chunk
	Said       []Sentence  `json:"said"`                  // explanations, as in Why
	Radio      *ByRadio    `json:"radio,omitempty"`
}

// ByRadio describes an outgoing file that can currently travel only by packet radio.
type ByRadio struct {
	InS       int64 `json:"in_s"`      // seconds that the transfer would take
	Confirmed bool  `json:"confirmed"` // the sender has allowed it
}

// Due is the estimated arrival of a file.
type Due struct {
	InS      int64  `json:"in_s"`     // seconds from now
	Rate     uint64 `json:"rate"`     // bytes a second
	Contacts int    `json:"contacts"` // further contacts needed after the current one
}

// A NamedNode is a node's id and display name.
type NamedNode struct {
	Node string `json:"node"`
	Name string `json:"name"`
}
