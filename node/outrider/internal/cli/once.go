package cli

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"time"

	"outrider/node/internal/base/sleep"
)

const (
	SendTries = 3                      // of a request whose answer is lost
	sendPause = 300 * time.Millisecond // before the second; doubled for the next
)

// NewOnce names an act of sending.
func NewOnce() string {
	var b [16]byte
	rand.Read(b[:]) // never fails: crypto/rand
	return hex.EncodeToString(b[:])
}

// SendOnce sends something under the name once. An answer that is lost leaves
// open whether the node has taken it, so the request is repeated: under the
// same name the node takes it once. When that does not settle it either, the
// error tells how to go on.
func (c *Client) SendOnce(ctx context.Context, once string, send func() error) error {
	c.once = once
	defer func() { c.once = "" }()
	err := send()
	pause := sendPause
	for try := 1; HasCode(err, "no_answer") && try < SendTries; try++ {
		if !sleep.For(ctx, pause) {
			return Unsure(once)
		}
		pause *= 2
		if err = send(); HasCode(err, "not_running", "no_session", "locked", "interrupted") {
			return Unsure(once) // it went away, or began anew: nobody is logged in
		}
	}
	if HasCode(err, "no_answer") {
		return Unsure(once)
	}
	return err
}

func Unsure(once string) error {
	return &Failure{Exit: ExitFailed, Code: "unsure", Message: "no response from the node; it may or may not have accepted the message",
		Hint: "when it is back, repeat the same command with --once " + once + "\nthe message will not be sent twice"}
}
