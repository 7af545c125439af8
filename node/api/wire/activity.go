package wire

// An EventLog answers GET /v1/event-log.
type EventLog struct {
	Level  string        `json:"level"`
	Events []LoggedEvent `json:"events"` // oldest first
}

// A LoggedEvent has the fields that the settings log.events and log.user_ids allow.
type LoggedEvent struct {
	At         Time     `json:"at"`
	Action     string   `json:"action"`          // a route's pattern, or "send" and a message type
	Error      string   `json:"error,omitempty"` // the code of a refusal
	Messaging  bool     `json:"messaging,omitempty"`
	User       string   `json:"user,omitempty"`
	Address    string   `json:"address,omitempty"`
	Client     string   `json:"client,omitempty"` // the same throughout a session
	Platform   string   `json:"platform,omitempty"`
	Recipients []string `json:"recipients,omitempty"` // user IDs
}

// Usage answers GET /v1/usage.
type Usage struct {
	Registered int            `json:"registered"`
	Pending    int            `json:"pending"` // invited, not joined
	Devices    int            `json:"devices"`
	Nodes      int            `json:"nodes"`
	Counted    int            `json:"counted_nodes"` // those included in Active and Days
	Versions   map[string]int `json:"versions"`      // nodes by version
	Active     []ActiveUsers  `json:"active"`
	Days       []UsageDay     `json:"days"`
}

// ActiveUsers counts the users of the last 1, 7 and 30 UTC days.
type ActiveUsers struct {
	By    string `json:"by"` // all, group, platform or version
	Name  string `json:"name"`
	Day   int    `json:"day"`
	Week  int    `json:"week"`
	Month int    `json:"month"`
}

// A UsageDay is one UTC day.
type UsageDay struct {
	Date       string `json:"date"`
	Registered int    `json:"registered"`
	Active     int    `json:"active"`
	Messages   int    `json:"messages"`
	Files      int    `json:"files"`
	Calls      int    `json:"calls"`
}
