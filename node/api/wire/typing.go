package wire

// Types is the body of POST /v1/typing.
type Types struct {
	In string `json:"in"`
}

// Typing is the event that somebody types in a conversation.
type Typing struct {
	In     string `json:"in"`
	UserID string `json:"user_id"`
}
