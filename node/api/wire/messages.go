package wire

// A Draft has the fields that all requests to send a message share.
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
	AgeS    int64  `json:"age_s,omitempty"` // how long ago it was written
}

// NewLocation is the body of POST /v1/locations. It has a position, or Here to send the node's own.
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

// A Message is one entry of a conversation. API.md, The message object, explains each field.
type Message struct {
	ID           string     `json:"id"`
	Conversation string     `json:"conversation"`
	In           string     `json:"in"` // the conversation, as Draft.In of a reply names it
	From         Person     `json:"from"`
	To           Person     `json:"to"` // for a group, only Name is set
	Outgoing     bool       `json:"outgoing"`
	Type         string     `json:"type"`
	Text         *string    `json:"text,omitempty"`
	File         *File      `json:"file,omitempty"`
	Location     *Location  `json:"location,omitempty"`
	Call         *CallLog   `json:"call,omitempty"`
	Report       *Report    `json:"report,omitempty"`
	Step         *StepText  `json:"step,omitempty"`
	Precedence   string     `json:"precedence"`
	Sent         Time       `json:"sent"`
	Received     Time       `json:"received,omitzero"`
	Expires      Time       `json:"expires"`
	Delayed      bool       `json:"delayed,omitempty"`
	MayBeOld     bool       `json:"may_be_old,omitempty"`
	Dated        Time       `json:"dated,omitzero"`
	Overdue      bool       `json:"overdue,omitempty"`
	BurnS        int64      `json:"burn_s,omitempty"`
	State        string     `json:"state"`
	Delivered    *Delivered `json:"delivered,omitempty"`
	Fetched      bool       `json:"fetched,omitempty"`  // every recipient has it on a client, not only on a node
	FetchID      string     `json:"fetch_id,omitempty"` // for POST /v1/fetched
	Compact      bool       `json:"compact,omitempty"`  // in the form for packet radios
	Unsigned     bool       `json:"unsigned,omitempty"`
	Readers      []Reader   `json:"readers,omitempty"` // the recipients of an outgoing group message
	ReasonCode   string     `json:"reason_code,omitempty"`
	Reason       string     `json:"reason,omitempty"`
	ReasonName   string     `json:"reason_name,omitempty"`  // the user on whose node a file is held up
	ReasonBytes  uint64     `json:"reason_bytes,omitempty"` // the space that is lacking on that node
	Hint         string     `json:"hint,omitempty"`
	Hops         *int       `json:"hops,omitempty"`
	Unread       bool       `json:"unread"`
	Place        string     `json:"place"` // sort key within the conversation
	Dismissed    bool       `json:"dismissed,omitempty"`
	Withheld     string     `json:"withheld,omitempty"` // the security group whose policy withholds the content
	Said
}

// Words returns the message's text, or "" if it has none.
func (m Message) Words() string {
	if m.Text == nil {
		return ""
	}
	return *m.Text
}

// A File describes a message's file and how much of it this node has.
type File struct {
	Name      string `json:"name"`
	Size      uint64 `json:"size"`
	MediaType string `json:"media_type"`
	Have      uint64 `json:"have"` // encrypted bytes on this node, out of Total
	Total     uint64 `json:"total"`
	Complete  bool   `json:"complete"`
	Preview   string `json:"preview,omitempty"`   // a JPEG in base64
	NoInline  bool   `json:"no_inline,omitempty"` // a policy allows only downloading it, not showing it inline
	Changes   uint64 `json:"changes,omitempty"`   // encrypted size of the delta, if only a delta is sent

	Screenshot bool `json:"screenshot,omitempty"`

	Reduced     bool   `json:"reduced,omitempty"`      // it is a small copy of a picture, which is another message
	ReducedCopy string `json:"reduced_copy,omitempty"` // of a picture sent from this node: the message of its small copy
	NotReduced  bool   `json:"not_reduced,omitempty"`  // of a picture sent from this node: the path is slow, and no small copy could be made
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

// Delivered counts the devices that have a message (N) out of all that it was sent to (M).
type Delivered struct {
	N int `json:"n"`
	M int `json:"m"`
}

// A Reader is one recipient of a group message, with the message's delivery state for that recipient.
type Reader struct {
	Person
	State   string `json:"state"`
	Fetched bool   `json:"fetched,omitempty"`

	EditPending bool `json:"edit_pending,omitempty"` // the recipient lacks the edited text
}

// Fetched is the body of POST /v1/fetched: the fetch_id of each message or emergency alert that
// a client has received.
type Fetched struct {
	IDs []string `json:"ids"`
}

// Messages is the response of the endpoints that list messages without paging.
type Messages struct {
	Messages []Message `json:"messages"`
}

// A MessagePage is a part of a longer list.
type MessagePage struct {
	Messages []Message `json:"messages"`
	More     bool      `json:"more"` // there may be earlier ones
}

// A Conversation is an entry of the conversation list: a direct chat, group or room with its
// newest message.
type Conversation struct {
	ID     string   `json:"id"`
	Kind   string   `json:"kind"`
	In     string   `json:"in"`   // the value for Draft.In
	With   Person   `json:"with"` // for a group, only Name is set
	Last   *Message `json:"last"`
	Unread int      `json:"unread"`
	Loud   int      `json:"loud,omitempty"` // unread messages that muting does not silence
	Marks

	LastSeen Time `json:"last_seen,omitzero"` // of the other person
}

// Conversations is the response of GET /v1/conversations.
type Conversations struct {
	Conversations []Conversation `json:"conversations"`
}

// Why is the response of GET /v1/messages/{id}/why. It explains in English where a message is
// and what it waits for. The fields whose names end in "Said" have the same sentences in
// translatable form.
type Why struct {
	Message Message  `json:"message"`
	State   string   `json:"state"`
	Summary string   `json:"summary"`
	Facts   []string `json:"facts"`
	Next    string   `json:"next"` // what will happen automatically
	Todo    string   `json:"todo"` // what the user can do

	SummarySaid Sentence   `json:"summary_said"`
	FactsSaid   []Sentence `json:"facts_said"`
	NextSaid    *Sentence  `json:"next_said,omitempty"`
	TodoSaid    *Sentence  `json:"todo_said,omitempty"`
}

// A Sentence is a translatable sentence: a code and its arguments, from which a client builds
// the text in the user's language.
type Sentence struct {
	Code string         `json:"code"`
	Args map[string]any `json:"args,omitempty"`
}
