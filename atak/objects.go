package atak

import (
	"cmp"
	"context"
	"errors"

	"outrider/atak/board"
	"outrider/atak/cot"
	"outrider/atak/object"
	"outrider/atak/stream"
)

// dress prepares a map object for clients: it adds this node's flow tag, which detects loops,
// and gives an alert current times.
func (env *environment) dress(it Item, e cot.Event) cot.Event {
	return env.voice().Dress(it.onMap(), e)
}

// objectEvent converts an item to the event that clients get. It returns false unless the item is a
// map object.
func (env *environment) objectEvent(it Item) (cot.Event, bool) {
	e, ok := env.voice().Object(it.onMap())
	return e, ok && it.Space == object.Space
}

// handleObject sends a client's map object, or its deletion, to the mesh, and tells the client of a failure.
func (us *userSession) handleObject(ctx context.Context, c *client, e cot.Event) {
	to, err := us.directory.receivers(ctx, e)
	if err == nil && e.Type == deletion {
		var in []ConversationID
		for _, p := range to {
			in = append(in, p.In)
		}
		err = us.board.Erase(ctx, screen{c}, e.Find("link").Attr("uid"), in)
	} else if err == nil {
		err = us.putAll(ctx, c, e, to)
	}
	switch {
	case err == nil:
	case object.IsCall(e.Type):
		c.refuse(&e, reasonOf(err), "NOBODY WAS ALERTED"+missedSuffix(err)+": "+err.Error()+". Write to somebody, or use your voice.")
	case object.Moves(&e):
		us.maps.Lost(screen{c}, &e, err)
	case e.Type == deletion:
		c.refuse(&e, reasonOf(err), "It is deleted on your device only: "+err.Error())
	default:
		c.refuse(&e, reasonOf(err), cmp.Or(e.Callsign(), "It")+" was not sent"+missedSuffix(err)+": "+err.Error())
	}
}

// A partialError is a send that failed for only some of its recipients.
type partialError struct {
	error
	missed []Person
}

func (p *partialError) Unwrap() error { return p.error }

// missedSuffix names the recipients that a partialError missed, for use in a notice.
func missedSuffix(err error) string {
	if p, is := errors.AsType[*partialError](err); is {
		return " (" + namesOf(p.missed) + "; the others get it)"
	}
	return ""
}

// putAll sends a map object to each recipient. If only some sends fail, the error is a partialError.
func (us *userSession) putAll(ctx context.Context, c *client, e cot.Event, to []Person) error {
	var failed partialError
	for _, p := range to {
		if err := us.board.Put(ctx, screen{c}, p.In, e, object.Moves(&e)); err != nil {
			failed = partialError{err, append(failed.missed, p)}
		}
	}
	if n := len(failed.missed); n > 0 && n < len(to) {
		return &failed
	}
	return failed.error
}

// cancel ends an alert of the user.
func (us *userSession) cancel(ctx context.Context, c *client, e cot.Event) {
	if done, err := us.board.Cancel(ctx, e.UID); err != nil {
		c.refuse(&e, reasonOf(err), "THE ALERT IS NOT CANCELLED: "+err.Error()+".")
	} else if done {
		c.tell("Your alert is cancelled. That reaches the others as the alert did.")
	}
}

// reasonOf returns the reason under which a refusal is counted.
func reasonOf(err error) stream.Reason {
	_, rule := errors.AsType[*Forbidden](err)
	_, address := errors.AsType[addressError](err)
	switch {
	case rule || errors.Is(err, board.ErrOthers):
		return stream.Forbidden
	case address || errors.Is(err, ErrNotFound):
		return stream.NoReceiver
	case errors.Is(err, board.ErrTooLarge):
		return stream.TooLarge
	case errors.Is(err, object.ErrInvalid):
		return stream.Malformed
	case errors.Is(err, ErrFull):
		return stream.Full
	}
	return stream.Failed
}
