package wire

// Headers of admin requests.
const (
	// AdminHeader carries one half of an admin session's token. A cookie carries the other half.
	AdminHeader = "Outrider-Admin"
	// SecondHeader carries the admin's two-factor code or a backup code.
	SecondHeader = "Outrider-Second"
	// RunHeader carries a random id of one command-line run. One two-factor code is valid for
	// all requests with that id.
	RunHeader = "Outrider-Run"
)

// An AdminAct is the body of the endpoints under /v1/admin. Each uses some of the fields.
type AdminAct struct {
	AdminPassword string   `json:"admin_password,omitempty"`
	Code          string   `json:"code,omitempty"` // two-factor code
	Time          Time     `json:"time,omitzero"`  // the current time by the clock of the authenticator app
	Label         string   `json:"label,omitempty"`
	Scope         string   `json:"scope,omitempty"`
	Kind          string   `json:"kind,omitempty"`     // user or node
	Who           string   `json:"who,omitempty"`      // a user's name or id
	Names         []string `json:"names,omitempty"`    // names or ids of users or nodes
	ForEver       bool     `json:"for_ever,omitempty"` // confirms that a revocation is permanent
	DryRun        bool     `json:"dry_run,omitempty"`
	Link          string   `json:"link,omitempty"`
	File          []byte   `json:"file,omitempty"` // a spreadsheet of people
}

// An AdminSession is the session of the admin page.
type AdminSession struct {
	Token   string   `json:"token,omitempty"` // value for AdminHeader; only in the response to a login
	Key     string   `json:"key"`             // id of the admin's key
	Roles   []string `json:"roles"`
	Network string   `json:"network"`
	LockInS int64    `json:"lock_in_s"` // seconds until the session ends without input
}

// A SecondFactor is the response of GET /v1/admin/second.
type SecondFactor struct {
	On        bool `json:"on"`
	PaperLeft int  `json:"paper_left"`           // unused backup codes
	PaperOnly bool `json:"paper_only,omitempty"` // only a backup code is accepted now
}

// A NewSecond is a response during the setup of two-factor authentication: first the TOTP
// Secret and its Link, then the backup codes in Paper.
type NewSecond struct {
	Secret string   `json:"secret,omitempty"`
	Link   string   `json:"link,omitempty"`
	Paper  []string `json:"paper,omitempty"`
}

// An AdminLock counts the failed logins at the admin page from one address.
type AdminLock struct {
	From     string `json:"from"`
	Attempts int    `json:"attempts"`
	Locked   bool   `json:"locked"`
}

// AdminLocks is the response of GET /v1/admin/locks.
type AdminLocks struct {
	Locks []AdminLock `json:"locks"`
	Afar  bool        `json:"afar"` // all other machines are locked out
}

// An AdminToken is an admin's API token. It allows reading, and writing within its scopes.
type AdminToken struct {
	Label string `json:"label"`
	Scope string `json:"scope,omitempty"`
	Made  Time   `json:"made,omitzero"`
	Token string `json:"token,omitempty"` // only in the response that creates it

	Expires Time `json:"expires,omitzero"` // in a hardened network
}

// NewAdminPassword is the body of POST /v1/admin/password.
type NewAdminPassword struct {
	AdminPassword string `json:"admin_password"` // the current one
	Password      string `json:"password"`
}

// AdminTokens is the response of GET /v1/admin/tokens.
type AdminTokens struct {
	Tokens []AdminToken `json:"tokens"`
}

// A NotedAct is an entry of the audit log.
type NotedAct struct {
	Admin   string   `json:"admin,omitempty"` // name of the admin, if it is another node's
	Node    string   `json:"node,omitempty"`  // id of that admin's node
	At      Time     `json:"at"`
	Via     string   `json:"via"` // page, command or token
	From    string   `json:"from,omitempty"`
	Act     string   `json:"act"`
	About   []string `json:"about,omitempty"`
	Changes []string `json:"changes,omitempty"`
	Refused string   `json:"refused,omitempty"` // the error's code
}

// AdminRecord is the response of GET /v1/admin/record: a page of the audit log, newest first.
type AdminRecord struct {
	Incomplete bool       `json:"incomplete,omitempty"` // entries of other admins may not have arrived
	Acts       []NotedAct `json:"acts"`
	Damaged    int        `json:"damaged,omitempty"` // number of unreadable entries
	Before     int64      `json:"before,omitempty"`  // query parameter for the next, older page
}

// SignedOut names the user whom POST /v1/admin/signout has signed out.
type SignedOut struct {
	ID   string `json:"id"`
	Name string `json:"name"`
}

// RevokedMany is the response of POST /v1/admin/revocations: the users or nodes that were
// revoked, or that a dry run would revoke.
type RevokedMany struct {
	Names      []string `json:"names"`
	Already    []string `json:"already,omitempty"`    // were revoked before
	Generation uint32   `json:"generation,omitempty"` // of the new network secret
}

// A ListRow is one person in an uploaded spreadsheet.
type ListRow struct {
	Line   int      `json:"line"`
	Name   string   `json:"name"`
	Groups []string `json:"groups,omitempty"`
	Guest  bool     `json:"guest,omitempty"`
	Known  []Listed `json:"known,omitempty"` // existing users with this name
}

// A ReadList is the response of POST /v1/admin/list.
type ReadList struct {
	Rows    []ListRow    `json:"rows"`
	Columns []ListColumn `json:"columns"`
	Notes   []string     `json:"notes,omitempty"` // skipped rows and assumptions, in English
}

// A DrawnLink is the response of POST /v1/admin/qr.
type DrawnLink struct {
	Rows []string `json:"rows"` // the QR code as rows of 0 (light) and 1 (dark)
}
