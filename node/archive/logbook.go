package archive

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"outrider/mesh/envelope"
	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/offline/compliance"
)

// A Logbook gives a reader what the archive has beside the messages.
type Logbook struct {
	Recorder
	Rules    Rules
	Notaries *Notaries
	Of       func(reader identity.UserID) (chat.Logbook, error)
	// Proofs tells for which periods the archive has all messages of each node. It may be nil.
	Proofs func(ctx context.Context, reader identity.UserID) ([]compliance.NodeProof, error)
}

var errNoReader = &chat.Plain{Text: "only an archive user has an audit log", Is: chat.ErrState}

// of returns the logbook of who is or was a reader, and whether they are.
func (l Logbook) of(ctx context.Context, reader identity.UserID) (chat.Logbook, bool, error) {
	book, err := l.Of(reader)
	if err != nil {
		return nil, false, err
	}
	now, ever, err := book.Reader(ctx)
	if err == nil && !ever {
		err = errNoReader
	}
	return book, now, err
}

// Next returns the reads that wait, and on demand how the network stands. Who is not named any
// more gets what was sealed for them, and hears nothing of people and policies.
func (l Logbook) Next(ctx context.Context, reader identity.UserID, network bool) (out wire.Logbook, err error) {
	book, named, err := l.of(ctx, reader)
	if err != nil {
		return out, err
	}
	entries, err := book.Reads(ctx)
	if err != nil {
		return out, err
	}
	out = wire.Logbook{Node: l.Node, IDs: []string{}}
	var reads, facts []*compliance.Record
	for _, e := range entries {
		reads, out.IDs = append(reads, l.read(e)), append(out.IDs, e.ID.String())
	}
	out.IDs = slices.Compact(out.IDs)
	if network && named {
		gaps, epochs, err := book.Gaps()
		if err != nil {
			return out, err
		}
		now, _ := l.Notaries.clock()
		nodes, err := l.nodes(ctx, reader, now)
		if err != nil {
			return out, err
		}
		facts = slices.Concat(l.persons(now), l.policies(l.Rules.State(), now), nodes)
		for _, g := range gaps {
			facts = append(facts, l.gap(g, now))
		}
		for _, e := range append(epochs, envelope.EpochID{}) { // so that the gaps of unopened copies are closed too
			out.Epochs = append(out.Epochs, e.String())
		}
	}
	if out.Reads, err = encoded(reads); err == nil {
		out.Network, err = encoded(facts)
	}
	return out, err
}

// nodes tells how far the messages of each node are proven complete.
func (l Logbook) nodes(ctx context.Context, reader identity.UserID, now time.Time) (out []*compliance.Record, err error) {
	if l.Proofs == nil {
		return nil, nil
	}
	proofs, err := l.Proofs(ctx, reader)
	for _, p := range proofs {
		words := "the messages of node " + p.Name + " are not proven complete"
		if until := p.Until(); !until.IsZero() {
			words = "the last proven period of node " + p.Name + " ends at " + until.Format(time.RFC3339)
		}
		out = append(out, compliance.NewEvent(now, words, p.Event(), now.String()))
	}
	return out, err
}

func encoded(records []*compliance.Record) ([]json.RawMessage, error) {
	out := []json.RawMessage{}
	for _, r := range records {
		raw, err := r.Encode()
		if err != nil {
			return nil, err
		}
		out = append(out, raw)
	}
	return out, nil
}

// Done forgets reads that were written, and signs for a book.
func (l Logbook) Done(ctx context.Context, reader identity.UserID, done wire.LogbookDone) (out wire.Signature, err error) {
	book, _, err := l.of(ctx, reader)
	if err != nil {
		return out, err
	}
	var ids []chat.MessageID
	for _, s := range done.IDs {
		id, err := chat.ParseMessageID(s)
		if err != nil {
			return out, err
		}
		ids = append(ids, id)
	}
	if len(ids) > 0 {
		err = book.Done(ctx, ids)
	}
	if err != nil || done.Sign == nil {
		return out, err
	}
	line, err := l.Notaries.Sign(reader, *done.Sign)
	if errors.Is(err, compliance.ErrMalformed) || !slices.Contains(compliance.Books, done.Sign.Book) {
		return out, &chat.Plain{Text: "sign is not a valid statement about an archive's audit log", Is: chat.ErrInvalid}
	}
	return wire.Signature{Signature: string(line)}, err
}

// in puts an event into the conversation of an entry, as something of its author.
func (s Recorder) in(e chat.ArchiveEntry, event *compliance.Record) *compliance.Record {
	r, _ := s.begin(e)
	event.VGroupID, event.Sender, event.Receiver = r.VGroupID, r.Sender, r.Receiver
	event.Outrider.From, event.Outrider.To = r.Outrider.From, r.Outrider.To
	return event
}

// read tells that somebody has read a message. Its time is that of the receipt.
func (s Recorder) read(e chat.ArchiveEntry) *compliance.Record {
	at, clock := recordTime(e)
	of := s.id(*e.About)
	r := s.in(e, compliance.NewEvent(at, "has read "+of, compliance.Event{Kind: compliance.EventRead, Subject: of}, e.From.ID.String()))
	r.Outrider.Clock = clock
	if e.Talk.Missing {
		r.Outrider.Original = "missing"
	}
	return r
}

func (s Recorder) gap(g chat.ArchiveGap, now time.Time) *compliance.Record {
	e := compliance.Event{Kind: compliance.EventGap, Subject: fmt.Sprintf("%v/%v", g.Ref.Epoch, g.Ref.Device), Facts: map[string]string{"missing": fmt.Sprint(g.Missing)}}
	if g.Unopened {
		e.Facts["unopened"] = g.Ref.Device.String()
		return compliance.NewEvent(now, fmt.Sprintf("%d copies cannot be opened", g.Missing), e, now.String())
	}
	return s.in(g.ArchiveEntry, compliance.NewEvent(now, fmt.Sprintf("%d numbers have not come", g.Missing), e, now.String()))
}
