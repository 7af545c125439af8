package note

import "outrider/mesh/identity"

// A Report is a node's signed description of its own state.
type Report struct {
	Number  uint64 `cbor:"1,keyasint"` // the highest wins
	Clock   int64  `cbor:"2,keyasint"` // Unix time by the node's clock
	Version string `cbor:"3,keyasint"`
	Arch    string `cbor:"4,keyasint"`
	Name    string `cbor:"5,keyasint,omitempty"` // as an admin gave it

	UptimeS      uint32            `cbor:"6,keyasint,omitempty"`
	FreeMB       uint32            `cbor:"7,keyasint,omitempty"`
	StorePercent uint8             `cbor:"8,keyasint,omitempty"`
	ClockSource  string            `cbor:"9,keyasint,omitempty"`
	Power        string            `cbor:"10,keyasint,omitempty"`
	Battery      *uint8            `cbor:"11,keyasint,omitempty"` // percent
	Findings     []Finding         `cbor:"12,keyasint,omitempty"`
	Usage        []byte            `cbor:"23,keyasint,omitempty"` // statistics, if the settings say so
	StorageLock  string            `cbor:"29,keyasint,omitempty"` // what holds the storage key, if there is one
	Operator     identity.UserID   `cbor:"31,keyasint,omitzero"`  // whose invitation granted the operation of the node
	Pushed       map[string]string `cbor:"13,keyasint,omitempty"`
	Settings     Outcome           `cbor:"14,keyasint,omitzero"`
	Update       Outcome           `cbor:"15,keyasint,omitzero"`
	Receipts     string            `cbor:"16,keyasint,omitempty"` // 5 characters of the ID of each order that it confirms
	Card         []byte            `cbor:"17,keyasint,omitempty"` // encrypted to the node that asked
	Neighbours   []byte            `cbor:"18,keyasint,omitempty"` // the first 3 bytes of each one's ID

	AppliesDeltas bool   `cbor:"21,keyasint,omitempty"` // false up to release 3
	NeedsWhole    uint64 `cbor:"22,keyasint,omitempty"` // the number of a package whose deltas it cannot use

	Node identity.NodeID `cbor:"-"`
	Raw  []byte          `cbor:"-"` // as signed
}

// A Finding is a problem that the node's doctor found.
type Finding struct {
	ID       string `cbor:"1,keyasint"`
	Fault    bool   `cbor:"2,keyasint,omitempty"`
	Sentence string `cbor:"3,keyasint,omitempty"`
	Cure     string `cbor:"4,keyasint,omitempty"`
}

// An Outcome is a node's progress with an order.
type Outcome struct {
	Order uint64 `cbor:"1,keyasint" json:"order"` // the order's number
	State string `cbor:"2,keyasint" json:"state"`
	Why   string `cbor:"3,keyasint,omitempty" json:"why,omitempty"`
}

// The states of an outcome.
const (
	Waiting = "waiting" // has the package, but no rollout order
	Ready   = "ready"   // waits for its turn
	Trying  = "trying"
	Done    = "done"
	Back    = "back"    // tried it, and rolled back
	Refused = "refused" // did not try
)

// The values of Outcome.Why: why a node rolled back or refused.
const (
	CannotStart  = "cannot_start"
	Crashed      = "crashed"
	Silent       = "silent"
	NoContact    = "no_contact"
	WrongVersion = "wrong_version"
	Interrupted  = "interrupted"
	Damaged      = "damaged"
	NoProgram    = "no_program"
	NoRoom       = "no_room"
	NotNewer     = "not_newer"
	BadSettings  = "bad_settings"
	CannotStore  = "cannot_store"
	FailedStarts = "failed_starts"
	Undone       = "undone"
	Installed    = "installed"
)

// Sign returns the bytes that ReadReport reads.
func (r Report) Sign(network identity.NetworkID, node identity.PrivateKey) ([]byte, error) {
	key := node.Public()
	return sign(network, identity.DomainFleetReport, node, key[:], r)
}

// ReadReport decodes a report and verifies its node's signature. The caller checks that the
// node belongs to the network.
func ReadReport(network identity.NetworkID, raw []byte) (r Report, err error) {
	s, err := split(raw)
	if err != nil || len(s.Signer) != len(r.Node) {
		return r, ErrMalformed
	}
	if err := s.read(network, identity.DomainFleetReport, identity.PublicKey(s.Signer), &r); err != nil {
		return Report{}, err
	}
	if !GoodName(r.Name) {
		return Report{}, ErrMalformed
	}
	r.Node, r.Raw = identity.NodeID(s.Signer), raw
	return r, nil
}
