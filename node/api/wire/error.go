package wire

import (
	"fmt"
	"time"
)

// An Error is an error response of the API. Code is stable, for programs. Message and Hint are
// for people.
type Error struct {
	Code    string  `json:"code"`
	Group   string  `json:"group,omitempty"` // the security group whose policy forbids the request
	Have    *uint64 `json:"have,omitempty"`  // bytes of a file or upload that the node has, out of Total
	Hint    string  `json:"hint,omitempty"`
	Message string  `json:"message"`
	Since   Time    `json:"since,omitzero"` // when the user was revoked or the node was replaced
	Total   *uint64 `json:"total,omitempty"`
	Type    string  `json:"type,omitempty"` // of content that Group forbids

	Status     int           `json:"-"` // HTTP status
	RetryAfter time.Duration `json:"-"` // from the Retry-After header; zero without one
}

func (e *Error) Error() string { return fmt.Sprintf("api: %s (%d): %s", e.Code, e.Status, e.Message) }

// Failed is the body of every response with a status of 400 or more.
type Failed struct {
	Error *Error `json:"error"`
}
