package cli

import (
	"context"
	"encoding/json"
	"errors"
	"math/rand/v2"
	"net/http"
	"time"

	"outrider/node/api/wire"
)

// Pauses before a broken event stream is opened again.
const reopenFirst, reopenMost = 200 * time.Millisecond, 10 * time.Second

// Events follows the node's events until each says stop or ctx ends (both are
// no error), opening the stream again where it broke. It gives up when the
// node refuses, or does not answer at the first try.
func (c *Client) Events(ctx context.Context, each func(wire.Event) (bool, error)) error {
	last, pause, opened := "", reopenFirst, false
	for {
		stop := false
		var cause error
		err := c.stream(ctx, last, func(e wire.Event) (bool, error) {
			opened, pause = true, reopenFirst
			if e.ID != "" {
				last = e.ID
			}
			if !json.Valid(e.Data) {
				cause = &Failure{Exit: ExitFailed, Code: "bad_answer", Message: "an event is not valid JSON"}
				return false, cause
			}
			more, err := each(e)
			stop, cause = !more, err
			return more, err
		})
		var f *Failure
		switch {
		case stop || cause != nil:
			return cause
		case ctx.Err() != nil:
			return nil
		case errors.As(err, &f) && (!opened || f.Exit == ExitLogin || f.Exit == ExitRefused):
			return err
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(pause + rand.N(pause)):
			pause = min(pause*2, reopenMost)
		}
	}
}

func (c *Client) stream(ctx context.Context, last string, each func(wire.Event) (bool, error)) error {
	resp, err := c.send(ctx, wire.Request{Method: http.MethodGet, Path: "/v1/events", Last: last})
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	return wire.ReadEvents(resp.Body, each)
}
