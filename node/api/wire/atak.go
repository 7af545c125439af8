package wire

// A NewTAKClient is the body of POST /v1/atak/clients.
type NewTAKClient struct {
	Name     string `json:"name"`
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
	Gateway bool   `json:"gateway,omitempty"` // the node itself has it, for feeds
}

// TAKClients answers GET /v1/atak/clients.
type TAKClients struct {
	Clients []TAKClient `json:"clients"`
}

// A HealthLoss counts what the TAK bridge has refused or shed since the start.
type HealthLoss struct {
	Kind   string `json:"kind"`
	Reason string `json:"reason"`
	Count  uint64 `json:"count"`
}

// A TAKBridge is the body and the response of PUT /v1/atak/bridge.
type TAKBridge struct {
	Enabled *bool `json:"enabled"`
}

// TAKDevices answers GET /v1/atak/devices.
type TAKDevices struct {
	Enabled   bool        `json:"enabled"`
	CanEnable bool        `json:"can_enable,omitempty"` // it is off, and this user may turn it on
	Clients   []TAKClient `json:"clients"`
}

// A TAKInvitation lets one TAK client enrol.
type TAKInvitation struct {
	ID      string   `json:"id"` // of the certificate, once there is one
	Name    string   `json:"name"`
	Token   string   `json:"token"` // the one-time password
	Host    string   `json:"host"`
	Port    int      `json:"port"`
	Expires Time     `json:"expires"`
	Trust   []byte   `json:"trust"` // the package to import first
	Link    string   `json:"link"`
	QR      []string `json:"qr"`
	ITAK    string   `json:"itak"`
	ITAKQR  []string `json:"itak_qr"`

	OtherHosts []string `json:"other_hosts,omitempty"` // the node's other addresses
}

// A TAKPackage answers POST /v1/atak/devices.
type TAKPackage struct {
	ID      string `json:"id"`
	Package []byte `json:"package"`
	Host    string `json:"host"`
}

// A HealthFeed is one feed of the TAK bridge.
type HealthFeed struct {
	Name  string `json:"name"`
	Fault string `json:"fault"` // empty while it does all that its settings ask for
}
