package wire

// NewTAKServer is the body of POST /v1/atak/server.
type NewTAKServer struct {
	Name     string `json:"name"`     // the gateway user
	Password string `json:"password"` // that user's password

	Files        [][]byte `json:"files"`                   // a connection package, or a trust store and a client certificate
	FilePassword string   `json:"file_password,omitempty"` // default: the package's, or atakatak

	Login         string `json:"login,omitempty"` // an account at the server, to enrol for a certificate
	LoginPassword string `json:"login_password,omitempty"`

	Address    string `json:"address,omitempty"`     // host, or host and port; default: the package's
	FilesPort  uint16 `json:"files_port,omitempty"`  // default 8443
	EnrollPort uint16 `json:"enroll_port,omitempty"` // default 8446
	Pin        string `json:"pin,omitempty"`         // SHA-256 of the server's public key
	Room       string `json:"room,omitempty"`        // gets the server's broadcasts; default: everybody
}

// TAKServer describes the node's connection to a TAK server. Address is empty if it has none.
type TAKServer struct {
	Address string `json:"address,omitempty"`
	Pin     string `json:"pin,omitempty"`
	Room    string `json:"room,omitempty"`

	Answers   bool   `json:"answers"`   // the server has accepted the connection
	Connected bool   `json:"connected"` // it has also forwarded an event in the last four minutes
	Fault     string `json:"fault,omitempty"`
	Members   int    `json:"members"`  // users whose policy names this gateway
	Online    int    `json:"online"`   // those of them whom this gateway has connected to the server
	Contacts  int    `json:"contacts"` // people known at the server
	Waiting   int    `json:"waiting"`  // texts and files that their recipients have not confirmed
}

// TAKContacts is the answer to GET /v1/atak/contacts.
type TAKContacts struct {
	Contacts []TAKContact `json:"contacts"`
}

// A TAKContact is a person at a TAK server.
type TAKContact struct {
	Callsign string `json:"callsign"`
	Gateway  string `json:"gateway"` // id of the user who forwards messages to them
}
