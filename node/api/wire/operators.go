package wire

// The values of Operator.Operates and OperatorChange.Operates.
const (
	OperatesAny     = "any"     // every node on which the user has an account
	OperatesInvited = "invited" // the node that was set up with the user's invitation, if that granted it
	OperatesNone    = "none"    // no node
)

// Operators is the response of GET /v1/network/operators.
type Operators struct {
	Operators   []Operator `json:"operators"`
	Convertible string     `json:"convertible,omitempty"` // the security group in which an earlier release kept the operators
}

// An Operator is a person who may operate nodes from the web app, or who is barred from that.
type Operator struct {
	UserID   string         `json:"user_id"`
	Name     string         `json:"name"`
	Operates string         `json:"operates"`
	Groups   []string       `json:"groups,omitempty"` // the person's security groups that have the option may-operate
	Nodes    []OperatedNode `json:"nodes,omitempty"`
}

// An OperatedNode is a node that was set up with a person's invitation.
type OperatedNode struct {
	ID       string `json:"id"`
	Name     string `json:"name"`
	Reported bool   `json:"reported"` // the node has reported that the invitation granted its operation
}

// OperatorChange is the body of POST /v1/network/operators.
type OperatorChange struct {
	Names         []string `json:"names,omitempty"` // or ids
	Operates      string   `json:"operates,omitempty"`
	Convert       string   `json:"convert,omitempty"` // a security group, in place of Names and Operates
	DryRun        bool     `json:"dry_run,omitempty"`
	AdminPassword string   `json:"admin_password,omitempty"`
}

// ChangedOperators is the response of POST /v1/network/operators.
type ChangedOperators struct {
	Names   []string `json:"names"`
	Changes []string `json:"changes"` // sentences
	DryRun  bool     `json:"dry_run,omitempty"`
}
