package wire

// Headers of the admin's calls.
const (
	// AdminHeader has the half of an admin session's token that no cookie holds.
	AdminHeader = "Outrider-Admin"
	// SecondHeader has the admin's second factor.
	SecondHeader = "Outrider-Second"
	// RunHeader has a random name of a command, for all of whose calls one code holds.
	RunHeader = "Outrider-Run"
)

// An AdminAct is the body of the calls below /v1/admin; each uses some of it.
type AdminAct struct {
	AdminPassword string   `json:"admin_password,omitempty"`
	Code          string   `json:"code,omitempty"`
	Time          Time     `json:"time,omitzero"` // where the app is
	Label         string   `json:"label,omitempty"`
	Scope         string   `json:"scope,omitempty"`
	Kind          string   `json:"kind,omitempty"` // user or node
	Who           string   `json:"who,omitempty"`
	Names         []string `json:"names,omitempty"` // or ids
	ForEver       bool     `json:"for_ever,omitempty"`
	DryRun        bool     `json:"dry_run,omitempty"`
	Link          string   `json:"link,omitempty"`
	File          []byte   `json:"file,omitempty"`
}

// An AdminSession is the session of the admin page.
type AdminSession struct {
	Token   string   `json:"token,omitempty"` // only at its beginning
	Key     string   `json:"key"`             // id of the admin's key
	Roles   []string `json:"roles"`
	Network string   `json:"network"`
	LockInS int64    `json:"lock_in_s"`
}

// A SecondFactor answers GET /v1/admin/second.
type SecondFactor struct {
	On        bool `json:"on"`
	PaperLeft int  `json:"paper_left"`
	PaperOnly bool `json:"paper_only,omitempty"`
}

// A NewSecond is a second factor that is being set up: first its secret, then the paper.
type NewSecond struct {
	Secret string   `json:"secret,omitempty"`
	Link   string   `json:"link,omitempty"`
	Paper  []string `json:"paper,omitempty"`
}

// An AdminLock is an address from which the admin page was guessed at.
type AdminLock struct {
	From     string `json:"from"`
	Attempts int    `json:"attempts"`
	Locked   bool   `json:"locked"`
}

// AdminLocks answers GET /v1/admin/locks.
type AdminLocks struct {
	Locks []AdminLock `json:"locks"`
	Afar  bool        `json:"afar"` // all other machines are locked out
}

// An AdminToken lets a program read, and write within its scopes.
type AdminToken struct {
	Label string `json:"label"`
	Scope string `json:"scope,omitempty"`
	Made  Time   `json:"made,omitzero"`
	Token string `json:"token,omitempty"` // only when it is made
}

// AdminTokens answers GET /v1/admin/tokens.
type AdminTokens struct {
	Tokens []AdminToken `json:"tokens"`
}

// A NotedAct is an entry of the admin's record.
type NotedAct struct {
	Admin   string   `json:"admin,omitempty"` // name of another admin who did it
	Node    string   `json:"node,omitempty"`  // id of that admin's node
	At      Time     `json:"at"`
	Via     string   `json:"via"` // page, command
	From    string   `json:"from,omitempty"`
	Act     string   `json:"act"`
	About   []string `json:"about,omitempty"`
	Changes []string `json:"changes,omitempty"`
	Refused string   `json:"refused,omitempty"` // the error's code
}

// AdminRecord answers GET /v1/admin/record.
type AdminRecord struct {
	Incomplete bool       `json:"incomplete,omitempty"` // entries of other admins may not have arrived
	Acts       []NotedAct `json:"acts"`
	Damaged    int        `json:"damaged,omitempty"`
	Before     int64      `json:"before,omitempty"`
}

// SignedOut says whose sessions end.
type SignedOut struct {
	ID   string `json:"id"`
	Name string `json:"name"`
}

// RevokedMany says who is revoked, or would be.
type RevokedMany struct {
	Names      []string `json:"names"`
	Already    []string `json:"already,omitempty"` // were revoked before
	Generation uint32   `json:"generation,omitempty"`
}

// A ListRow is a person in a spreadsheet's file.
type ListRow struct {
	Line   int      `json:"line"`
	Name   string   `json:"name"`
	Groups []string `json:"groups,omitempty"`
	Guest  bool     `json:"guest,omitempty"`
	Known  []Listed `json:"known,omitempty"` // who of the network is called so
}

// A ReadList answers POST /v1/admin/list.
type ReadList struct {
	Rows    []ListRow    `json:"rows"`
	Columns []ListColumn `json:"columns"`
	Notes   []string     `json:"notes,omitempty"` // skipped rows and assumptions, in English
}

// A DrawnLink answers POST /v1/admin/qr.
type DrawnLink struct {
	Rows []string `json:"rows"` // 1 is dark
}
