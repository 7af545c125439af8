package wire

// A Window answers GET /v1/conversations/{id}/messages.
type Window struct {
	MessagePage
	Newer bool   `json:"newer,omitempty"` // there are later ones
	At    string `json:"at,omitempty"`    // the message that it is around
}

// Found answers GET /v1/search.
type Found struct {
	Messages []Message `json:"messages"`
	Next     string    `json:"next,omitempty"` // as before, it gives older ones
}

// A Day is a date on which messages were sent.
type Day struct {
	Day   string `json:"day"`
	Count int    `json:"count"`
	First string `json:"first"`
}

// Days answers GET /v1/days.
type Days struct {
	Days []Day `json:"days"`
}

// Whom names a person or a conversation. It is the body of POST /v1/empty.
type Whom struct {
	To string `json:"to,omitempty"`
	In string `json:"in,omitempty"`
}

// Reading is the body of POST /v1/read, with either IDs or UpTo.
type Reading struct {
	Whom
	IDs  []string `json:"ids,omitempty"`
	UpTo string   `json:"up_to,omitempty"`
}

// Forwarding is the body of POST /v1/messages/{id}/forward.
type Forwarding struct {
	Whom
	Precedence string `json:"precedence,omitempty"`
}

// Changed is a conversation as a call or an event has left it.
type Changed struct {
	Row *Conversation `json:"row,omitempty"`
}

// Emptied answers POST /v1/empty.
type Emptied struct {
	Removed int `json:"removed"`
	Kept    int `json:"kept"` // own messages that are on their way
	Changed
}

// MessageChanged is the data of the events message, state and file.
type MessageChanged struct {
	Message
	Changed
	IsLast bool `json:"is_last,omitempty"` // the row's last is left null, since it is this message
}

// Skipped is the data of the event read.
type Skipped struct {
	In   string `json:"in"`
	UpTo string `json:"up_to"`
	Changed
}
