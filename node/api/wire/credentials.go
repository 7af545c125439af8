package wire

// The kinds of Credential.
const (
	CredentialSession   = "session"       // a browser's login
	CredentialToken     = "token"         // a login of the command line or another program
	CredentialAPIToken  = "api_token"     // a lasting token with scopes
	CredentialBrowser   = "browser"       // a session that survives a restart
	CredentialPhoneApp  = "phone_app"     // the token of ntfy, OwnTracks or Traccar Client
	CredentialTAK       = "tak"           // a TAK client's certificate
	CredentialGateway   = "tak_gateway"   // the certificate that the node keeps for feeds
	CredentialEnrolment = "tak_enrolment" // an unused one-time password
	CredentialCode      = "setup_code"    // an unused setup code
	CredentialLink      = "link_code"     // a code that links another node
	CredentialRecovery  = "recovery"      // the copy of the keys that the recovery phrase decrypts
	CredentialDevice    = "device"        // the user's keys on one node
)

// A Credential is something that gives access to a user's account. Its ID is no secret.
type Credential struct {
	ID      string `json:"id"`
	Kind    string `json:"kind"`
	Label   string `json:"label,omitempty"`   // of a token, or the node that the account was linked from
	Scope   string `json:"scope,omitempty"`   // of an API token: names separated by spaces
	Current bool   `json:"current,omitempty"` // the caller's own session, or the device on this node
	Linked  bool   `json:"linked,omitempty"`  // a device that the user can end without an admin
	From    string `json:"from,omitempty"`    // the address that logged in
	Since   Time   `json:"since,omitzero"`
	Used    Time   `json:"used,omitzero"`
	Expires Time   `json:"expires,omitzero"`
}

// Credentials are those that a user has, or those that a request has ended.
type Credentials struct {
	Credentials []Credential `json:"credentials"`
}

// A Loss is the body of POST /v1/admin/lost. Nodes and users are given by name or id.
type Loss struct {
	Node          string   `json:"node,omitempty"`
	Users         []string `json:"users,omitempty"`     // to revoke, besides the one for whom the node was issued
	KeepUser      bool     `json:"keep_user,omitempty"` // that one has moved, and is not revoked
	Devices       []string `json:"devices,omitempty"`   // to revoke, of users who stay
	DryRun        bool     `json:"dry_run,omitempty"`
	AdminPassword string   `json:"admin_password,omitempty"`
}

// A LossReport says what a Loss revokes, and what follows from that.
type LossReport struct {
	Node         string        `json:"node,omitempty"` // its name
	NodeID       string        `json:"node_id,omitempty"`
	Names        []string      `json:"names"` // of the users
	Devices      []string      `json:"devices"`
	Consequences []Consequence `json:"consequences"`
	Generation   uint32        `json:"generation,omitempty"` // of the new network secret; 0 in a dry run
}

// A Consequence is one effect of a revocation.
type Consequence struct {
	Code string `json:"code"`
	Text string `json:"text"`
	Next string `json:"next,omitempty"` // the command that deals with it
}
