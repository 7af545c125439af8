package wire

// Said is the part of a Message that tells what was said about it, and what it says
// about others.
type Said struct {
	ReplyTo     *Quote     `json:"reply_to,omitempty"`
	Mentions    []Person   `json:"mentions,omitempty"`
	Edited      Time       `json:"edited,omitzero"`
	EditPending bool       `json:"edit_pending,omitempty"`
	Reactions   []Reaction `json:"reactions,omitempty"`
	AskAck      bool       `json:"ask_ack,omitempty"`
	Again       bool       `json:"again,omitempty"`
	Verify      string     `json:"verify,omitempty"` // a step of key verification
	Acks        []Ack      `json:"acks,omitempty"`
	Starred     bool       `json:"starred,omitempty"`
	Muted       bool       `json:"muted,omitempty"`
}

// A Quote is the message that a reply answers, as it is now.
type Quote struct {
	ID      string  `json:"id,omitempty"`
	From    *Person `json:"from,omitempty"`
	Type    string  `json:"type,omitempty"`
	Text    string  `json:"text,omitempty"`
	Expires Time    `json:"expires,omitzero"`
	Gone    bool    `json:"gone,omitempty"`
}

// A Reaction is a sign with those who have given it.
type Reaction struct {
	Reaction string   `json:"reaction"`
	By       []Person `json:"by"`
}

// An Ack says whether somebody has acknowledged a message.
type Ack struct {
	Person
	Time     Time `json:"time,omitzero"` // zero: not yet
	Outdated bool `json:"outdated,omitempty"`
}

// Marks are what a user has noted of a conversation.
type Marks struct {
	Muted    bool `json:"muted,omitempty"`
	Pinned   bool `json:"pinned,omitempty"`
	Blocked  bool `json:"blocked,omitempty"`
	Declined bool `json:"declined,omitempty"`

	MarkedUnread bool `json:"marked_unread,omitempty"`
}

// Marked is a conversation with its marks.
type Marked struct {
	In   string `json:"in"`
	With Person `json:"with"`
	Marks
}

// AllMarked answers GET /v1/marks.
type AllMarked struct {
	Marks []Marked `json:"marks"`
}

// MarkChange is the body of POST /v1/marks. What is left out stays.
type MarkChange struct {
	To       string `json:"to,omitempty"`
	In       string `json:"in,omitempty"`
	Muted    *bool  `json:"muted,omitempty"`
	Pinned   *bool  `json:"pinned,omitempty"`
	Blocked  *bool  `json:"blocked,omitempty"`
	Declined *bool  `json:"declined,omitempty"`
	Unread   *bool  `json:"unread,omitempty"`
}

// MarksChanged is the data of the event marks.
type MarksChanged struct {
	In      string `json:"in"`
	Deleted string `json:"deleted,omitempty"` // a message
	Emptied bool   `json:"emptied,omitempty"`
	Changed
}

// The bodies of POST /v1/messages/{id}/edit, /react, /star and /again.
type (
	NewWords struct {
		Text string `json:"text"`
	}
	NewReaction struct {
		Reaction *string `json:"reaction"`
	}
	NewStar struct {
		Starred *bool `json:"starred"`
	}
	AskAgain struct {
		Precedence string `json:"precedence,omitempty"`
	}
)
