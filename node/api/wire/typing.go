package wire

// Types is the body of POST /v1/typing, which reports that the user is typing in a conversation.
type Types struct {
	In string `json:"in"`
}

// Typing is the data of the "typing" event: a user is typing in a conversation.
type Typing struct {
	In     string `json:"in"`
	UserID string `json:"user_id"`
}
