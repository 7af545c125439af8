package reportstate

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"

	"outrider/atak/object"
	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/node/chat/items"
	"outrider/node/chat/users"
	"outrider/node/internal/base/reportstep"
	"outrider/node/internal/httpapi/httpd"
	"outrider/node/internal/messaging/fieldreport"
)

// errAlreadySo means that a step would change nothing.
var errAlreadySo = errors.New("reportstate: the report is in that state")

// check returns an error unless the user can add a step.
func (e *Entry) check(kind string, user identity.UserID) error {
	refuse := func(text string) error { return &chat.Plain{Text: text, Is: chat.ErrState} }
	switch {
	case slices.Contains(e.Next, kind):
		return nil
	case kind == Cancelled && !e.Mine:
		return refuse("only its sender can cancel it")
	case kind == Taken && includes(e.Takers, user.String()), kind != Taken && kind == e.State, kind == reportstep.Reopened && e.State == Open:
		return errAlreadySo
	case e.ReadOnly:
		return refuse("you may not write in its room")
	case e.withdrawn():
		return refuse("its sender has ended it")
	case e.State == Info:
		return refuse("that report asks nobody to act")
	case e.State == Replaced:
		return refuse("a later report has replaced it")
	case e.State == Done, e.State == Cancelled:
		return refuse("it is " + e.State + "; reopen it first")
	}
	return refuse("somebody else must take your SOS")
}

// add sends a step. once is the request's idempotency key, if it has one.
func (e *Entry) add(ctx context.Context, user fieldreport.Sender, kind, once string) error {
	if kind == Cancelled && e.active() {
		return e.withdraw(ctx, user.Talk().Items())
	}
	s := e.log.next(kind)
	s.Form, s.From = e.Form, e.From.Name
	// PRIORITY overtakes chatter, but nobody has to tap an alert for it. Relayed keeps the text off a
	// room's unencrypted bridge, like its report.
	d := chat.Draft{To: e.in, ReplyTo: e.Message.ID, Precedence: bundle.Priority, Relayed: true, Request: kind + " " + e.ID}
	if kind == reportstep.Reopened {
		d.Precedence = max(d.Precedence, e.Message.Precedence)
	}
	send := func() error {
		d.Text = s.Text(e.Sent.Time)
		if once != "" {
			d.Once = fmt.Sprintf("step/%x", sha256.Sum256([]byte(once+d.To.String())))
		}
		_, err := user.Send(ctx, d)
		return err
	}
	if e.Report != nil {
		if err := send(); err != nil {
			return err
		}
		if e.Message.Ask && !e.Mine {
			_, _ = user.Talk().Acknowledge(ctx, e.Message.ID) // for a sender on an earlier release, who gets the text anyway
		}
		return nil
	}
	if kind == reportstep.Reopened {
		d.Precedence = bundle.Flash
	}
	var failures []error
	for _, p := range e.copies {
		d.To = p.In
		s.Emergency, s.Version = e.ID[:reportstep.EmergencyIDLen], p.Version
		err := send()
		if err == nil && kind == Done && e.unconfirmed { // its gateway may be gone
			_, err = user.Talk().Items().Put(ctx, items.Closing(p.Item))
		}
		failures = append(failures, err)
	}
	if slices.Contains(failures, nil) {
		return nil
	}
	return failures[0]
}

// withdraw ends the user's own SOS in all its conversations.
func (e *Entry) withdraw(ctx context.Context, shelf chat.Items) (err error) {
	for _, p := range e.copies {
		_, failed := shelf.Put(ctx, chat.ItemDraft{To: p.In, Space: p.Space, Key: p.Key, Personal: true, Precedence: p.Precedence, TTL: object.AlertLife})
		err = errors.Join(err, failed)
	}
	return err
}

// ReopenOwn reopens the user's SOS with the given key if somebody has marked it as done. It is for a client
// that repeats an SOS because it cannot raise a new one.
func (s Service) ReopenOwn(ctx context.Context, c httpd.Caller, key string) error {
	session, ok := s.Session(c.User)
	if !ok {
		return chat.ErrLocked
	}
	ctx, _ = users.AllowPartial(ctx, session) // an SOS must not wait for the index
	t, err := s.load(ctx, c, users.ReportQuery{})
	if err != nil {
		return err
	}
	for _, e := range t.Entries {
		if e.Mine && e.active() && e.Object == key && e.State == Done {
			return e.add(ctx, c.Session, reportstep.Reopened, "")
		}
	}
	return nil
}
