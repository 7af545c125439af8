package wire

// LoginScreen answers GET /v1/login.
type LoginScreen struct {
	Text []string `json:"text,omitempty"` // paragraphs
	Logo bool     `json:"logo,omitempty"` // GET /v1/login/logo has one
	SSO  bool     `json:"sso,omitempty"`

	NoPhones bool `json:"no_phones,omitempty"` // the group default forbids remembered browsers
	Visits   bool `json:"visits,omitempty"`    // users of other nodes can log in

	Network string `json:"network,omitempty"` // its name
	Node    string `json:"node,omitempty"`    // the name that an admin gave it, or the start of its id
}

// A Suspension is the body of POST /v1/admin/suspend and /v1/admin/resume.
type Suspension struct {
	Names         []string `json:"names"` // or ids
	DryRun        bool     `json:"dry_run,omitempty"`
	AdminPassword string   `json:"admin_password,omitempty"`
}

// Suspended answers a Suspension.
type Suspended struct {
	Names  []string `json:"names"`
	DryRun bool     `json:"dry_run,omitempty"`
}

// A SignOn answers POST /v1/sso/begin. The person opens URL and confirms Code there.
type SignOn struct {
	ID   string `json:"id"` // a secret
	URL  string `json:"url"`
	Code string `json:"code"`
}

// A SignOnStep is the body of POST /v1/sso/check and /v1/sso/finish.
type SignOnStep struct {
	ID       string `json:"id"`
	Password string `json:"password,omitempty"` // of the keys on this node
}

// SignedOn answers POST /v1/sso/check.
type SignedOn struct {
	Name string `json:"name"`
	New  bool   `json:"new"` // finishing creates the account
}
