package wire

// A Draft is what everything that is sent has in common.
type Draft struct {
	To         string `json:"to,omitempty"` // id or unique name of a user
	In         string `json:"in,omitempty"` // in place of To: a conversation of any kind
	Precedence string `json:"precedence,omitempty"`
	TTLS       *int64 `json:"ttl_s,omitempty"`
}

// NewText is the body of POST /v1/messages.
type NewText struct {
	Draft
	Text    string `json:"text"`
	BurnS   int64  `json:"burn_s,omitempty"`
	ReplyTo string `json:"reply_to,omitempty"` // a message of the same conversation
	AskAck  bool   `json:"ask_ack,omitempty"`
}

// NewLocation is the body of POST /v1/locations: a position, or with Here the
// node's own.
type NewLocation struct {
	Draft
	Lat       *float64 `json:"lat,omitempty"`
	Lon       *float64 `json:"lon,omitempty"`
	AccuracyM float64  `json:"accuracy_m,omitempty"`
	Note      string   `json:"note,omitempty"`
	Live      bool     `json:"live,omitempty"`
	Here      bool     `json:"here,omitempty"`
	Time      Time     `json:"time,omitzero"` // of the fix
}

// A Message is one entry of a conversation.
type Message struct {
	ID           string     `json:"id"`
	Conversation string     `json:"conversation"`
	In           string     `json:"in"` // what an answer to all names
	From         Person     `json:"from"`
	To           Person     `json:"to"` // of a group only the name
	Outgoing     bool       `json:"outgoing"`
	Type         string     `json:"type"`
	Text         *string    `json:"text,omitempty"`
	File         *File      `json:"file,omitempty"`
	Location     *Location  `json:"location,omitempty"`
	Call         *CallLog   `json:"call,omitempty"`
	Precedence   string     `json:"precedence"`
	Sent         Time       `json:"sent"`
	Received     Time       `json:"received,omitzero"`
	Expires      Time       `json:"expires"`
	BurnS        int64      `json:"burn_s,omitempty"`
	State        string     `json:"state"`
	Delivered    *Delivered `json:"delivered,omitempty"`
	Fetched      bool       `json:"fetched,omitempty"`  // every recipient has it on a client
	FetchID      string     `json:"fetch_id,omitempty"` // for POST /v1/fetched
	Compact      bool       `json:"compact,omitempty"`  // in the form for packet radios
	Unsigned     bool       `json:"unsigned,omitempty"`
	Readers      []Reader   `json:"readers,omitempty"` // of an own message in a group
	ReasonCode   string     `json:"reason_code,omitempty"`
	Reason       string     `json:"reason,omitempty"`
	ReasonName   string     `json:"reason_name,omitempty"`  // of the user on whose node a file is held
	ReasonBytes  uint64     `json:"reason_bytes,omitempty"` // of space that is lacking there
	Hint         string     `json:"hint,omitempty"`
	Hops         *int       `json:"hops,omitempty"`
	Unread       bool       `json:"unread"`
	Place        string     `json:"place"`
	Dismissed    bool       `json:"dismissed,omitempty"`
	Withheld     string     `json:"withheld,omitempty"` // the group whose policy keeps the content back
	Said
}

// Words returns the text of a message, empty for one without.
func (m Message) Words() string {
	if m.Text == nil {
		return ""
	}
	return *m.Text
}

// A File is a message's file and how much of it is here.
type File struct {
	Name      string `json:"name"`
	Size      uint64 `json:"size"`
	MediaType string `json:"media_type"`
	Have      uint64 `json:"have"`
	Total     uint64 `json:"total"`
	Complete  bool   `json:"complete"`
	Preview   string `json:"preview,omitempty"`   // a JPEG in base64
	NoInline  bool   `json:"no_inline,omitempty"` // a policy has it downloaded, never shown in place
	Changes   uint64 `json:"changes,omitempty"`   // sealed bytes that travel, if only changes do

	Screenshot bool `json:"screenshot,omitempty"`
}

// A Location is a position that was shared.
type Location struct {
	Lat       float64 `json:"lat"`
	Lon       float64 `json:"lon"`
	AccuracyM uint32  `json:"accuracy_m,omitempty"`
	Note      string  `json:"note,omitempty"`
	Live      bool    `json:"live,omitempty"`
	MGRS      string  `json:"mgrs,omitempty"`
	Time      Time    `json:"time,omitzero"` // when the sender was there; zero: unknown
	StaleAt   Time    `json:"stale_at,omitzero"`
	LiveUntil Time    `json:"live_until,omitzero"`
	Source    string  `json:"source,omitempty"`

	CourseDeg *float64 `json:"course_deg,omitempty"`
	SpeedMS   *float64 `json:"speed_ms,omitempty"`
	Callsign  string   `json:"callsign,omitempty"`
	Device    string   `json:"device,omitempty"`
	Team      string   `json:"team,omitempty"`
	Role      string   `json:"role,omitempty"`
	Type      string   `json:"type,omitempty"`
	Battery   uint8    `json:"battery,omitempty"`
}

// Delivered says that N of M devices have a message.
type Delivered struct {
	N int `json:"n"`
	M int `json:"m"`
}

// A Reader is one of the people whom a message in a group is for, and how far it
// has come with them.
type Reader struct {
	Person
	State   string `json:"state"`
	Fetched bool   `json:"fetched,omitempty"`
}

// Fetched is the body of POST /v1/fetched: the fetch_id of each message or emergency that a client holds.
type Fetched struct {
	IDs []string `json:"ids"`
}

// Messages answers every call that lists messages without pages.
type Messages struct {
	Messages []Message `json:"messages"`
}

// A MessagePage is a part of a longer list.
type MessagePage struct {
	Messages []Message `json:"messages"`
	More     bool      `json:"more"` // there may be earlier ones
}

// A Conversation is a list of messages with the newest of them.
type Conversation struct {
	ID     string   `json:"id"`
	Kind   string   `json:"kind"`
	In     string   `json:"in"`   // what a draft to it names
	With   Person   `json:"with"` // of a group only the name
	Last   *Message `json:"last"`
	Unread int      `json:"unread"`
	Loud   int      `json:"loud,omitempty"` // of the unread ones, those that are never muted
	Marks

	LastSeen Time `json:"last_seen,omitzero"` // of the other person
}

// Conversations answers GET /v1/conversations.
type Conversations struct {
	Conversations []Conversation `json:"conversations"`
}

// Why explains where a message is.
type Why struct {
	Message Message  `json:"message"`
	State   string   `json:"state"`
	Summary string   `json:"summary"`
	Facts   []string `json:"facts"`
	Next    string   `json:"next"`
	Todo    string   `json:"todo"`

	SummarySaid Sentence   `json:"summary_said"`
	FactsSaid   []Sentence `json:"facts_said"`
	NextSaid    *Sentence  `json:"next_said,omitempty"`
	TodoSaid    *Sentence  `json:"todo_said,omitempty"`
}

// A Sentence is a sentence as code and arguments, for clients that say it in the
// user's language.
type Sentence struct {
	Code string         `json:"code"`
	Args map[string]any `json:"args,omitempty"`
}
