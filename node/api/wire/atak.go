package wire

// A NewTAKClient is the body of POST /v1/atak/clients.
type NewTAKClient struct {
	Name     string `json:"name"` // the user's name or id
	Password string `json:"password"`
	Host     string `json:"host"`             // where the client reaches the node; empty: the node's best address
	Layout   string `json:"layout,omitempty"` // atak (also when empty), itak or pem
}

// A TAKClient is a certificate that a TAK client may connect with.
type TAKClient struct {
	ID      string `json:"id"`
	User    string `json:"user_id"`
	Name    string `json:"name"`
	Since   Time   `json:"since"`
	Gateway bool   `json:"gateway,omitempty"` // the node's own certificate, which its feeds use
}

// TAKClients is the response of GET /v1/atak/clients.
type TAKClients struct {
	Clients []TAKClient `json:"clients"`
}

// A HealthLoss counts the events of one kind that the TAK bridge has refused or dropped for one
// reason since the node started.
type HealthLoss struct {
	Kind   string `json:"kind"`
	Reason string `json:"reason"`
	Count  uint64 `json:"count"`
}

// A TAKBridge is the body and the response of PUT /v1/atak/bridge.
type TAKBridge struct {
	Enabled *bool `json:"enabled"`
}

// TAKDevices is the response of GET /v1/atak/devices.
type TAKDevices struct {
	Enabled   bool        `json:"enabled"`
	CanEnable bool        `json:"can_enable,omitempty"` // the bridge is off, and this user may turn it on
	Clients   []TAKClient `json:"clients"`
}

// A TAKInvitation is a one-time password with which one TAK client enrols, and the details that
// the client needs to connect.
type TAKInvitation struct {
	ID      string   `json:"id"` // the certificate's id once the client has enrolled
	Name    string   `json:"name"`
	Token   string   `json:"token"` // the one-time password
	Host    string   `json:"host"`
	Port    int      `json:"port"`
	Expires Time     `json:"expires"`
	Trust   []byte   `json:"trust"` // the trust package, which the client imports first
	Link    string   `json:"link"`  // for ATAK
	QR      []string `json:"qr"`    // QR code of Link: rows of 0 and 1
	ITAK    string   `json:"itak"`  // connection string for iTAK
	ITAKQR  []string `json:"itak_qr"`

	OtherHosts []string `json:"other_hosts,omitempty"` // the node's other addresses
}

// A TAKPackage is the response of POST /v1/atak/devices.
type TAKPackage struct {
	ID      string `json:"id"`
	Package []byte `json:"package"`
	Host    string `json:"host"`
}

// A HealthFeed is the state of one feed of the TAK bridge, such as a sensor or a TAK server.
type HealthFeed struct {
	Name  string `json:"name"`
	Fault string `json:"fault"` // empty while the feed works as configured
}
